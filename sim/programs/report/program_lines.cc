#include "sim/programs/report/program_lines.h"

#include <algorithm>
#include <map>
#include <optional>
#include <set>
#include <utility>

#include "absl/strings/ascii.h"
#include "sim/programs/scenario/program_text.h"
#include "sim/scenario/text.h"

namespace quorate::sim {
namespace {

constexpr std::string_view kEndOfWatch = "no longer watches: ";

// The command's name and its keys. A value may be a random token.
std::string TargetOf(std::string_view command) {
  const auto take = [&command] {
    std::size_t end = 0;
    for (bool is_quoted = false; end < command.size() && (is_quoted || command[end] != ' ');
         ++end) {
      if (command[end] == '"') is_quoted = !is_quoted;
      if (command[end] == '\\') ++end;
    }
    const std::string_view word = command.substr(0, end);
    command.remove_prefix(std::min(end + 1, command.size()));
    return word;
  };
  const std::string_view whole = command;
  const std::string_view name = take();
  if (name.starts_with("EVAL")) {
    take();
    for (std::uint64_t keys = LeadingNumber(take()); keys > 0 && !command.empty(); --keys) take();
  } else if (name == "SET" || name == "SETNX") {
    take();
  } else {
    command = {};
  }
  return std::string(whole.substr(0, whole.size() - command.size()));
}

// Without what changes from one repetition of an error to the next, such as a node or a duration in its text.
std::string GistOfResult(const std::string& result) {
  if (result.starts_with("ok") || result.contains("(the reply is lost: ok")) return result;
  std::string_view rest = result;
  const std::string_view outcome = TakeWord(rest);
  const std::string_view code = TakeWord(rest);
  // ERR stands for any error, and etcd's errors have only a message.
  if (code != "ERR" && std::ranges::all_of(code, absl::ascii_isupper)) return Cat(outcome, code);
  std::string text = result;
  std::erase_if(text, absl::ascii_isdigit);
  return text;
}

// Equal for a poll and its repetitions; empty: the command is no poll.
std::string PollSignatureOf(const ProgramLine& line) {
  static const std::set<std::string_view> kReads = {
      "GET",     "MGET",   "EXISTS", "KV.GET",     "KEYS",     "SCAN",        "WATCH",
      "UNWATCH", "STRLEN", "DBSIZE", "SIM.EVENTS", "KV.Range", "/v3/kv/range"};
  const std::string_view name = std::string_view(line.what).substr(0, line.what.find(' '));
  const bool reads_time = name == "TTL" || name == "PTTL" || name == "TIME" || name == "SIM.TIME";
  if (reads_time && line.result.starts_with("ok")) return line.what;
  const bool has_no_news = kReads.contains(name) || line.result == "ok nil" ||
                           line.result == "ok 0" || !line.result.starts_with("ok");
  return has_no_news ? Cat(line.group, TargetOf(line.what), GistOfResult(line.result)) : "";
}

// The trace has the words of a history: "ok", "fail" and "info".
std::string PlainResult(std::string_view result) {
  if (TakePrefix(result, "info ")) return Cat("unknown: ", result);
  return TakePrefix(result, "fail ") ? Cat("error: ", result) : std::string(result);
}

class ProgramLineReader {
 public:
  explicit ProgramLineReader(const GroupNames& names) : names_(names) {}

  void AddStep(std::size_t position, const TraceStep& step) {
    here_ = {.step = position, .begin_ns = step.ns, .end_ns = step.ns};
    for (const std::string& note : step.notes) {
      std::string_view rest = note;
      const std::string_view first = TakeWord(rest);
      if (IsNumbered(first, 'c')) {
        AddClientNote(std::string(first), rest);
      } else if (first == "lease") {
        AddLeaseNote(rest);
      } else if (first == "fault") {
        Add(ProgramLine::Kind::kTrouble, "", Cat("fault: ", rest));
      } else if (first == "dies," || first == "stops:") {
        Add(ProgramLine::Kind::kTrouble, "", Cat("n", step.node, " ", note));
      } else if (note.starts_with("links are cut ") ||
                 (first == "boots," && note != "boots, boot 1")) {
        Add(ProgramLine::Kind::kNews, "", step.node == 0 ? note : Cat("n", step.node, " ", note));
      }
    }
    for (const StateChange& change : step.changes) {
      AddMode(change);
      const bool is_elected =
          change.after.starts_with("leader") && !change.before.starts_with("leader");
      if (is_elected && change.group != "sys" && !led_.insert(change.group).second)
        Add(ProgramLine::Kind::kNews, "",
            Cat("n", step.node, " becomes the leader of ", names_.Long(change.group)));
    }
  }

  std::vector<ProgramLine> Finish() && { return std::move(lines_); }

 private:
  struct Program {
    std::vector<ProgramLine> pending;
    std::vector<std::pair<std::string, std::size_t>>
        polls;                           // since its last news, each with its line
    std::vector<std::size_t> sleeps;     // since its last poll
    std::optional<std::size_t> renewal;  // of an etcd lease, which goes on beside its other calls
    std::optional<std::size_t> halted;   // the pause or kill that lasts
    std::int64_t last_end_ns = 0;
  };

