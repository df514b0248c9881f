#include "net/resp/computation.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "net/api/audit.h"
#include "net/resp/table.h"

namespace quorate {

TxnResult Computation::Execute(const Txn& txn) {
  TxnResult result = is_aborted() ? TxnResult{.status = ReplyStatus::kTooBig} : rows_.Execute(txn);
  caller_.has_flushed |= api::FindRangeDelete(txn) != nullptr;
  const bool changes_fields =
      txn.then.size() == 1 && std::holds_alternative<ChangeFieldsOp>(txn.then.front());
  caller_.has_written = caller_.has_written || (!changes_fields && Summarize(txn).writes);
  caller_.updates_collection |= changes_fields;
  if (result.status == ReplyStatus::kTooBig) {
    const std::optional<SizeLimit> limit = ExceededLimit(Summarize(txn), rows_.sizes());
    AbortAsTooBig(!limit && changes_fields ? SizeLimit::kValue : limit);
  }
  if (out_.size() > max_reply_bytes()) AbortAsTooBig(SizeLimit::kBytesReturned);
  return result;
}

OpResult Computation::Run(const TxnOp& op) {
  TxnResult result = Execute({.compares = {}, .then = {op}, .otherwise = {}});
  return is_aborted() ? OpResult{.status = OpStatus::kNotFound} : std::move(result.results.front());
}

void Computation::Put(std::string_view key, std::string_view value, std::uint64_t expiry_ms) {
  const Ttl::Kind kind = expiry_ms == 0 ? Ttl::Kind::kNone : Ttl::Kind::kClusterTime;
  Run(PutOp{key, value, {kind, static_cast<std::int64_t>(expiry_ms)}});
}

void Computation::RunTranslated(const Txn& txn, const OpsFormatter& format) {
  const TxnResult result = Execute(txn);
  if (is_aborted()) return;
  format(result.results,
         {.outcome = {}, .clock = rows_.clock(), .started_ms = rows_.clock().now_ms}, writer_);
}

void Computation::RunCommand(const CommandInfo& info, Words words) {
  if (info.compute != nullptr) return info.compute(*this, words);
  TxnDraft draft{rows_.clock()};
  const OpsFormatter format = info.translate(words, draft);
  RunTranslated(*draft.txn, format);
}

void Computation::Abort(std::string error) {
  if (error_.empty()) error_ = std::move(error);
}

void Computation::AbortAsTooBig(std::optional<SizeLimit> limit) {
  const SizeLimits& sizes = rows_.sizes();
  if (limit) return Abort("TOOBIG not applied: " + ExceededText(*limit, sizes));
  Abort(absl::StrCat("TOOBIG not applied: the limits are ", sizes.max_key_bytes, " bytes per key, ",
                     sizes.max_value_bytes, " bytes per value, and ", max_reply_bytes(),
                     " bytes per reply"));
}

PlannedStep PlanComputation(const CommandInfo& info, Words words) {
  return {[&info, owned = OwnedWords(words)](Computation& computation) {
            computation.RunCommand(info, owned.views());
          },
          service::Footprint::Of(KeysOf(info, words), info.access == Access::kWrite)};
}

CommandProcedure::CommandProcedure(std::vector<PlannedStep> steps, Form form, RespVersion version,
                                   std::size_t request_bytes, ProcedureCaller caller)
    : steps_(std::move(steps)),
      form_(form),
      version_(version),
      request_bytes_(request_bytes),
      caller_(std::move(caller)) {
  for (const PlannedStep& one : steps_) footprint_.Join(one.footprint);
}

service::Procedure::Verdict CommandProcedure::Run(service::ProcedureRows& workspace) {
  reply_.clear();
  caller_.has_flushed = caller_.has_written = caller_.updates_collection = false;
  Computation computation(workspace, caller_, reply_, version_);
  if (form_ == Form::kArrayOfReplies) computation.reply().Array(steps_.size());
  for (const PlannedStep& one : steps_) {
    if (!computation.is_aborted()) one.step(computation);
    if (reply_.size() > computation.max_reply_bytes())
      computation.AbortAsTooBig(SizeLimit::kBytesReturned);
  }
  caller_.cursors.Share(workspace);
  if (!computation.is_aborted()) return Verdict::kKeepWrites;
  caller_.has_flushed = false;
  std::string().swap(reply_);
  computation.reply().Error(computation.error());
  return Verdict::kDiscardWrites;
}

// The service refuses only a procedure that writes. One such as HDEL of an absent field gets the same error here, so that
// whether a program works does not depend on the data.
std::optional<Error> CommandProcedure::ModeError(const NodeContext& node,
                                                 const service::Result& result) const {
  const Outcome& outcome = result.outcome;
  const bool is_eventual = outcome.standing && outcome.standing->mode == Mode::kEventual;
  const bool is_refused = outcome.refusal == Refusal::kWrongMode;
  if (!is_eventual || (!is_refused && !result.is_done())) return std::nullopt;
  if (!caller_.updates_collection || (!is_refused && caller_.has_written)) return std::nullopt;
  const std::string name = NameOfSpace(node, result.group);
  return Error(
      ErrorCode::kWrongMode,
      absl::StrCat("ns=", name,
                   ": not applied: this write to a hash or set needs a strong namespace, and this "
                   "one is eventual; switch it with NS.MODE ",
                   name, " strong. After NS.HASHES ", name,
                   " LWW it takes only HSET, HMSET, HDEL, SADD and SREM, outside scripts"));
}

}  // namespace quorate
