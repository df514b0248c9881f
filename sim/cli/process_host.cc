#include "sim/cli/process_host.h"

#include <poll.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <cstdlib>
#include <filesystem>
#include <optional>
#include <utility>
#include <vector>

#include "net/resp_codec/resp.h"
#include "net/transport/tcp.h"
#include "sim/cli/supervised_process.h"
#include "sim/report/text.h"
#include "sim/scenario/text.h"

namespace quorate::sim {
namespace {

constexpr std::size_t kMaxProgramConnections = 200;
constexpr std::size_t kMaxProgramBufferMiB = 64;  // each of: requests, unread replies, output
constexpr std::size_t kKeptOutputBytes = 4'000;
constexpr std::size_t kProgramReadBytes = std::size_t{64} << 10;

// One socket of a program.
class ProgramConnection {
 public:
  explicit ProgramConnection(Fd fd) : stream_(std::move(fd)) {}

  // nullopt: no whole command has arrived.
  std::optional<std::vector<std::string>> TakeCommand() {
    constexpr RespLimits kLimits{std::size_t{1} << 21, kMaxProgramBufferMiB << 20};
    std::vector<std::string_view> words;
    while (!is_reset_ && taken_ < arrived_.size()) {
      const absl::StatusOr<RespReader::Step> step =
          reader_.Read(std::string_view(arrived_).substr(taken_), kLimits, words);
      if (!step.ok()) {
        RespWriter(stream_.out(), RespVersion::k2)
            .Error(Cat("ERR ", std::string(step.status().message())));
        Reset();
      }
      if (!step.ok() || step->used == 0) break;
      taken_ += step->used;
      if (step->found == RespReader::Found::kRequest)
        return std::vector<std::string>(words.begin(), words.end());
    }
    arrived_.erase(0, is_reset_ ? arrived_.size() : taken_);
    taken_ = 0;
    return std::nullopt;
  }
  void Reply(std::string_view bytes) {
    stream_.out().append(bytes);
    Flush();
  }
  // Closing would also discard the replies that the program has not read yet, or not, depending on timing.
  void Reset() {
    is_reset_ = true;
    Flush();
  }
  // Returns whether anything has arrived.
  bool Transfer() {
    Flush();
    std::array<char, kProgramReadBytes> room;
    const std::optional<std::string_view> got = has_ended_ ? std::nullopt : stream_.Read(room);
    has_ended_ = !got;
    arrived_.append(got.value_or(""));
    return got && !got->empty();
  }
  pollfd Polled() const {
    const int events = (has_ended_ ? 0 : POLLIN) | (stream_.is_blocked() ? POLLOUT : 0);
    return {events == 0 ? -1 : stream_.fd().get(), static_cast<short>(events), 0};
  }
  // Requires: it has no whole command.
  bool is_closed() const { return has_ended_ && (is_broken_ || !stream_.is_blocked()); }
  std::size_t held_bytes() const { return arrived_.size() + stream_.queued(); }

 private:
  void Flush() {
    is_broken_ = is_broken_ || !stream_.Flush();
    if (is_reset_ && stream_.queued() == 0) EndSending(stream_.fd());
  }

  Stream stream_;
  RespReader reader_;
  std::string arrived_;
  std::size_t taken_ = 0;
  bool has_ended_ = false;  // the program sends no more
  bool is_broken_ = false;  // it reads no more
  bool is_reset_ = false;
};

}  // namespace

class ProcessHost::Program {
 public:
  Program(Fd listener, std::unique_ptr<SupervisedProcess> process)
      : listener_(std::move(listener)), process_(std::move(process)) {}