  struct Lease {
    std::string holder;
    std::uint64_t ttl_ms = 0;
    std::int64_t renewed_ns = 0;
    bool is_revoked = false;
  };

  // By its ID in a request or reply, of gRPC or in JSON.
  Lease& LeaseIn(std::string_view text) {
    constexpr std::string_view kDecimalDigits = "-0123456789";
    text.remove_prefix(std::min(text.find_first_of(kDecimalDigits, text.find("ID")), text.size()));
    return leases_[std::string(text.substr(0, text.find_first_not_of(kDecimalDigits)))];
  }

  // "7 of g0 is renewed"
  void AddLeaseNote(std::string_view note) {
    const std::string id(TakeWord(note));
    Lease& lease = leases_[id];
    TakeWord(note);
    TakeWord(note);
    if (TakePrefix(note, "is granted for ")) lease = {"", LeadingNumber(note)};
    const auto age_ms = static_cast<std::uint64_t>(here_.end_ns - lease.renewed_ns) / 1'000'000;
    if (note != "ends") {
      lease.renewed_ns = here_.end_ns;
    } else if (!lease.is_revoked || age_ms >= lease.ttl_ms) {
      Add(ProgramLine::Kind::kTrouble, "",
          Cat("lease ", id, lease.holder.empty() ? "" : " of ", lease.holder,
              " expires: its TTL is ", lease.ttl_ms, " ms, and it was not renewed after ",
              SecondsText(lease.renewed_ns)));
    }
  }

  // When the first node enters an era.
  void AddMode(const StateChange& change) {
    const std::size_t at = change.after.find(" era ");
    if (at == std::string::npos) return;
    const std::pair now(LeadingNumber(change.after.substr(at + 5)),
                        change.after.contains(" mode eventual"));
    auto& known = modes_[change.group];
    if (now <= known || std::exchange(known, now).second == now.second) return;
    Add(ProgramLine::Kind::kNews, "",
        Cat(names_.Long(change.group), now.second ? kBecomesEventual : " becomes strong"))
        .group = change.group;
  }

  ProgramLine& Add(ProgramLine::Kind kind, const std::string& client, std::string_view what) {
    ProgramLine& line = lines_.emplace_back(here_);
    line.kind = kind;
    line.client = client;
    line.what = what;
    return line;
  }

  void AddClientNote(const std::string& client, std::string_view note) {
    constexpr std::size_t kMaxPending = 256;
    Program& program = programs_[client];
    ProgramLine call = here_;
    call.client = client;
    if (TakePrefix(note, "sends ")) {
      call.node = static_cast<std::uint32_t>(LeadingNumber(TakeWord(note).substr(1)));
      const std::string_view group = TakeWord(note);
      call.group = group.substr(0, group.find(':'));
    } else if (TakePrefix(note, "ran ")) {
      return EndCommand(program, std::move(call), note);
    } else if (!TakePrefix(note, "calls ")) {
      return AddOther(program, client, note);
    }
    call.what = note;
    if (const std::string_view name = TakeWord(note);
        name == "Lease.LeaseRevoke" || name.ends_with("/lease/revoke"))
      LeaseIn(note).is_revoked = true;
    if (program.pending.size() == kMaxPending) program.pending.erase(program.pending.begin());
    program.pending.push_back(std::move(call));
  }

  void AddOther(Program& program, const std::string& client, std::string_view note) {
    using enum ProgramLine::Kind;
    if (note.starts_with("waits ")) {
      Add(kFolded, client, note);
    } else if (TakePrefix(note, "watch ")) {
      TakeWord(note);
      if (!TakePrefix(note, "ends: ")) return;  // the other notes repeat a call or an event
      const bool is_own = note == "connection closed" || note == "killed";
      Add(is_own ? kNews : kTrouble, client, Cat(kEndOfWatch, note));
    } else if ((note.starts_with("gets ") && note != "gets SIGTERM") ||
               note == "exits with code 0") {
      Add(kCommand, client, note);
    } else if (note.starts_with("reconnects ")) {
      // It is noticed when the first command arrives, and lasts until that was sent.
      ProgramLine& line = Add(kNews, client, note);
      if (!program.pending.empty()) line.end_ns = program.pending.back().begin_ns;
      line.begin_ns = std::min(program.last_end_ns, line.end_ns);
    } else {
      const bool resumes = note == "resumes" || note == "starts again";
      if (resumes && program.halted) lines_[*program.halted].end_ns = here_.end_ns;
      if (resumes) program.halted.reset();
      if (note.starts_with("is paused ") || note.starts_with("is killed") ||
          note.starts_with("is down "))
        program.halted = lines_.size();
      Add(kTrouble, client, note);
      program.last_end_ns = here_.end_ns;
      program.polls.clear();
      program.sleeps.clear();
      program.renewal.reset();
    }
  }

