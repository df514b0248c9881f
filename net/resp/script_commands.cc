// EVAL, its relatives and SCRIPT.
#include <algorithm>
#include <memory>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "net/api/errors.h"
#include "net/resp/own_commands.h"
#include "net/script/interpreter.h"

namespace quorate {
namespace {

constexpr std::size_t kMaxScriptBytes = std::size_t{1} << 20;
constexpr std::size_t kSha1Digits = 40;

struct StoredScript {
  std::string sha1 = {};
  SharedCache::Value source = {};
  std::string error = {};
};

// Requires: scripts cannot call it here. Quorate's own commands have a dot.
bool IsRefusedByRedisScripts(const CommandInfo& info) {
  return !std::string_view(info.name).contains('.') && info.run != RunFlushAll &&
         info.run != RunInfo && info.run != RunCommandCommand;
}

// What a script's commands are checked against, and run in.
class ScriptCommands final : public script::CommandRunner {
 public:
  // `write_error`: the reply to a command that writes; nullopt: it may.
  ScriptCommands(Computation& outer, const std::optional<Error>& write_error)
      : outer_(outer), write_error_(write_error) {}

  bool Run(Words words, RespVersion version, std::string& reply) override {
    Computation call(outer_.rows(), outer_.caller(), reply, version);
    const CommandInfo* const info = FindCommand(words[0]);
    if (const std::string error = WhyRefused(info, words); !error.empty()) {
      call.reply().Error(error);
    } else if (info->run == RunSelect) {
      call.reply().Simple("OK");
    } else {
      call.RunCommand(*info, words);
    }
    outer_.Abort(call.error());
    return !call.is_aborted();
  }

 private:
  std::string WhyRefused(const CommandInfo* info, Words words) const {
    if (info == nullptr)
      return absl::StrCat(CodeOfUnknown(words[0], CommandPlace::kInTransaction),
                          " Unknown Redis command called from script", UnsupportedText(words[0]));
    if (!HasArity(*info, words.size()))
      return "ERR Wrong number of args calling Redis command from script";
    if (info->run == RunSelect)
      return outer_.IsOwnDatabase(ParseInteger(words[1]))
                 ? ""
                 : "UNSUPPORTED a script cannot select another namespace";
    if (!info->may_be_queued() || info->access == Access::kAdmin || info->run == RunDiscard)
      return absl::StrCat(IsRefusedByRedisScripts(*info) ? "ERR" : "UNSUPPORTED",
                          " This Redis command is not allowed from script");
    return info->access == Access::kWrite && write_error_ ? write_error_->message() : "";
  }

