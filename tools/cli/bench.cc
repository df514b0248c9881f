#include "tools/cli/bench.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <cstdio>
#include <cstdlib>
#include <deque>
#include <limits>
#include <memory>
#include <utility>

#include "absl/strings/str_cat.h"
#include "engine/base/prf.h"
#include "net/resp_codec/resp_reply.h"
#include "node/clocks.h"
#include "node/poller.h"
#include "tools/cli/interrupt.h"

namespace quorate::cli {
namespace {

constexpr Duration kWarmUp = Milliseconds(500);
constexpr Duration kMaxPreload = Seconds(365 * 86'400);
constexpr std::string_view kWaitMs = "2000";
constexpr std::size_t kRoomBytes = 256 << 10;

struct BenchWorkload {
  std::string_view name;
  std::string_view key_prefix;
  // One operation. kKeyWord and kValueWord are replaced. The last reply decides its result.
  std::vector<std::vector<std::string_view>> commands;
  std::uint64_t get_percent = 0;  // of the operations are a GET instead
};
constexpr std::string_view kKeyWord = "<key>";
constexpr std::string_view kValueWord = "<value>";
// A fixed window of ARGV[1] milliseconds. Returns the requests in it, and the time that is left.
constexpr std::string_view kRateLimitScript =
    "local count = redis.call('INCR', KEYS[1]) "
    "if count == 1 then redis.call('PEXPIRE', KEYS[1], ARGV[1]) end "
    "return {count, redis.call('PTTL', KEYS[1])}";

const BenchWorkload* FindBenchWorkload(std::string_view name) {
  static const std::vector<BenchWorkload> workloads = {
      {"set", "key:", {{"SET", kKeyWord, kValueWord}}},
      {"get", "key:", {{"GET", kKeyWord}}},
      {kPreloadWorkload, "key:", {{"SET", kKeyWord, kValueWord}}},
      {"ycsb-a", "key:", {{"SET", kKeyWord, kValueWord}}, kYcsbAReadPercent},
      {"ycsb-b", "key:", {{"SET", kKeyWord, kValueWord}}, kYcsbBReadPercent},
      {"incr", "nkey:", {{"INCR", kKeyWord}}},
      {"append", "akey:", {{"APPEND", kKeyWord, kValueWord}}},
      {"getex", "key:", {{"GETEX", kKeyWord, "EX", "3600"}}},
      {"expire", "key:", {{"EXPIRE", kKeyWord, "3600"}}},
      {"keys", "key:", {{"KEYS", "*:1?"}}},
      {"scan", "key:", {{"SCAN", "0", "COUNT", "1000"}}},
      {"randomkey", "key:", {{"RANDOMKEY"}}},
      {"set-xx", "key:", {{"SET", kKeyWord, kValueWord, "XX"}}},
      {"multi", "mkey:", {{"MULTI"}, {"INCR", kKeyWord}, {"EXPIRE", kKeyWord, "3600"}, {"EXEC"}}},
      {"script", "rkey:", {{"EVAL", kRateLimitScript, "1", kKeyWord, "60000"}}},
  };
  const auto found = std::find_if(workloads.begin(), workloads.end(),
                                  [name](const BenchWorkload& one) { return one.name == name; });
  return found == workloads.end() ? nullptr : &*found;
}

// The commands of one operation, encoded once, with gaps for the key and the value.
class EncodedOperation {
 public:
  EncodedOperation(const BenchWorkload& workload, std::size_t value_bytes)
      : key_prefix_(workload.key_prefix) {
    for (const std::vector<std::string_view>& words : workload.commands) {
      absl::StrAppend(&tail_, "*", words.size(), "\r\n");
      for (const std::string_view word : words) {
        if (word == kKeyWord) {
          parts_.push_back({std::exchange(tail_, {}) + "$", Gap::kKey});
        } else if (word == kValueWord) {
          absl::StrAppend(&tail_, "$", value_bytes, "\r\n");
          parts_.push_back({std::exchange(tail_, {}), Gap::kValue});
        } else {
          absl::StrAppend(&tail_, "$", word.size(), "\r\n", std::string(word));
        }
        tail_ += "\r\n";
      }
    }
  }

  // Appends the operation on the next key of `data`. Allocates only if `out` has to grow.
  void Write(BenchData& data, std::string& out) const {
    Digits key_digits;
    const std::string_view key = Decimal(data.NextKey(), key_digits);
    for (const Part& part : parts_) {
      out.append(part.text);
      if (part.gap == Gap::kValue) {
        out.append(data.NextValue());
        continue;
      }
      Digits size_digits;
      out.append(Decimal(key_prefix_.size() + key.size(), size_digits)).append("\r\n");
      out.append(key_prefix_).append(key);
    }
    out.append(tail_);
  }

 private:
  enum class Gap { kKey, kValue };
  struct Part {
    std::string text;
    Gap gap;  // follows the text
  };
  using Digits = std::array<char, std::numeric_limits<std::uint64_t>::digits10 + 1>;

  static std::string_view Decimal(std::uint64_t number, Digits& digits) {
    return {digits.data(), std::to_chars(digits.begin(), digits.end(), number).ptr};
  }

  std::string_view key_prefix_;
  std::vector<Part> parts_;
  std::string tail_;
};

// How long the reply at the beginning is; 0: it has not arrived in full. Of the short kinds nothing is copied.
std::size_t SizeOfReply(std::string_view bytes) {
  const std::size_t end = bytes.find("\r\n");
  if (end == std::string_view::npos) return 0;
  if (bytes[0] == '+' || bytes[0] == '-' || bytes[0] == ':') return end + 2;
  if (bytes[0] == '$') {
    std::int64_t size = 0;
    for (const char c : bytes.substr(1, end - 1)) {
      if (c == '-') return end + 2;
      size = size * 10 + (c - '0');
    }
    const std::size_t whole = end + 2 + static_cast<std::size_t>(size) + 2;
    return bytes.size() >= whole ? whole : 0;
  }
  RespReply reply;
  return ParseReply(bytes, reply).value_or(0);
}

class Load;

class LoadConnection final : public Waiter {
 public:
  LoadConnection(Load& load, Stream stream) : load_(load), stream_(std::move(stream)) {}
  void OnReady(Readiness ready) override;
  // `due`: from when on it counts.
  void Send(MonoTime due);
  void Begin();  // a closed loop
  bool Flush();  // false: it is broken
  void Fail();   // what is under way
  Stream& stream() { return stream_; }

 private:
  void OnReply(std::string_view reply);

  Load& load_;
  Stream stream_;
  std::string rest_;
  std::deque<MonoTime> due_;
  std::size_t unconfirmed_ = 0;  // of `due_`: answered, and the WAIT behind them is not
  std::size_t replies_ = 0;      // received for the oldest operation
  bool needs_wait_ = false;      // with --wait: a WAIT follows the pending operations
  bool waits_ = false;
  bool is_broken_ = false;
};

class Load {
 public:
  Load(const BenchSettings& settings, Poller poller)
      : settings_(settings),
        workload_(*FindBenchWorkload(settings.what)),
        poller_(std::move(poller)),
        nodes_(settings.nodes),
        is_preload_(settings.what == kPreloadWorkload),
        data_(settings.data),
        operation_(workload_, settings.data.value_bytes),
        get_(*FindBenchWorkload("get"), 0),
        wait_command_(WaitCommand(settings.wait)),
        room_(kRoomBytes) {}

  absl::Status Connect() {
    while (connections_.size() < static_cast<std::size_t>(settings_.clients)) {
      const std::size_t turn = connections_.size() % nodes_.size();
      absl::StatusOr<Stream> stream = Open(nodes_[turn]);
      if (stream.ok()) {
        connections_.push_back(std::make_unique<LoadConnection>(*this, *std::move(stream)));
        continue;
      }
      if (absl::IsInvalidArgument(stream.status()) || nodes_.size() == 1) return stream.status();
      std::fprintf(stderr, "quorate: skipping a node: %s\n",
                   std::string(stream.status().message()).c_str());
      nodes_.erase(nodes_.begin() + static_cast<std::ptrdiff_t>(turn));
    }
    for (const auto& connection : connections_)
      poller_.Add(connection->stream().fd().get(), *connection, {.to_read = true});
    return absl::OkStatus();
  }

  absl::StatusOr<BenchResult> Run() {
    now_ = ReadClocks().mono;
    begins_ = is_preload_ ? now_ : now_ + kWarmUp;
    ends_ = begins_ + (is_preload_ ? kMaxPreload : Seconds(settings_.seconds));
    next_due_ = now_;
    for (const auto& connection : connections_) connection->Begin();
    while (now_ < ends_ && !IsPreloaded() && !WasInterrupted()) {
      SendWhatIsDue();
      for (std::unique_ptr<LoadConnection>& connection : connections_) {
        if (connection->Flush()) continue;
        if (const absl::Status again = Reconnect(connection); !again.ok()) return again;
      }
      if (IsPreloaded()) break;  // the last writes failed with their connection
      poller_.Wait(settings_.rate == 0 ? ends_ : std::min(next_due_, ends_));
      now_ = ReadClocks().mono;
      poller_.Dispatch();
    }
    if (is_preload_ && !IsPreloaded()) {
      return absl::CancelledError(
          absl::StrCat("preload interrupted after ", done_, " of ", settings_.data.keys, " keys"));
    }
    if (now_ <= begins_) return absl::CancelledError("interrupted before the measurement started");
    ends_ = std::min(ends_, now_);
    return Result();
  }

  bool HasMoreToSend() const { return !is_preload_ || sent_ < settings_.data.keys; }

  // Appends the next operation. Returns false if that is a read of a mix.
  bool WriteOperation(std::string& out) {
    ++sent_;
    const bool is_get = workload_.get_percent > 0 && data_.NextChance(workload_.get_percent);
    (is_get ? get_ : operation_).Write(data_, out);
    return !is_get;
  }

  void Done(MonoTime due, std::string_view reply) {
    if (reply[0] == '-' && first_error_.empty()) first_error_ = reply.substr(1, reply.size() - 3);
    if (reply[0] == '-' && now_ < begins_) ++warm_up_errors_;
    if (now_ >= begins_ && now_ < ends_) {
      (reply[0] == '-' ? errors_ : done_) += 1;
      took_.push_back(static_cast<std::uint32_t>((now_ - due).ns / 1'000));
    }
  }

  void CountMiss() { misses_ += now_ >= begins_ && now_ < ends_ ? 1 : 0; }

  std::string_view wait_command() const { return wait_command_; }
  const BenchSettings& settings() const { return settings_; }
  std::size_t replies_per_operation() const { return workload_.commands.size(); }
  MonoTime now() const { return now_; }
  std::vector<char>& room() { return room_; }
  Poller& poller() { return poller_; }

 private:
  static std::string WaitCommand(std::int64_t members) {
    std::string command;
    WriteRequest({"WAIT", std::to_string(members), kWaitMs}, command);
    return command;
  }

  bool IsPreloaded() const { return is_preload_ && done_ + errors_ == settings_.data.keys; }

  // To a node that answers: one that is stopped takes connections, too.
  absl::StatusOr<Stream> Open(const Endpoint& at) {
    absl::StatusOr<Stream> stream = cli::Connect(at, settings_.as.tls);
    if (!stream.ok()) return stream;
    std::vector<std::vector<std::string_view>> greetings = {{"PING"}};
    if (!settings_.as.user.empty())
      greetings.insert(greetings.begin(), {"AUTH", settings_.as.user, settings_.as.password});
    if (!settings_.space.empty()) greetings.push_back({"NS.USE", settings_.space});
    if (settings_.reads_stale) greetings.push_back({"READONLY"});
    for (const std::vector<std::string_view>& words : greetings) {
      if (absl::Status greeted = Greet(at, *stream, words); !greeted.ok()) return greeted;
    }
    return stream;
  }

  absl::Status Greet(const Endpoint& at, Stream& stream,
                     const std::vector<std::string_view>& words) {
    WriteRequest(words, stream.out());
    std::string reply;
    while (SizeOfReply(reply) == 0) {
      if (!stream.Flush() || !WaitFor(stream.fd(), Direction::kRead, 2'000))
        return absl::DeadlineExceededError(
            absl::StrCat(Render(at), ": timed out waiting for a reply"));
      const std::optional<std::string_view> got = stream.Read(room_);
      if (!got) return absl::UnavailableError(absl::StrCat(Render(at), ": connection closed"));
      reply.append(*got);
    }
    return reply[0] == '+' ? absl::OkStatus()
                           : absl::InvalidArgumentError(reply.substr(1, reply.size() - 3));
  }

  // To the next node that answers.
  absl::Status Reconnect(std::unique_ptr<LoadConnection>& connection) {
    connection->Fail();
    poller_.Remove(connection->stream().fd().get(), *connection);
    absl::Status last;
    for (std::size_t i = 0; i < nodes_.size(); ++i) {
      absl::StatusOr<Stream> stream = Open(nodes_[++reconnected_ % nodes_.size()]);
      last = stream.status();
      if (!last.ok()) continue;
      connection = std::make_unique<LoadConnection>(*this, *std::move(stream));
      poller_.Add(connection->stream().fd().get(), *connection, {.to_read = true});
      connection->Begin();
      break;
    }
    return last;
  }

  // To whoever has least to do.
  void SendWhatIsDue() {
    if (settings_.rate == 0) return;
    const Duration pause{1'000'000'000 / settings_.rate};
    for (; next_due_ <= now_; next_due_ = next_due_ + pause) {
      turn_ = (turn_ + 1) % connections_.size();
      connections_[turn_]->Send(next_due_);
    }
  }

  BenchResult Result() {
    BenchResult result;
    result.sent = sent_;
    result.done = done_;
    result.errors = errors_;
    result.warm_up_errors = warm_up_errors_;
    result.misses = misses_;
    result.first_error = first_error_;
    result.seconds = static_cast<double>((ends_ - begins_).ns) / 1e9;
    if (took_.empty()) return result;
    std::sort(took_.begin(), took_.end());
    const auto at = [this](std::size_t parts) {
      return std::int64_t{took_[std::min(took_.size() - 1, took_.size() * parts / 1'000)]};
    };
    result.p50 = at(500);
    result.p99 = at(990);
    result.p999 = at(999);
    result.most = took_.back();
    return result;
  }

  const BenchSettings settings_;
  const BenchWorkload& workload_;
  Poller poller_;
  std::vector<Endpoint> nodes_;  // that answered
  const bool is_preload_;
  BenchData data_;
  const EncodedOperation operation_;
  const EncodedOperation get_;
  const std::string wait_command_;
  std::vector<char> room_;
  std::vector<std::unique_ptr<LoadConnection>> connections_;
  std::uint64_t sent_ = 0;
  std::size_t turn_ = 0;
  std::size_t reconnected_ = 0;
  MonoTime now_;
  MonoTime begins_;
  MonoTime ends_;
  MonoTime next_due_;
  std::uint64_t done_ = 0;
  std::uint64_t errors_ = 0;
  std::uint64_t warm_up_errors_ = 0;
  std::uint64_t misses_ = 0;
  std::string first_error_;
  std::vector<std::uint32_t> took_;
};

void LoadConnection::Send(MonoTime due) {
  if (!load_.HasMoreToSend()) return;
  if (load_.WriteOperation(stream_.out())) needs_wait_ = load_.settings().wait > 0;
  due_.push_back(due);
}

void LoadConnection::Begin() {
  const BenchSettings& settings = load_.settings();
  needs_wait_ = false;
  for (std::int64_t i = 0; settings.rate == 0 && i < settings.depth; ++i) Send(load_.now());
  if (needs_wait_) stream_.out().append(load_.wait_command());
}

void LoadConnection::OnReply(std::string_view reply) {
  const BenchSettings& settings = load_.settings();
  if (needs_wait_ && unconfirmed_ == due_.size()) {
    if (reply[0] == ':' && std::strtoll(reply.data() + 1, nullptr, 10) < settings.wait)
      reply = "-WAIT: fewer members confirmed the write than --wait requires\r\n";
    for (; unconfirmed_ > 0; --unconfirmed_, due_.pop_front()) load_.Done(due_.front(), reply);
    return Begin();
  }
  if (due_.empty()) return;  // last words of a server that hangs up
  if (++replies_ < load_.replies_per_operation()) return;
  replies_ = 0;
  if (reply.starts_with("$-")) load_.CountMiss();
  if (needs_wait_ && reply[0] != '-') {
    ++unconfirmed_;
    return;
  }
  load_.Done(due_.front(), reply);
  due_.pop_front();
  if (settings.wait == 0 && settings.rate == 0) Send(load_.now());
  if (settings.wait > 0 && !needs_wait_ && due_.empty()) Begin();
}

void LoadConnection::Fail() {
  const std::string why(stream_.error());
  const std::string reply = "-" + (why.empty() ? "connection lost" : why) + "\r\n";
  for (const MonoTime due : due_) load_.Done(due, reply);
}

bool LoadConnection::Flush() {
  if (is_broken_) return false;
  if (stream_.queued() == 0 && !waits_) return true;
  if (!stream_.Flush()) return false;
  if (waits_ == stream_.is_blocked()) return true;
  waits_ = !waits_;
  load_.poller().Change(stream_.fd().get(), *this, {.to_read = true, .to_write = waits_});
  return true;
}

void LoadConnection::OnReady(Readiness ready) {
  if (!ready.to_read) return;
  const std::optional<std::string_view> got = stream_.Read(load_.room());
  if (!got) {
    is_broken_ = true;
    return;
  }
  std::string_view bytes = *got;
  if (!rest_.empty()) {
    rest_.append(bytes);
    bytes = rest_;
  }
  std::size_t used = 0;
  while (const std::size_t size = SizeOfReply(bytes.substr(used))) {
    OnReply(bytes.substr(used, size));
    used += size;
  }
  if (rest_.empty()) {
    rest_ = bytes.substr(used);
  } else {
    rest_.erase(0, used);
  }
}

}  // namespace

bool IsBenchWorkload(std::string_view name) { return FindBenchWorkload(name) != nullptr; }

absl::StatusOr<BenchResult> RunBench(const BenchSettings& settings) {
  absl::StatusOr<Poller> poller = Poller::Make({});
  if (!poller.ok()) return poller.status();
  HearInterrupts();
  Load load(settings, *std::move(poller));
  if (const absl::Status connected = load.Connect(); !connected.ok()) return connected;
  return load.Run();
}

}  // namespace quorate::cli