  absl::StatusOr<ProgramStep> Next(std::uint64_t timeout_s) {
    const auto deadline = std::chrono::steady_clock::now() + std::chrono::seconds(timeout_s);
    for (;;) {
      if (std::optional<ProgramStep> step = TakeStep()) return *std::move(step);
      if (absl::Status limits = CheckLimits(); !limits.ok()) return limits;
      const auto left =
          std::chrono::ceil<std::chrono::milliseconds>(deadline - std::chrono::steady_clock::now());
      if (left.count() <= 0) {
        return absl::DeadlineExceededError(Cat(
            "hangs: it has neither sent a command nor exited for ", timeout_s, " s of real time; ",
            accepted_ == 0 ? "it has not connected to QUORATE_URL"
                           : "close its connections at the end, sleep with SIM.SLEEP, or raise "
                             "--program-timeout",
            OutputHint()));
      }
      // All that it sent before its exit comes first.
      const bool had_exited = exit_code_.has_value();
      if (!Poll(had_exited ? 0 : static_cast<int>(std::min<std::int64_t>(left.count(), 1'000))) &&
          had_exited)
        return Exit();
    }
  }
  ProgramConnection& current() { return connections_.at(current_); }

 private:
  std::optional<ProgramStep> TakeStep() {
    const auto command_of = [this](std::uint32_t number) -> std::optional<ProgramStep> {
      const auto found = connections_.find(number);
      auto command = found == connections_.end() ? std::nullopt : found->second.TakeCommand();
      if (!command) return std::nullopt;
      current_ = number;
      return ProgramStep{.kind = ProgramStep::Kind::kCommand,
                         .connection = number,
                         .arguments = *std::move(command)};
    };
    if (std::optional<ProgramStep> step = command_of(current_)) return step;
    for (const auto& [number, connection] : connections_) {
      if (std::optional<ProgramStep> step = command_of(number)) return step;
      if (!connection.is_closed()) continue;
      const ProgramStep step{.kind = ProgramStep::Kind::kClose, .connection = number};
      connections_.erase(step.connection);
      return step;
    }
    return std::nullopt;
  }

  absl::Status CheckLimits() const {
    const auto flood = [](const std::string& how) {
      return absl::ResourceExhaustedError("floods the simulator: " + how);
    };
    if (connections_.size() > kMaxProgramConnections)
      return flood(Cat("it has more than ", kMaxProgramConnections, " open connections"));
    if (output_bytes_ > kMaxProgramBufferMiB << 20)
      return flood(Cat("it has printed more than ", kMaxProgramBufferMiB, " MiB", OutputHint()));
    std::size_t held = 0;
    for (const auto& [number, connection] : connections_) held += connection.held_bytes();
    if (held > kMaxProgramBufferMiB << 20)
      return flood(
          Cat("its unread replies and incomplete commands exceed ", kMaxProgramBufferMiB, " MiB"));
    return absl::OkStatus();
  }

  // Returns whether a socket has brought anything new.
  bool Poll(int timeout_ms) {
    std::vector<pollfd> polled = {{listener_.get(), POLLIN, 0},
                                  {has_output_ ? process_->output_fd() : -1, POLLIN, 0},
                                  {exit_code_ ? -1 : process_->exit_fd(), POLLIN, 0}};
    for (const auto& [number, connection] : connections_) polled.push_back(connection.Polled());
    if (poll(polled.data(), polled.size(), timeout_ms) <= 0) return false;
    bool has_news = false;
    std::size_t place = 3;
    for (auto& [number, connection] : connections_) {
      if (polled[place++].revents != 0) has_news |= connection.Transfer();
    }
    if (std::optional<Fd> fd = polled[0].revents != 0 ? Accept(listener_) : std::nullopt) {
      connections_.try_emplace(accepted_++, *std::move(fd));
      has_news = true;
    }
    if (polled[1].revents != 0) ReadOutput();
    if (polled[2].revents != 0) exit_code_ = process_->ReadExitCode();
    return has_news;
  }

  void ReadOutput() {
    std::string bytes(kProgramReadBytes, '\0');
    const ssize_t got = read(process_->output_fd(), bytes.data(), bytes.size());
    has_output_ = got != 0;
    if (got <= 0) return;
    output_bytes_ += static_cast<std::size_t>(got);
    output_.append(bytes, 0, static_cast<std::size_t>(got));
    output_.erase(0, output_.size() - std::min(output_.size(), kKeptOutputBytes));
  }

  std::string OutputHint() const {
    const std::string_view text =
        std::string_view(output_).substr(0, output_.find_last_not_of('\n') + 1);
    return text.empty()
               ? ""
               : Cat("; its last output: ", CutText(text.substr(text.rfind('\n') + 1), 200));
  }

  absl::StatusOr<ProgramStep> Exit() const {
    const int code = exit_code_.value_or(0);
    // As the shell reports a command that is not executable, or not found.
    if ((code == 126 || code == 127) && accepted_ == 0)
      return absl::NotFoundError(Cat("cannot start (exit code ", code, ")", OutputHint()));
    return ProgramStep{
        .kind = ProgramStep::Kind::kExit, .exit_code = code, .output = code == 0 ? "" : output_};
  }

  Fd listener_;
  std::map<std::uint32_t, ProgramConnection> connections_;
  std::unique_ptr<SupervisedProcess>
      process_;  // dies before its sockets close, which it would take for a fault
  std::uint32_t accepted_ = 0;
  std::uint32_t current_ = 0;  // of the last command
  std::string output_;
  std::size_t output_bytes_ = 0;
  bool has_output_ = true;
  std::optional<int> exit_code_;
};

ProcessHost::ProcessHost(const ProgramCommands& commands, const ProgramsConfig& config)
    : commands_(commands), config_(config), directory_(Cat(commands.directory, "/", getpid())) {
  std::error_code error;
  std::filesystem::remove_all(directory_, error);
  std::filesystem::create_directory(directory_, error);
}

ProcessHost::~ProcessHost() {
  programs_.clear();
  std::error_code error;
  std::filesystem::remove_all(directory_, error);
}

absl::Status ProcessHost::Start(std::uint32_t program, const std::string& command) {
  absl::StatusOr<Fd> listener = Listen({"127.0.0.1", 0});
  if (!listener.ok()) return listener.status();
  SupervisedProcess::Environment environment = {
      {"QUORATE_URL", Cat("redis://127.0.0.1:", PortOf(*listener))},
      {"QUORATE_CLIENT", Cat(program)},
      {"QUORATE_CLIENTS", Cat(config_.clients)},
      {"QUORATE_SEED", Cat(config_.seed)},
      {"QUORATE_DIR", directory_}};
  // Otherwise the order of a Python set differs in each process.
  if (std::getenv("PYTHONHASHSEED") == nullptr) environment.emplace_back("PYTHONHASHSEED", "0");
  auto process = SupervisedProcess::Start(command, environment);
  if (!process.ok()) return process.status();
  programs_[program] = std::make_unique<Program>(*std::move(listener), *std::move(process));
  return absl::OkStatus();
}

absl::StatusOr<ProgramStep> ProcessHost::Next(std::uint32_t program) {
  const std::string& command = program < config_.clients    ? commands_.client
                               : program == config_.clients ? commands_.setup
                                                            : commands_.check;
  if (command.empty()) return ProgramStep();
  if (!programs_.contains(program)) {
    if (const absl::Status started = Start(program, command); !started.ok())
      return absl::NotFoundError(Cat("cannot start: ", std::string(started.message())));
  }
  return programs_.at(program)->Next(commands_.timeout_s);
}

void ProcessHost::Reply(std::uint32_t program, std::string_view bytes) {
  programs_.at(program)->current().Reply(bytes);
}

void ProcessHost::Reset(std::uint32_t program) { programs_.at(program)->current().Reset(); }

}  // namespace quorate::sim
