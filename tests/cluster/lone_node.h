// tests/cluster/lone_node.h — one host over real stores, with nobody to speak to.
//
// Model: writes are durable at the end of each turn, reads and flushes are answered at once; time passes only in `Run`.
#pragma once
#include <deque>
#include <map>
#include <utility>
#include <vector>

#include "engine/host.h"
#include "storage/recovery/recovery.h"

namespace quorate {

class LoneNode {
 public:
  enum class Disk : std::uint8_t { kOwn, kRestored };

  // The stores must outlive it. With `clients`, answers go there, and `Ask` has none.
  LoneNode(Kv& log, Kv& map, const Identity& identity, const Options& options,
           ClientsPort* clients = nullptr, Disk disk = Disk::kOwn)
      : map_(MapStore::Open(map, identity).value()),
        found_(RecoverNode(log, map_, identity, options.kv).value()),
        log_(std::move(found_.log)),
        host_(MarkedAs(disk, found_.recovered), options,
              HostPorts{log_, map_, wire_, clients != nullptr ? *clients : clients_}) {
    host_.Start(now_);
    Turn();
  }

  void Run(Duration span) {
    for (const MonoTime end = now_.mono + span; now_.mono < end;) {
      const MonoTime next = std::min(end, std::max(now_.mono, host_.NextWakeup()));
      now_.wall.ns += (next - now_.mono).ns;
      now_.mono = next;
      if (host_.NextWakeup() <= now_.mono) host_.Handle(now_, Wakeup{});
      Turn();
    }
  }
  void Handle(const Input& input) {
    host_.Handle(now_, input);
    Turn();
  }
  // What it is told within a second.
  Outcome Ask(ClientRequest request) {
    request.id = last_ = Next(last_);
    Handle(ClientRequests{{request}});
    Run(Seconds(1));
    const auto found = clients_.answers.find(last_);
    return found == clients_.answers.end() ? Outcome{} : found->second;
  }

  const Host& host() const { return host_; }
  const Now& now() const { return now_; }

 private:
  static Recovered MarkedAs(Disk disk, Recovered recovered) {
    for (RecoveredGroup& group : recovered.groups) group.is_restored = disk == Disk::kRestored;
    return recovered;
  }

  class Log final : public LogPort {
   public:
    explicit Log(LogStore store) : store_(std::move(store)) {}
    void Append(PersistSeq seq, std::span<const LogRecord> records) override {
      REQUIRE(store_.Append(seq, records).ok());
      written_ = seq;
    }
    void Sync() override {
      if (written_ == synced_) return;
      REQUIRE(store_.Sync().ok());
      synced_ = written_;
      answers.push_back(Persisted{synced_});
    }
    void Read(const ReadLog& request) override {
      absl::StatusOr<EntryList> entries =
          store_.ReadEntries(request.group, request.first, request.last, request.max_bytes);
      LogRead read{.id = request.id, .group = request.group, .first = request.first, .entries = {}};
      read.ok = entries.ok();
      if (entries.ok()) read.entries = *std::move(entries);
      answers.push_back(std::move(read));
    }
    void Read(const ReadOrigin& request) override { answers.push_back(store_.Read(request)); }

    std::deque<Input> answers;

   private:
    LogStore store_;
    PersistSeq written_;
    PersistSeq synced_;
  };
  class Wire final : public WirePort {
   public:
    void Send(Outgoing) override {}
  };
  class Clients final : public ClientsPort {
   public:
    void Answer(RequestId request, const Outcome& outcome) override {
      answers.insert_or_assign(request, outcome);
    }
    std::map<RequestId, Outcome> answers;
  };

  void Turn() {
    for (bool moved = true; moved;) {
      host_.EndTurn();
      moved = host_.HasWork() || !log_.answers.empty();
      while (host_.HasWork()) host_.RunWork(now_);
      while (!log_.answers.empty()) {
        const Input answer = std::move(log_.answers.front());
        log_.answers.pop_front();
        host_.Handle(now_, answer);
      }
      for (const MapStore::FinishedFlush& flush : map_.FinishFlush()) {
        host_.OnMapFlushed(now_, flush.id, flush.ok);
        moved = true;
      }
    }
  }

  MapStore map_;
  RecoveredNode found_;
  Log log_;
  Wire wire_;
  Clients clients_;
  Host host_;
  RequestId last_;
  Now now_{.mono = {1'000'000'000}, .wall = {1'800'000'000'000'000'000}};
};

}  // namespace quorate