  void EndCommand(Program& program, ProgramLine line, std::string_view note) {
    // The latest, because one that the program has given up on never ends.
    const auto sent =
        std::find_if(program.pending.rbegin(), program.pending.rend(), [&](const ProgramLine& one) {
          return note.starts_with(one.what) && note.substr(one.what.size()).starts_with(" -> ");
        });
    if (sent == program.pending.rend()) {
      line.what = note.substr(0, note.find(" -> "));
    } else {
      line = std::move(*sent);
      program.pending.erase(std::prev(sent.base()));
    }
    line.step = here_.step;
    line.end_ns = here_.end_ns;
    line.result =
        WithShortEscapes(PlainResult(note.substr(std::min(line.what.size() + 4, note.size()))));
    if (line.what.starts_with("Lease.LeaseGrant ") || line.what.starts_with("/v3/lease/grant "))
      LeaseIn(line.result).holder = line.client;
    if (!line.result.starts_with("ok")) line.kind = ProgramLine::Kind::kTrouble;
    // A lease that has expired has none.
    const auto has_ttl = [](const ProgramLine& one) { return one.result.contains("TTL"); };
    const bool is_renewal = line.what.starts_with("Lease.LeaseKeepAlive ") ||
                            line.what.starts_with("/v3/lease/keepalive ");
    if (line.what.starts_with("SIM.SLEEP ")) {
      program.sleeps.push_back(lines_.size());
    } else if (!is_renewal || !line.result.starts_with("ok")) {
      if (is_renewal) program.renewal.reset();
      Fold(program, line);
    } else if (program.renewal && lines_[*program.renewal].what == line.what &&
               has_ttl(line) == has_ttl(lines_[*program.renewal])) {
      Repeat(*program.renewal, line);
    } else {
      program.renewal = lines_.size();
      // A later failure is news again.
      std::erase_if(program.polls,
                    [&](const auto& poll) { return lines_[poll.second].what == line.what; });
    }
    program.last_end_ns = line.end_ns;
    lines_.push_back(std::move(line));
  }

  void Repeat(std::size_t first, ProgramLine& line) {
    ++lines_[first].times;
    lines_[first].end_ns = line.end_ns;
    line.kind = ProgramLine::Kind::kFolded;
  }

  // `line` comes next.
  void Fold(Program& program, ProgramLine& line) {
    constexpr std::size_t kMaxPollsInALoop = 4;
    const std::vector<std::size_t> sleeps = std::exchange(program.sleeps, {});
    const std::string signature = PollSignatureOf(line);
    const auto first =
        std::ranges::find(program.polls, signature, [](const auto& poll) { return poll.first; });
    const bool repeats = first != program.polls.end();
    if (repeats) Repeat(first->second, line);
    // The last sleep of a loop is followed by the command that ends it.
    const auto is_awaited = [&](const auto& poll) {
      return TargetOf(lines_[poll.second].what) == TargetOf(line.what);
    };
    if (repeats || std::ranges::any_of(program.polls, is_awaited)) {
      for (const std::size_t sleep : sleeps) lines_[sleep].kind = ProgramLine::Kind::kFolded;
    }
    if (signature.empty()) program.polls.clear();
    if (signature.empty() || repeats) return;
    if (program.polls.size() == kMaxPollsInALoop) program.polls.erase(program.polls.begin());
    program.polls.emplace_back(signature, lines_.size());
  }

  const GroupNames& names_;
  ProgramLine here_;
  std::vector<ProgramLine> lines_;
  std::map<std::string, Program> programs_;
  std::map<std::string, Lease> leases_;
  std::map<std::string, std::pair<std::uint64_t, bool>> modes_;  // the era, and if it is eventual
  std::set<std::string> led_;  // the groups that have had a leader
};

}  // namespace

bool ProgramLine::is_of_watch() const {
  std::string_view text = what;
  TakePrefix(text, "gets ");
  return text.starts_with("Watch.Watch ") || text.starts_with("/v3/watch ") ||
         text.starts_with(kEndOfWatch);
}

std::string ProgramLine::Outcome() const {
  return times == 1 ? result : Cat(result, " (", times, " times, until ", SecondsText(end_ns), ")");
}

std::string ProgramLine::Text(const GroupNames& names, std::string_view focus) const {
  if (result.empty()) return Printable(client.empty() ? what : Cat(client, " ", what));
  const bool is_named = !group.empty() && group != focus;
  return Printable(Cat(client, " ran ", is_named ? Cat("[", names.Short(group), "] ") : "", what,
                       " -> ", Outcome()));
}

std::vector<ProgramLine> ProgramLinesOf(const Timeline& timeline) {
  ProgramLineReader reader(timeline.names);
  for (std::size_t i = 0; i < timeline.steps.size(); ++i) reader.AddStep(i, timeline.steps[i]);
  return std::move(reader).Finish();
}

}  // namespace quorate::sim
