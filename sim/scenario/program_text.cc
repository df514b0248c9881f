#include "sim/scenario/program_text.h"

#include <algorithm>
#include <array>
#include <optional>
#include <span>

#include "absl/strings/ascii.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_join.h"
#include "engine/base/check.h"
#include "engine/base/hex.h"
#include "engine/rows/field_codec.h"
#include "sim/scenario/json_fields.h"
#include "sim/scenario/text.h"

namespace quorate::sim {
namespace {

constexpr std::int64_t kMaxProgramNumber = 1'000'000'000;  // of a command or connection
constexpr std::int64_t kMaxProgramNs = 1'000'000'000'000'000;
constexpr std::int64_t kProgramsVersion = 2;  // stored: docs/reference/formats.md
constexpr std::size_t kMaxShownCommandBytes = 160;

std::string EncodeProgramBytes(std::string_view bytes) {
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

absl::Status ReadProgramBytes(const std::string& path, const Json& json, std::string& out) {
  if (json.kind != JsonKind::kText) return Complaint(path, "must be a string");
  for (std::string_view rest = json.text; !rest.empty();) {
    if (rest.front() != '%') {
      out += rest.front();
      rest.remove_prefix(1);
      continue;
    }
    const std::optional<std::string> byte = DecodeHex(rest.substr(1, 2));
    if (!byte || byte->size() != 1)
      return Complaint(path, "\"%\" must be followed by two hexadecimal digits");
    out += *byte;
    rest.remove_prefix(3);
  }
  return absl::OkStatus();
}

// By the values of their enums. Stored.
constexpr std::array kProgramFaultNames = {"pause", "lost_request", "lost_reply",  "pause_before",
                                           "hold",  "late_request", "kill_before", "kill_after"};
constexpr std::array kProgramClockNames = {"simulated", "real", "paced"};

template <class Enum>
absl::Status ReadProgramWord(const std::string& path, const Json& json,
                             std::span<const char* const> names, Enum& out) {
  const auto found = std::ranges::find(names, json.text);
  if (found == names.end()) return Complaint(path, "must be one of " + absl::StrJoin(names, ", "));
  out = static_cast<Enum>(found - names.begin());
  return absl::OkStatus();
}

absl::Status ReadProgramFault(const std::string& path, const Json& json, ProgramScript& programs) {
  for (const char* key : {"client", "nth", "do"}) {
    if (json.Find(key) == nullptr) return Complaint(Under(path, key), "is missing");
  }
  ProgramFault& fault = programs.faults.emplace_back();
  return EachKey(path, json, [&](const std::string& key, const std::string& at, const Json& value) {
    if (key == "client") return ReadCount(at, value, 0, programs.clients - 1, fault.client);
    if (key == "nth") return ReadCount(at, value, 0, kMaxProgramNumber, fault.nth);
    if (key == "for") return ReadSpan(at, value, fault.for_ns);
    if (key == "command") return ReadProgramBytes(at, value, fault.command);
    return key == "do" ? ReadProgramWord(at, value, kProgramFaultNames, fault.kind)
                       : UnknownKey(at);
  });
}

// The keys that say what kind of step it is. nullopt: it is another key.
std::optional<absl::Status> ReadProgramAction(const std::string& key, const std::string& at,
                                              const Json& value, ProgramStep& step) {
  using enum ProgramStep::Kind;
  if (key == "close") {
    step.kind = kClose;
    return ReadCount(at, value, 0, kMaxProgramNumber, step.connection);
  }
  if (key == "exit") {
    step.kind = kExit;
    return ReadCount(at, value, 0, 255, step.exit_code);
  }
  if (key == "killed" || key == "running") {
    step.kind = key == "killed" ? kKill : kRunning;
    return value.flag ? absl::OkStatus() : Complaint(at, "must be true");
  }
  if (key == "etcd_bytes") {
    step.kind = kEtcdBytes;
    return ReadProgramBytes(at, value, step.arguments.emplace_back());
  }
  if (key != "send" && key != "etcd") return std::nullopt;
  step.kind = key == "send" ? kCommand : kEtcdCall;
  if (value.kind == JsonKind::kArray && value.items.empty())
    return Complaint(at, "must not be empty");
  return EachItem(at, value, [&](const std::string& place, const Json& item) {
    return ReadProgramBytes(place, item, step.arguments.emplace_back());
  });
}

absl::Status ReadProgramDetail(const std::string& key, const std::string& at, const Json& value,
                               ProgramStep& step) {
  if (key == "connection") return ReadCount(at, value, 0, kMaxProgramNumber, step.connection);
  if (key == "reply") return ReadProgramBytes(at, value, step.reply);
  if (key == "output") return ReadProgramBytes(at, value, step.output);
  if (key == "at_ns") return ReadCount(at, value, 0, kMaxProgramNs, step.at_ns);
  if (key == "ended_ns") return ReadCount(at, value, 0, kMaxProgramNs, step.ended_ns);
  if (key == "timeout_ns") return ReadCount(at, value, 0, kMaxProgramNs, step.timeout_ns);
  if (key == "after") return ReadCount(at, value, 0, kMaxProgramNumber, step.after);
  if (key == "node") return ReadCount(at, value, 0, kMaxProgramNumber, step.node);
  if (key == "group") return ReadCount(at, value, 0, kMaxProgramNumber, step.group);
  if (key == "etcd_digest") return ReadCount(at, value, 0, UINT32_MAX, step.etcd_digest);
  if (key == "fault") return ReadProgramWord(at, value, kProgramFaultNames, step.fault.emplace());
  if (key == "clock") return ReadProgramWord(at, value, kProgramClockNames, step.clock);
  if (key == "overlaps") return ReadFlag(at, value, step.overlaps);
  if (key == "gives_up") return ReadFlag(at, value, step.gives_up);
  return key == "really_slept" ? ReadFlag(at, value, step.has_really_slept) : UnknownKey(at);
}

absl::Status ReadProgramStep(const std::string& path, const Json& json, ProgramScript& programs) {
  ProgramStep& step = programs.steps.emplace_back();
  int actions = 0;
  absl::Status status =
      EachKey(path, json, [&](const std::string& key, const std::string& at, const Json& value) {
        if (key == "program") return ReadCount(at, value, 0, programs.clients + 1, step.program);
        const std::optional<absl::Status> action = ReadProgramAction(key, at, value, step);
        actions += action ? 1 : 0;
        return action ? *action : ReadProgramDetail(key, at, value, step);
      });
  if (!status.ok() || actions == 1) return status;
  return Complaint(
      path,
      R"(needs one of "send", "close", "exit", "killed", "running", "etcd" and "etcd_bytes")");
}

// In version 1, a program has had the reply to each command before its next step.
void UpgradeProgramSteps(ProgramScript& programs) {
  std::vector<std::uint64_t> commands(programs.clients + 2);
  for (ProgramStep& step : programs.steps) {
    step.clock = ProgramClock::kReal;
    step.after = commands[step.program];
    if (step.kind == ProgramStep::Kind::kCommand) ++commands[step.program];
  }
}

std::string WriteProgramFault(const ProgramFault& fault) {
  return Cat(
      R"({"client": )", fault.client,
      fault.command.empty() ? "" : Cat(R"(, "command": )", EncodeProgramBytes(fault.command)),
      R"(, "nth": )", fault.nth, R"(, "do": )", QuoteJson(NameOf(fault.kind)),
      fault.for_ns > 0 ? Cat(R"(, "for": )", Render(Unit::kDuration, fault.for_ns)) : "", "}");
}

std::string WriteProgramAction(const ProgramStep& step) {
  const auto encode = [](std::string* out, const std::string& one) {
    *out += EncodeProgramBytes(one);
  };
  const std::string on = Cat(R"("connection": )", step.connection, ", ");
  const std::string arguments = absl::StrJoin(step.arguments, ", ", encode);
  switch (step.kind) {
    case ProgramStep::Kind::kCommand:
      return Cat(on, R"("send": [)", arguments, "]");
    case ProgramStep::Kind::kEtcdCall:
      return Cat(on, R"("etcd": [)", arguments, "]");
    case ProgramStep::Kind::kEtcdBytes:
      return Cat(on, R"("etcd_bytes": )", arguments);
    case ProgramStep::Kind::kClose:
      return Cat(R"("close": )", step.connection);
    case ProgramStep::Kind::kExit:
      return Cat(R"("exit": )", step.exit_code);
    case ProgramStep::Kind::kKill:
      return R"("killed": true)";
    case ProgramStep::Kind::kRunning:
      return R"("running": true)";
  }
  UNREACHABLE("closed list");
}

std::string WriteProgramStep(const ProgramStep& step) {
  std::string text = Cat(R"({"program": )", step.program, ", ", WriteProgramAction(step));
  const auto add = [&text](bool is_set, const char* key, const auto& value) {
    if (is_set) text += Cat(", \"", key, "\": ", value);
  };
  add(!step.reply.empty(), "reply", EncodeProgramBytes(step.reply));
  add(!step.output.empty(), "output", EncodeProgramBytes(step.output));
  if (step.fault) add(true, "fault", QuoteJson(NameOf(*step.fault)));
  add(step.at_ns != 0, "at_ns", step.at_ns);
  add(step.ended_ns != 0, "ended_ns", step.ended_ns);
  add(step.after != 0, "after", step.after);
  add(step.node != 0, "node", step.node);
  add(step.group != 0, "group", step.group);
  add(step.timeout_ns != ProgramStep::kNoTimeout, "timeout_ns", step.timeout_ns);
  add(step.overlaps, "overlaps", "true");
  add(step.gives_up, "gives_up", "true");
  add(step.clock != ProgramClock::kSimulated, "clock",
      QuoteJson(kProgramClockNames.at(static_cast<std::size_t>(step.clock))));
  add(step.has_really_slept, "really_slept", "true");
  add(step.etcd_digest != 0, "etcd_digest", step.etcd_digest);
  return text + "}";
}

template <class Item>
std::string WriteProgramList(const std::vector<Item>& items, std::string (*write)(const Item&)) {
  std::string text;
  for (const Item& item : items) text += Cat(text.empty() ? "\n" : ",\n", "        ", write(item));
  return Cat("[", text, text.empty() ? "]" : "\n      ]");
}

}  // namespace

absl::Status ReadPrograms(const std::string& path, const Json& json, ProgramScript& out) {
  const Json* const clients = json.Find("clients");
  if (clients == nullptr) return Complaint(Under(path, "clients"), "is missing");
  absl::Status status =
      ReadCount(Under(path, "clients"), *clients, 1, kMaxProgramClients, out.clients);
  std::int64_t version = 1;
  if (const Json* const given = json.Find("version"))
    status.Update(ReadCount(Under(path, "version"), *given, 1, kProgramsVersion, version));
  if (!status.ok()) return status;
  status =
      EachKey(path, json, [&](const std::string& key, const std::string& at, const Json& value) {
        if (key == "clients" || key == "version") return absl::OkStatus();
        if (key == "seed") return ReadHex(at, value, out.seed);
        if (key != "faults" && key != "steps") return UnknownKey(at);
        return EachItem(at, value, [&](const std::string& place, const Json& item) {
          return key == "faults" ? ReadProgramFault(place, item, out)
                                 : ReadProgramStep(place, item, out);
        });
      });
  if (status.ok() && version == 1) UpgradeProgramSteps(out);
  return status;
}

std::string WritePrograms(const ProgramScript& programs) {
  return Cat("{\n      \"version\": ", kProgramsVersion, ",\n      \"clients\": ", programs.clients,
             ",\n      \"seed\": ", absl::StrFormat("\"%016x\"", programs.seed),
             ",\n      \"faults\": ", WriteProgramList(programs.faults, WriteProgramFault),
             ",\n      \"steps\": ", WriteProgramList(programs.steps, WriteProgramStep), "\n    }");
}

const char* NameOf(ProgramFault::Kind kind) {
  return kProgramFaultNames.at(static_cast<std::size_t>(kind));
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
    text += Cat(text.empty() ? "" : " ", needs_quotes ? RenderBytes(word) : word);
  }
  return text;
}

std::string RenderRequest(const ProgramStep& step) {
  if (step.kind == ProgramStep::Kind::kEtcdCall) return absl::StrJoin(step.arguments, " ");
  return RenderCommand(step.arguments);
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
  }
  UNREACHABLE("closed list");
}

}  // namespace quorate::sim
