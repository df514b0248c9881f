#include "sim/programs/scenario/program_text.h"

#include <algorithm>
#include <array>
#include <cstdlib>
#include <optional>

#include "absl/strings/ascii.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_replace.h"
#include "engine/base/check.h"
#include "engine/base/hex.h"
#include "engine/rows/field_codec.h"
#include "sim/scenario/json_codec.h"
#include "sim/scenario/text.h"

namespace quorate::sim {

constexpr auto JsonWords(ProgramFault::Kind) {
  return std::array{"pause",   "lost_request",   "lost_reply",   "pause_before",
                    "hold",    "late_request",   "kill_before",  "kill_after",
                    "refuse",  "silent_request", "silent_reply", "idle_close",
                    "sigterm", "sigkill",        "clock_offset", "clock_step"};
}
constexpr auto JsonWords(ProgramClock) { return std::array{"simulated", "real", "paced"}; }

namespace {

constexpr std::size_t kMaxShownCommandBytes = 160;

class ProgramCodec : public JsonCodec<ProgramCodec> {
 public:
  using JsonCodec::Parse, JsonCodec::Print;
  struct AsOnlyItem {};
  static constexpr NumberFormat kAsNanoseconds = AsCount(0, 1'000'000'000'000'000);
  // By ProgramStep::Kind. A step has exactly one of these keys.
  static constexpr std::array kStepKeys = {"send",       "close", "exit",      "killed", "running",
                                           "etcd_bytes", "etcd",  "diagnosis", "hangs",  "limit"};

  explicit ProgramCodec(std::int64_t version) : version_(version) {}
  std::int64_t version() const { return version_; }
  static std::string ExpectedWords(WordList words) {
    return "must be one of " + ListWords(words, "", ", ");
  }

  void Fields(MaybeConst<ProgramScript> auto& self, auto& field) {
    field("version", version_, kAlwaysWritten, AsCount(1, kProgramsVersion));
    field("clients", self.clients, kRequired, AsCount(1, kMaxProgramClients));
    field("services", self.services, kOptional, AsCount(0, kMaxProgramServices));
    field.EndLeadingKeys();
    last_program_ = CountPrograms(self.clients, self.services) - 1;
    last_target_ = self.services > 0 ? last_program_ : std::int64_t{self.clients} - 1;
    field("seed", self.seed, kAlwaysWritten, AsHex{});
    field("epoch_ms", self.epoch_ms, OmitIf(self.epoch_ms == kDefaultEpochMs),
          AsCount(900'000'000'000, 4'200'000'000'000));
    field("faults", self.faults, kAlwaysWritten, AsLines{6});
    field("steps", self.steps, kAlwaysWritten, AsLines{6});
  }

  void Fields(MaybeConst<ProgramFault> auto& self, auto& field) {
    field("client", self.client, kRequired, AsClient(last_target_));
    field("command", self.command, kOptional);
    field("nth", self.nth, kRequired, AsCount());
    field("do", self.kind, kRequired);
    field.EndLeadingKeys();
    field("for", self.for_ns, kOptional, AsDuration());
    field("reset", self.resets, kOptional);
    field("at_ns", self.at_ns, kOptional, kAsNanoseconds);
    field("clock_error", self.clock_error_ns, kOptional, AsDuration(-kMaxClockSkewNs));
  }

  void Fields(MaybeConst<ProgramStep> auto& self, auto& field) {
    using Kind = ProgramStep::Kind;
    const auto of_kind = [&](Kind kind, auto&& value, auto... format) {
      field(kStepKeys.at(static_cast<std::size_t>(kind)), value, OmitIf(self.kind != kind),
            format...);
    };
    const bool sends = self.kind == Kind::kCommand || self.kind == Kind::kEtcdBytes ||
                       self.kind == Kind::kEtcdCall;
    field("program", self.program, kAlwaysWritten, AsCount(0, last_program_));
    field("connection", self.connection, OmitIf(!sends), AsCount());
    of_kind(Kind::kCommand, self.arguments);
    of_kind(Kind::kClose, self.connection, AsCount());
    of_kind(Kind::kExit, self.exit_code, AsCount(0, 255));
    of_kind(Kind::kKill, std::true_type());
    of_kind(Kind::kRunning, std::true_type());
    of_kind(Kind::kEtcdBytes, self.arguments, AsOnlyItem{});
    of_kind(Kind::kEtcdCall, self.arguments);
    of_kind(Kind::kDiagnosis, std::true_type());
    of_kind(Kind::kHang, std::true_type());
    of_kind(Kind::kLimit, std::true_type());
    field("reply", self.reply, kOptional);
    field("output", self.output, kOptional);
    field("fault", self.fault, kOptional);
    field("at_ns", self.at_ns, kOptional, kAsNanoseconds);
    field("ended_ns", self.ended_ns, kOptional, kAsNanoseconds);
    field("after", self.after, kOptional, AsCount());
    field("node", self.node, kOptional, AsNode());
    field("group", self.group, kOptional, AsCount());
    field("timeout_ns", self.timeout_ns, OmitIf(self.timeout_ns == ProgramStep::kNoTimeout),
          kAsNanoseconds);
    field("overlaps", self.overlaps, kOptional);
    field("gives_up", self.gives_up, kOptional);
    field("clock", self.clock, kOptional);
    field("really_slept", self.has_really_slept, kOptional);
    field("lingers", self.lingers, kOptional);
    field("etcd_digest", self.etcd_digest, kOptional, AsCount(0, UINT32_MAX));
  }
  void Parse(const JsonInput& in, ProgramStep& step) {
    JsonCodec::Parse(in, step);
    const auto is_given = [&in](const char* key) { return in.Has(key); };
    in.Check(std::ranges::count_if(kStepKeys, is_given) == 1,
             "needs one of " + ListWords(kStepKeys, "\"", " and "));
    step.kind = static_cast<ProgramStep::Kind>(std::ranges::find_if(kStepKeys, is_given) -
                                               kStepKeys.begin());
  }

  void Parse(const JsonInput& in, std::true_type&) { in.Check(in.json.flag, "must be true"); }
  std::string Print(std::true_type) { return "true"; }

  void Parse(const JsonInput& in, std::vector<std::string>& arguments) {
    JsonCodec::Parse(in, arguments);
    in.Check(!in.json.items.empty(), "must not be empty");
  }
  void Parse(const JsonInput& in, std::vector<std::string>& list, AsOnlyItem) {
    Parse(in, list.emplace_back());
  }
  std::string Print(const std::vector<std::string>& list, AsOnlyItem) { return Print(list.at(0)); }

  void Parse(const JsonInput& in, std::string& bytes) {
    in.Check(in.json.kind == JsonKind::kText, "must be a string");
    for (std::string_view rest = in.json.text; !rest.empty();) {
      if (rest.front() != '%') {
        bytes += rest.front();
        rest.remove_prefix(1);
        continue;
      }
      const std::string byte = DecodeHex(rest.substr(1, 2)).value_or("");
      if (byte.size() != 1) return in.Fail("\"%\" must be followed by two hexadecimal digits");
      bytes += byte;
      rest.remove_prefix(3);
    }
  }
  std::string Print(const std::string& bytes) {
    std::string text;
    for (const char c : bytes) {
      if (c >= ' ' && c <= '~' && c != '%') {
        text += c;
      } else {
        absl::StrAppendFormat(&text, "%%%02x", static_cast<unsigned char>(c));
      }
    }
    return QuoteJson(text);
  }

 private:
  std::int64_t version_;
  std::int64_t last_program_ = 0;
  std::int64_t last_target_ = 0;  // of faults
};

// In version 1, a program has had the reply to each command before its next step.
void UpgradeProgramSteps(ProgramScript& programs) {
  std::vector<std::uint64_t> commands(CountPrograms(programs.clients, programs.services));
  for (ProgramStep& step : programs.steps) {
    step.clock = ProgramClock::kReal;
    step.after = commands[step.program];
    if (step.kind == ProgramStep::Kind::kCommand) ++commands[step.program];
  }
}

}  // namespace

absl::Status ReadPrograms(const std::string& path, const Json& json, ProgramScript& out) {
  absl::Status status;
  ProgramCodec codec(1);  // which has no key `version`
  codec.Parse({json, path, status}, out);
  if (status.ok() && codec.version() == 1) UpgradeProgramSteps(out);
  out.version = std::max<std::int64_t>(codec.version(), 3);
  return status;
}

std::string WritePrograms(const ProgramScript& programs) {
  return ProgramCodec(programs.version).Print(programs, AsLines{4});
}

const char* NameOf(ProgramFault::Kind kind) {
  return JsonWords(kind).at(static_cast<std::size_t>(kind));
}

std::string WithShortEscapes(const std::string& text) {
  return absl::StrReplaceAll(text, {{R"(\\)", R"(\\)"},
                                    {R"(\x5c)", R"(\\)"},
                                    {R"(\x22)", R"(\")"},
                                    {R"(\x0a)", R"(\n)"},
                                    {R"(\x0d)", R"(\r)"},
                                    {R"(\x09)", R"(\t)"}});
}

std::string RenderCommand(const std::vector<std::string>& arguments) {
  constexpr std::size_t kMaxPlainBytes = 20;
  const auto is_plain = [](char c) {
    return (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || c == '.' || c == '-';
  };
  std::string text;
  for (const std::string& argument : arguments) {
    if (text.size() > kMaxShownCommandBytes) return text + " ...";
    const std::string word = text.empty() ? absl::AsciiStrToUpper(argument) : argument;
    const bool needs_quotes =
        word.empty() || word.size() > kMaxPlainBytes || !std::ranges::all_of(word, is_plain);
    text += Cat(text.empty() ? "" : " ", needs_quotes ? WithShortEscapes(RenderBytes(word)) : word);
  }
  return text;
}

std::string RenderRequest(const ProgramStep& step) {
  if (step.kind == ProgramStep::Kind::kEtcdCall) return absl::StrJoin(step.arguments, " ");
  return RenderCommand(step.arguments);
}

std::string DescribeClockError(std::int64_t error_ns) {
  if (error_ns == 0) return "to the true time";
  return Cat(std::abs(error_ns) / 1'000'000, " ms ", error_ns > 0 ? "ahead" : "behind");
}

std::string DescribeFault(const ProgramFault& fault, const ProgramScript& programs) {
  std::string command =
      Cat("its ", fault.command.empty() ? "command" : fault.command, " #", fault.nth);
  std::uint64_t all = 0;
  std::uint64_t named = 0;
  for (const ProgramStep& step : programs.steps) {
    const bool counts = step.kind == ProgramStep::Kind::kEtcdCall
                            ? step.arguments.size() > 1
                            : !step.reply.empty() || step.fault;
    if (step.program != fault.client || !counts || step.arguments.empty()) continue;
    const bool has_name =
        fault.command.empty() || absl::AsciiStrToUpper(step.arguments[0]) == fault.command;
    if (has_name && named++ == fault.nth)
      command = Cat("its command #", all, ", ", RenderRequest(step));
    ++all;
  }
  const std::string client = Cat("c", fault.client);
  const std::string time =
      absl::StrFormat("%d.%03d s", fault.at_ns / 1'000'000'000, fault.at_ns / 1'000'000 % 1'000);
  if (fault.resets) command += ", with a TCP reset";
  const std::string span = Cat(fault.for_ns / 1'000'000, " ms");
  switch (fault.kind) {
    case ProgramFault::Kind::kPause:
      return Cat(client, " is paused for ", span, " after ", command);
    case ProgramFault::Kind::kLostRequest:
      return Cat(client, " loses its connection before a node gets ", command);
    case ProgramFault::Kind::kLostReply:
      return Cat(client, " loses the reply to ", command);
    case ProgramFault::Kind::kPauseBefore:
      return Cat(client, " is paused for ", span, " just before ", command);
    case ProgramFault::Kind::kHold:
      return Cat(client, " has the network hold back for ", span, " ", command);
    case ProgramFault::Kind::kLateRequest:
      return Cat(client, " loses its connection, and ", span, " later a node gets ", command);
    case ProgramFault::Kind::kKillBefore:
      return Cat(client, " is killed just before ", command);
    case ProgramFault::Kind::kKillAfter:
      return Cat(client, " is killed just after ", command);
    case ProgramFault::Kind::kRefuse:
      return Cat(client, " has its connections refused for ", span, " from ", command);
    case ProgramFault::Kind::kSilentRequest:
      return Cat(client, " has its connection fall silent at ", command);
    case ProgramFault::Kind::kSilentReply:
      return Cat(client, " has its connection fall silent after a node gets ", command);
    case ProgramFault::Kind::kIdleClose:
      return Cat(client, " loses its idle connections after the reply to ", command);
    case ProgramFault::Kind::kSigterm:
      return Cat(client, " gets SIGTERM at ", time, ", and starts again ", span, " after its exit");
    case ProgramFault::Kind::kSigkill:
      return Cat(client, " is killed at ", time, ", and is down for ", span);
    case ProgramFault::Kind::kClockOffset:
      return Cat(client, " starts with its clock set ", DescribeClockError(fault.clock_error_ns));
    case ProgramFault::Kind::kClockStep:
      return Cat(client, " has its clock set ", DescribeClockError(fault.clock_error_ns),
                 " during ", command);
  }
  UNREACHABLE("closed list");
}

}  // namespace quorate::sim
