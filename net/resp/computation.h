// net/resp/computation.h — commands that compute their writes from what they read, as a procedure of the service.
//
// Model: scripts, a few commands such as HINCRBY, and every MULTI that contains one of these, run as a list of steps in a
//   workspace (engine/api/procedure.h). A step may run several times, so it changes nothing but the workspace and its
//   reply. If it exceeds a limit, the whole request has an error as its reply, and none of its writes.
// Threads: steps run on the script thread.
#pragma once
#include <cstddef>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "engine/api/procedure.h"
#include "engine/base/prf.h"
#include "net/api/errors.h"
#include "net/resp/data_commands.h"
#include "net/resp/procedure_cursors.h"
#include "net/resp_codec/resp.h"

namespace quorate {

struct CommandInfo;

// What the steps need of the connection that sent them.
struct ProcedureCaller {
  ProcedureCursors cursors;
  Databases databases;
  std::uint64_t random_state = 0;  // differs between requests
  // Of the last run:
  bool has_flushed = false;  // unless its writes were discarded
  bool has_written =
      false;  // it has run an operation that may write, other than a change of fields
  // It has a write command of a hash or set, even one that changes nothing.
  bool updates_collection = false;
};

class Computation {
 public:
  Computation(service::ProcedureRows& rows, ProcedureCaller& caller, std::string& out,
              RespVersion version)
      : rows_(rows), caller_(caller), out_(out), writer_(out, version) {}

  service::ProcedureRows& rows() const { return rows_; }
  ProcedureCaller& caller() const { return caller_; }
  ProcedureCursors& cursors() const { return caller_.cursors; }
  bool IsOwnDatabase(std::optional<std::int64_t> number) const {
    return number && caller_.databases.NamespaceOf(*number) == rows_.group();
  }
  RespWriter& reply() { return writer_; }
  std::string& reply_bytes() const { return out_; }
  std::size_t max_reply_bytes() const { return kTxnReplyFactor * rows_.sizes().max_batch_bytes; }

  std::uint64_t RandomBits() { return Mix(++caller_.random_state); }

  OpResult Run(const TxnOp& op);
  void Put(std::string_view key, std::string_view value, std::uint64_t expiry_ms);
  // Runs a translated command, and writes its reply.
  void RunTranslated(const Txn& txn, const OpsFormatter& format);
  // Requires: it has a translation or a computation.
  void RunCommand(const CommandInfo& info, Words words);

  // The first error counts.
  void Abort(std::string error);
  // nullopt: the limit is not known.
  void AbortAsTooBig(std::optional<SizeLimit> limit);
  bool is_aborted() const { return !error_.empty() || rows_.has_failed(); }
  const std::string& error() const { return error_; }

 private:
  TxnResult Execute(const Txn& txn);

  service::ProcedureRows& rows_;
  ProcedureCaller& caller_;
  std::string& out_;
  RespWriter writer_;
  std::string error_;
};

using Step = std::function<void(Computation&)>;

// A step with what the service has to know about it.
struct PlannedStep {
  Step step;
  service::Footprint footprint = {};
};

// Owns a copy of the arguments of a command.
class OwnedWords {
 public:
  explicit OwnedWords(Words words) : strings_(words.begin(), words.end()) {}
  std::vector<std::string_view> views() const { return {strings_.begin(), strings_.end()}; }

 private:
  std::vector<std::string> strings_;
};

// Requires: the command has a computation or a translation.
PlannedStep PlanComputation(const CommandInfo& info, Words words);

class CommandProcedure final : public service::Procedure {
 public:
  enum class Form : std::uint8_t { kOneReply, kArrayOfReplies };

  CommandProcedure(std::vector<PlannedStep> steps, Form form, RespVersion version,
                   std::size_t request_bytes, ProcedureCaller caller);

  Verdict Run(service::ProcedureRows& workspace) override;
  service::Footprint footprint() const override { return footprint_; }
  std::size_t request_bytes() const override { return request_bytes_; }
  std::size_t reply_bytes() const override { return reply_.size(); }
  const std::string& reply() const { return reply_; }
  bool has_flushed() const { return caller_.has_flushed; }
  // Whether an eventual namespace refuses what its last run did.
  bool needs_strong_mode() const { return caller_.has_written || caller_.updates_collection; }
  // The reply to a write of a hash or set in an eventual namespace, in place of any other. nullopt: that is not the case.
  std::optional<Error> ModeError(const NodeContext& node, const service::Result& result) const;
  bool is_exec() const { return form_ == Form::kArrayOfReplies; }

 private:
  const std::vector<PlannedStep> steps_;
  const Form form_;
  const RespVersion version_;
  const std::size_t request_bytes_;
  service::Footprint footprint_;
  ProcedureCaller caller_;
  std::string reply_;
};

}  // namespace quorate