  Computation& outer_;
  const std::optional<Error>& write_error_;
};

script::Limits ScriptLimitsOf(const NodeContext& node) {
  return {node.settings.script_timeout,
          static_cast<std::size_t>(node.settings.script_memory_mb) << 20, node.step_clock};
}

struct Shebang {
  bool forbids_writes = false;
  std::string error = {};
};

// A first line such as "#!lua flags=no-writes". The other flags concern features that a node does not have.
Shebang ParseShebang(std::string_view source) {
  if (!source.starts_with("#!")) return {};
  if (!source.contains('\n')) return {.error = "ERR Invalid script shebang"};
  const std::string line(source.substr(0, std::min<std::size_t>(source.find('\n'), 1024)));
  const std::vector<std::string> parts =
      absl::StrSplit(line, absl::ByAnyChar(" \r"), absl::SkipEmpty());
  if (parts[0] != "#!lua") return {.error = "ERR Unexpected engine in script shebang: " + parts[0]};
  Shebang shebang;
  for (const std::string& option : std::span(parts).subspan(1)) {
    if (!option.starts_with("flags="))
      return {.error = "ERR Unknown lua shebang option: " + option};
    const std::vector<std::string> flags =
        absl::StrSplit(option.substr(option.find('=') + 1), ',', absl::SkipEmpty());
    for (const std::string& flag : flags) {
      shebang.forbids_writes |= flag == "no-writes";
      if (flag != "no-writes" && flag != "allow-oom" && flag != "allow-stale" &&
          flag != "no-cluster" && flag != "allow-cross-slot-keys")
        return {.error = "ERR Unexpected flag in script shebang: " + flag};
    }
  }
  return shebang;
}

// Checks a script that this node does not have yet, and keeps it.
StoredScript StoreScript(Session& call, std::string_view source) {
  if (source.size() > kMaxScriptBytes)
    return {.error = absl::StrCat("TOOBIG a script may have at most ", kMaxScriptBytes, " bytes")};
  SharedCache& cache = call.sessions().caches.scripts;
  StoredScript stored{script::Sha1Hex(source)};
  stored.source = cache.Find(stored.sha1);
  if (stored.source != nullptr) return stored;
  stored.error = ParseShebang(source).error;
  if (stored.error.empty())
    stored.error = script::CompileError(source, ScriptLimitsOf(call.node()));
  if (!stored.error.empty()) return stored;
  stored.source = std::make_shared<const std::string>(source);
  cache.Keep(stored.sha1, stored.source);
  return stored;
}

// nullopt: the command has to wait for the peers.
std::optional<StoredScript> FindScript(Session& call, std::string_view name) {
  StoredScript stored{absl::AsciiStrToLower(std::string(name.substr(0, kSha1Digits)))};
  if (name.size() == kSha1Digits) {
    std::optional<SharedCache::Value> source =
        call.AwaitValue(call.sessions().caches.scripts, stored.sha1);
    if (!source) return std::nullopt;
    stored.source = *std::move(source);
  }
  if (stored.source == nullptr) stored.error = "NOSCRIPT No matching script. Please use EVAL.";
  return stored;
}

std::optional<Error> WhyNoWrites(const Session& call, std::string_view command,
                                 const StoredScript& stored) {
  if (Is(command.substr(command.size() - 3), "_RO") || ParseShebang(*stored.source).forbids_writes)
    return GenericError("Write commands are not allowed from read-only scripts.");
  const NodeContext& node = call.node();
  if (node.users == nullptr) return std::nullopt;
  return WhyForbidden(node, call.state().user.get(), Access::kWrite,
                      NameOfSpace(node, call.connection().scope().group));
}

PlannedStep PlanScript(Session& call, Words words, StoredScript stored, std::size_t key_count) {
  std::shared_ptr<script::Interpreter>& interpreter = call.sessions().interpreter;
  if (interpreter == nullptr)
    interpreter =
        std::make_shared<script::Interpreter>(ScriptLimitsOf(call.node()), call.node().now.wall.ns);
  const std::optional<Error> write_error = WhyNoWrites(call, words[0], stored);
  // Whether the script will write is not known until it runs.
  if (Multi& multi = call.state().multi; multi.is_open)
    multi.access = std::max(multi.access, write_error ? Access::kRead : Access::kWrite);
  Step step = [interpreter, stored = std::move(stored), owned = OwnedWords(words.subspan(3)),
               key_count, write_error](Computation& outer) {
    ScriptCommands commands(outer, write_error);
    const std::vector<std::string_view> views = owned.views();
    const Duration limit = interpreter->time_limit();
    const Duration time = std::clamp(outer.rows().TimeLeft().value_or(limit), Duration{1}, limit);
    const script::Limit exceeded =
        interpreter->Run({*stored.source, stored.sha1, Words(views).first(key_count),
                          Words(views).subspan(key_count), commands, outer.reply().version(),
                          outer.max_reply_bytes(), time},
                         outer.reply_bytes());
    if (exceeded == script::Limit::kTime && time < limit) outer.rows().Preempt();
    if (exceeded != script::Limit::kNone) outer.Abort(interpreter->ErrorOf(exceeded));
  };
  return {std::move(step), service::Footprint::Of(words.subspan(3, key_count), !write_error)};
}

void FailScript(Session& call, Words words, std::string error) {
  if (!call.state().multi.is_open) return call.Error(error);
  RunStep(call, {[error = std::move(error)](Computation& outer) { outer.reply().Error(error); }},
          words);
}

void RunScriptExists(Session& call, Words names) {
  call.reply().Array(names.size());
  for (const std::string_view name : names) {
    const std::string sha1 = absl::AsciiStrToLower(std::string(name.substr(0, kSha1Digits + 1)));
    call.reply().Integer(call.sessions().caches.scripts.Find(sha1) != nullptr ? 1 : 0);
  }
}

void RunScriptFlush(Session& call, Words options) {
  if (options.size() > 1 ||
      (options.size() == 1 && !Is(options[0], "SYNC") && !Is(options[0], "ASYNC")))
    return call.Error("ERR SCRIPT FLUSH only support SYNC|ASYNC option");
  if (const auto why =
          WhyForbidden(call.node(), call.state().user.get(), Access::kAdmin, kWholeCluster))
    return call.Fail(*why);
  call.sessions().caches.scripts.Clear();
  api::AuditDone(call, {"script.flush"});
  call.Ok();
}

}  // namespace

void RunEval(Session& call, Words words) {
  const bool is_by_name = Is(words[0].substr(0, 7), "EVALSHA");
  const std::optional<std::int64_t> key_count = ParseInteger(words[2]);
  if (!is_by_name || words[1].size() == kSha1Digits) {
    if (!key_count) return FailScript(call, words, kNotAnInteger);
    if (*key_count > std::ssize(words) - 3)
      return FailScript(call, words, "ERR Number of keys can't be greater than number of args");
    if (*key_count < 0) return FailScript(call, words, "ERR Number of keys can't be negative");
  }
  std::optional<StoredScript> stored =
      is_by_name ? FindScript(call, words[1]) : StoreScript(call, words[1]);
  if (!stored) return;
  if (!stored->error.empty()) return FailScript(call, words, std::move(stored->error));
  RunStep(
      call,
      PlanScript(call, words, *std::move(stored), static_cast<std::size_t>(key_count.value_or(0))),
      words);
}

void RunScript(Session& call, Words words) {
  if (Is(words[1], "EXISTS") && words.size() > 2) return RunScriptExists(call, words.subspan(2));
  if (Is(words[1], "FLUSH")) return RunScriptFlush(call, words.subspan(2));
  if (Is(words[1], "KILL")) return call.Error("NOTBUSY No scripts in execution right now.");
  if (!Is(words[1], "LOAD") || words.size() != 3)
    return call.Error(
        "ERR syntax error: SCRIPT LOAD script | EXISTS sha1 [sha1 ...] | FLUSH [SYNC | ASYNC]");
  const StoredScript stored = StoreScript(call, words[2]);
  if (!stored.error.empty()) return call.Error(stored.error);
  call.sessions().caches.scripts.Share(stored.sha1, stored.source);
  call.reply().Bulk(stored.sha1);
}

}  // namespace quorate
