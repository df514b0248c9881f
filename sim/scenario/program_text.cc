#include "sim/scenario/program_text.h"

#include <algorithm>
#include <optional>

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

absl::Status ReadFaultKind(const std::string& path, const Json& json, ProgramFault::Kind& out) {
  using enum ProgramFault::Kind;
  for (const ProgramFault::Kind kind : {kPause, kLostRequest, kLostReply}) {
    out = kind;
    if (json.text == NameOf(kind)) return absl::OkStatus();
  }
  return Complaint(path, "must be pause, lost_request or lost_reply");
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
    return key == "do" ? ReadFaultKind(at, value, fault.kind) : UnknownKey(at);
  });
}

absl::Status ReadProgramStep(const std::string& path, const Json& json, ProgramScript& programs) {
  ProgramStep& step = programs.steps.emplace_back();
  int actions = 0;
  const auto begin = [&](ProgramStep::Kind kind) {
    step.kind = kind;
    ++actions;
  };
  absl::Status status =
      EachKey(path, json, [&](const std::string& key, const std::string& at, const Json& value) {
        if (key == "program") return ReadCount(at, value, 0, programs.clients + 1, step.program);
        if (key == "connection") return ReadCount(at, value, 0, kMaxProgramNumber, step.connection);
        if (key == "reply") return ReadProgramBytes(at, value, step.reply);
        if (key == "output") return ReadProgramBytes(at, value, step.output);
        if (key == "close") {
          begin(ProgramStep::Kind::kClose);
          return ReadCount(at, value, 0, kMaxProgramNumber, step.connection);
        }
        if (key == "exit") {
          begin(ProgramStep::Kind::kExit);
          return ReadCount(at, value, 0, 255, step.exit_code);
        }
        if (key != "send") return UnknownKey(at);
        begin(ProgramStep::Kind::kCommand);
        return EachItem(at, value, [&](const std::string& place, const Json& item) {
          return ReadProgramBytes(place, item, step.arguments.emplace_back());
        });
      });
  if (!status.ok()) return status;
  if (actions != 1) return Complaint(path, R"(needs one of "send", "close" and "exit")");
  if (step.kind == ProgramStep::Kind::kCommand && step.arguments.empty())
    return Complaint(Under(path, "send"), "must not be empty");
  return absl::OkStatus();
}

std::string WriteProgramFault(const ProgramFault& fault) {
  const bool lasts = fault.kind == ProgramFault::Kind::kPause;
  return Cat(R"({"client": )", fault.client, R"(, "nth": )", fault.nth, R"(, "do": )",
             QuoteJson(NameOf(fault.kind)),
             lasts ? Cat(R"(, "for": )", Render(Unit::kDuration, fault.for_ns)) : "", "}");
}

std::string WriteProgramStep(const ProgramStep& step) {
  std::string text = Cat(R"({"program": )", step.program);
  switch (step.kind) {
    case ProgramStep::Kind::kCommand: {
      const auto encode = [](std::string* out, const std::string& one) {
        *out += EncodeProgramBytes(one);
      };
      text += Cat(R"(, "connection": )", step.connection, R"(, "send": [)",
                  absl::StrJoin(step.arguments, ", ", encode), "]");
      if (!step.reply.empty()) text += Cat(R"(, "reply": )", EncodeProgramBytes(step.reply));
      break;
    }
    case ProgramStep::Kind::kClose:
      text += Cat(R"(, "close": )", step.connection);
      break;
    case ProgramStep::Kind::kExit:
      text += Cat(R"(, "exit": )", step.exit_code);
      if (!step.output.empty()) text += Cat(R"(, "output": )", EncodeProgramBytes(step.output));
      break;
  }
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
  if (!status.ok()) return status;
  return EachKey(path, json, [&](const std::string& key, const std::string& at, const Json& value) {
    if (key == "clients") return absl::OkStatus();
    if (key == "seed") return ReadHex(at, value, out.seed);
    if (key != "faults" && key != "steps") return UnknownKey(at);
    return EachItem(at, value, [&](const std::string& place, const Json& item) {
      return key == "faults" ? ReadProgramFault(place, item, out)
                             : ReadProgramStep(place, item, out);
    });
  });
}

std::string WritePrograms(const ProgramScript& programs) {
  return Cat("{\n      \"clients\": ", programs.clients,
             ",\n      \"seed\": ", absl::StrFormat("\"%016x\"", programs.seed),
             ",\n      \"faults\": ", WriteProgramList(programs.faults, WriteProgramFault),
             ",\n      \"steps\": ", WriteProgramList(programs.steps, WriteProgramStep), "\n    }");
}

const char* NameOf(ProgramFault::Kind kind) {
  switch (kind) {
    case ProgramFault::Kind::kPause:
      return "pause";
    case ProgramFault::Kind::kLostRequest:
      return "lost_request";
    case ProgramFault::Kind::kLostReply:
      return "lost_reply";
  }
  UNREACHABLE("closed list");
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

std::string DescribeFault(const ProgramFault& fault, const ProgramScript& programs) {
  std::string command = Cat("its command #", fault.nth);
  std::uint64_t nth = 0;
  for (const ProgramStep& step : programs.steps) {
    if (step.program == fault.client && !step.reply.empty() && nth++ == fault.nth)
      command += Cat(", ", RenderCommand(step.arguments));
  }
  switch (fault.kind) {
    case ProgramFault::Kind::kPause:
      return Cat("c", fault.client, " is paused for ", fault.for_ns / 1'000'000, " ms after ",
                 command);
    case ProgramFault::Kind::kLostRequest:
      return Cat("c", fault.client, " loses its connection before a node gets ", command);
    case ProgramFault::Kind::kLostReply:
      return Cat("c", fault.client, " loses the reply to ", command);
  }
  UNREACHABLE("closed list");
}

}  // namespace quorate::sim
