// Reads the script of a resolved scenario.
#include <algorithm>
#include <limits>
#include <map>
#include <set>

#include "absl/functional/function_ref.h"
#include "absl/strings/escaping.h"
#include "engine/base/hex.h"
#include "sim/history/reference_txn.h"
#include "sim/scenario/json_fields.h"
#include "sim/scenario/program_text.h"
#include "sim/scenario/script_text.h"
#include "sim/scenario/text.h"
#include "sim/scenario/txn_text.h"
#include "sim/scenario/units.h"

namespace quorate::sim {
namespace {

constexpr std::int64_t kLeastWait = 1'000'000;
constexpr std::uint32_t kMostClients = 2'000;

constexpr std::int64_t kAnyNumber = 1'000'000'000'000;

absl::Status ReadRequestKey(const std::string& key, const std::string& at, const Json& value,
                            ConnectionRequest& out) {
  if (key == "stale") return ReadFlag(at, value, out.reads_stale);
  if (key == "at_least") return ReadFlag(at, value, out.at_least);
  if (key == "stepwise") return ReadFlag(at, value, out.is_stepwise);
  if (key == "count") return ReadCount(at, value, 0, 65'535, out.count);
  if (key == "span") return ReadSpan(at, value, out.span_ns);
  if (key == "txn") {
    const absl::StatusOr<std::string> txn = ReadTxn(at, value);
    out.txn = txn.value_or("");
    return txn.status();
  }
  if (key == "mode") {
    out.required_mode = value.text == "strong" ? Mode::kStrong : Mode::kEventual;
    if (value.text != NameOf(*out.required_mode))
      return Complaint(at, "must be strong or eventual");
  }
  if (key == "level") {
    const auto place =
        std::find(kLevelWords.begin(), kLevelWords.end(), value.text) - kLevelWords.begin();
    if (place == std::ssize(kLevelWords))
      return Complaint(at, "must be default, linearizable, quorum or local");
    out.level = static_cast<ConnectionRequest::Level>(place);
  }
  return absl::OkStatus();
}

absl::Status ReadRequest(const std::string& path, const Json& json, ConnectionRequest& out) {
  using enum ConnectionRequest::Kind;
  const absl::Status status =
      EachKey(path, json, [&](const std::string& key, const std::string& at, const Json& value) {
        return ReadRequestKey(key, at, value, out);
      });
  if (!status.ok()) return status;
  const Txn txn = DecodedTxn(out.txn);
  if ((out.kind == kRead && ShapeOf(txn).writes) || (out.kind == kWrite && !ShapeOf(txn).writes))
    return Complaint(Under(path, "txn"), out.kind == kRead ? "must only read" : "must write");
  if (out.is_stepwise && !out.is_procedure())
    return Complaint(Under(path, "stepwise"), "is only for a procedure");
  if (out.is_procedure() && !ShapeOf(txn).suits_procedure)
    return Complaint(Under(path, "txn"), "must not count keys or be a history request");
  if (out.kind == kWrite && out.count == 0)
    return Complaint(Under(path, "count"), "is missing: the copies");
  if (out.kind != kRead && (out.at_least || out.level != ConnectionRequest::Level::kDefault ||
                            (out.span_ns != 0 && out.kind != kWait && !out.is_procedure())))
    return Complaint(path, "has an option that only a read can have");
  return absl::OkStatus();
}

class ScriptReader {
 public:
  explicit ScriptReader(const ScheduleScope& scope) : scope_(scope) {
    scope_.most_clients = kMostClients;
  }

  absl::StatusOr<ReadScriptResult> Read(const std::string& path, const Json& json) {
    const auto nodes = static_cast<std::size_t>(scope_.fewest_nodes);
    result_.script.nodes.resize(nodes);
    // Links first: what has no time of its own takes the link's.
    absl::Status status =
        EachKey(path, json, [&](const std::string& key, const std::string& at, const Json& value) {
          return ReadKey(key, at, value);
        });
    if (status.ok() && json.Find("deviations") != nullptr) {
      status = EachItem(
          Under(path, "deviations"), *json.Find("deviations"),
          [&](const std::string& at, const Json& item) { return ReadDeviation(at, item); });
    }
    if (!status.ok()) return status;
    if (json.Find("bounds") == nullptr)
      return Complaint(Under(path, "bounds"), "is missing: the liveness bounds are required");
    SortDeviations();
    return std::move(result_);
  }

 private:
  Script& script() { return result_.script; }

  absl::Status ReadKey(const std::string& key, const std::string& at, const Json& value) {
    if (key == "seed") return ReadHex(at, value, result_.engine_seed);
    if (key == "latency") return ReadSpan(at, value, script().latency_ns);
    if (key == "bounds") return ReadBounds(at, value);
    if (key == "deviations") return absl::OkStatus();  // behind the links
    if (key == "heal") return ReadHeal(at, value);
    if (key == "programs") return ReadPrograms(at, value, script().programs);
    if (key == "nodes") {
      return EachItem(at, value, [&](const std::string& place, const Json& item) {
        return ReadNodeLine(place, item);
      });
    }
    if (key == "links") {
      return EachItem(at, value, [&](const std::string& place, const Json& item) {
        return ReadLinkLine(place, item);
      });
    }
    if (key == "operations") {
      return EachItem(at, value, [&](const std::string& place, const Json& item) {
        return ReadOperation(place, item);
      });
    }
    return UnknownKey(at);
  }

  absl::Status ReadNode(const std::string& path, const Json& json, NodeId& out) const {
    std::int64_t number = 0;
    const absl::Status status = ReadCount(path, json, 0, kAnyNumber, number);
    if (!status.ok()) return status;
    if (number < 1 || number > scope_.fewest_nodes)
      return Complaint(path, Cat("node ", number, " of ", scope_.fewest_nodes));
    out = NodeId(static_cast<std::uint32_t>(number));
    return absl::OkStatus();
  }

  absl::Status ReadBounds(const std::string& path, const Json& json) {
    ScriptedBounds& bounds = script().bounds;
    const std::map<std::string_view, std::int64_t*> places = {
        {"latency", &bounds.latency_ns}, {"disk", &bounds.disk_ns},
        {"leader", &bounds.leader_ns},   {"operation", &bounds.operation_ns},
        {"round", &bounds.round_ns},     {"calm", &bounds.calm_ns}};
    return EachKey(
        path, json, [&](const std::string& key, const std::string& at, const Json& value) {
          const auto place = places.find(key);
          return place == places.end() ? UnknownKey(at) : ReadSpan(at, value, *place->second);
        });
  }

  absl::Status ReadNodeLine(const std::string& path, const Json& json) {
    NodeId id;
    const Json* const number = json.Find("node");
    if (number == nullptr) return Complaint(Under(path, "node"), "is missing");
    const absl::Status status = ReadNode(Under(path, "node"), *number, id);
    if (!status.ok()) return status;
    ScriptedNode& node = script().nodes[id.value() - 1];
    const std::map<std::string_view, std::int64_t*> spans = {
        {"gather", &node.gather_ns}, {"sync", &node.sync_ns},   {"read", &node.read_ns},
        {"work", &node.work_ns},     {"flush", &node.flush_ns}, {"restart", &node.restart_ns}};
    return EachKey(
        path, json, [&](const std::string& key, const std::string& at, const Json& value) {
          if (key == "node") return absl::OkStatus();
          if (key == "wall_offset")
            return ReadUnit(Unit::kDuration, at, value, -kLongest, kLongest, node.wall_offset_ns);
          if (key == "drift")
            return ReadUnit(Unit::kDrift, at, value, -100'000, 100'000, node.drift_ppm);
          if (key == "mono_drift")
            return ReadUnit(Unit::kDrift, at, value, -100'000, 100'000, node.mono_drift_ppm);
          const auto span = spans.find(key);
          return span == spans.end() ? UnknownKey(at) : ReadSpan(at, value, *span->second);
        });
  }

  absl::Status ReadLinkLine(const std::string& path, const Json& json) {
    ScriptedLink link;
    link.latency_ns = -1;
    absl::Status status =
        EachKey(path, json, [&](const std::string& key, const std::string& at, const Json& value) {
          if (key == "latency") return ReadSpan(at, value, link.latency_ns);
          return key == "link" ? ReadLink(at, value, link.link) : UnknownKey(at);
        });
    if (!status.ok()) return status;
    if (link.link == LinkName{}) return Complaint(Under(path, "link"), "is missing");
    if (link.latency_ns < 0) return Complaint(Under(path, "latency"), "is missing");
    if (!latency_.emplace(link.link, link.latency_ns).second)
      return Complaint(Under(path, "link"), "is given twice");
    script().links.push_back(link);
    return absl::OkStatus();
  }

  absl::Status ReadLink(const std::string& path, const Json& json, LinkName& out) const {
    const absl::StatusOr<LinkName> link = ReadLinkName(path, json, scope_);
    if (link.ok()) out = *link;
    return link.status();
  }

  // ---- deviations --------------------------------------------------------------------------------------

  absl::Status ReadDeviation(const std::string& path, const Json& json) {
    if (json.Find("nth") == nullptr) return Complaint(Under(path, "nth"), "is missing");
    if (json.Find("link") != nullptr) return ReadFrame(path, json);
    if (json.Find("node") != nullptr) return ReadNodeDeviation(path, json);
    return Complaint(path, "needs either \"link\" or \"node\"");
  }

  absl::Status ReadFrame(const std::string& path, const Json& json) {
    FrameDeviation frame;
    absl::Status status = ReadLink(Under(path, "link"), *json.Find("link"), frame.link);
    if (!status.ok()) return status;
    const auto known = latency_.find(frame.link);
    const std::int64_t usual = known == latency_.end() ? script().latency_ns : known->second;
    frame.fate.first.travel_ns = usual;
    status =
        EachKey(path, json, [&](const std::string& key, const std::string& at, const Json& value) {
          if (key == "link") return absl::OkStatus();
          if (key == "nth") return ReadCount(at, value, 0, kAnyNumber, frame.nth);
          if (key == "drop") return ReadFlag(at, value, frame.fate.dropped);
          if (key != "dup") return ReadArrival(key, at, value, frame.fate.first);
          FrameArrival& second = frame.fate.second.emplace();
          second.travel_ns = usual;
          return EachKey(at, value,
                         [&](const std::string& inner, const std::string& place, const Json& what) {
                           return ReadArrival(inner, place, what, second);
                         });
        });
    if (frame.fate.dropped) frame.fate.first = {};
    script().frames.push_back(frame);
    return status;
  }

  static absl::Status ReadArrival(const std::string& key, const std::string& at, const Json& value,
                                  FrameArrival& out) {
    if (key == "delay") return ReadSpan(at, value, out.travel_ns);
    if (key == "overtaken") return ReadSpan(at, value, out.overtaken_ns.emplace());
    if (key == "spoil") return ReadHex(at, value, out.spoil.emplace());
    return UnknownKey(at);
  }

  absl::Status ReadKept(const std::string& path, const Json& json, Kept& out) {
    out = {kKeepAll, kKeepAll};
    return EachKey(path, json,
                   [&](const std::string& key, const std::string& at, const Json& value) {
                     const auto most = static_cast<std::int64_t>(kKeepAll);
                     if (key == "log") return ReadCount(at, value, 0, most, out.log);
                     return key == "map" ? ReadCount(at, value, 0, most, out.map) : UnknownKey(at);
                   });
  }

  absl::Status ReadNodeDeviation(const std::string& path, const Json& json) {
    NodeDeviation line;
    bool named = false;
    absl::Status status =
        EachKey(path, json, [&](const std::string& key, const std::string& at, const Json& value) {
          if (key == "node") return ReadNode(at, value, line.node);
          if (key == "nth") return ReadCount(at, value, 0, kAnyNumber, line.nth);
          if (named) return Complaint(at, "is a second deviation in one entry");
          named = true;
          return ReadSite(key, at, value, line);
        });
    if (!status.ok()) return status;
    if (!named) return Complaint(path, "names no deviation");
    script().node_deviations.push_back(line);
    return absl::OkStatus();
  }

  absl::Status ReadSite(const std::string& key, const std::string& at, const Json& value,
                        NodeDeviation& line) {
    for (std::size_t i = 0; i < kNodeSites; ++i) {
      line.site = static_cast<NodeSite>(i);
      if (key == NameOf(line.site)) break;
      if (i + 1 == kNodeSites) return UnknownKey(at);
    }
    switch (line.site) {
      case NodeSite::kSync:
      case NodeSite::kRead:
      case NodeSite::kWork:
      case NodeSite::kFlush:
      case NodeSite::kRestart:
        return ReadSpan(at, value, line.value);
      case NodeSite::kCorrupt: {
        std::uint64_t bits = 0;
        const absl::Status status = ReadHex(at, value, bits);
        line.value = static_cast<std::int64_t>(bits);
        return status;
      }
      case NodeSite::kRecoveryCrash:
      case NodeSite::kCrash:
        return ReadKept(at, value, line.kept);
      case NodeSite::kSyncError:
      case NodeSite::kWriteError:
      case NodeSite::kMapError:
      case NodeSite::kLyingSync:
      case NodeSite::kSelfFlush: {
        bool yes = false;
        const absl::Status status = ReadFlag(at, value, yes);
        if (status.ok() && !yes) return Complaint(at, "must be true");
        return status;
      }
    }
    UNREACHABLE("no such site");
  }

  void SortDeviations() {
    std::stable_sort(script().frames.begin(), script().frames.end(),
                     [](const FrameDeviation& a, const FrameDeviation& b) {
                       return std::pair(a.link, a.nth) < std::pair(b.link, b.nth);
                     });
    std::stable_sort(script().node_deviations.begin(), script().node_deviations.end(),
                     [](const NodeDeviation& a, const NodeDeviation& b) {
                       return std::tuple(a.node, a.site, a.nth) < std::tuple(b.node, b.site, b.nth);
                     });
  }

  // ---- operations --------------------------------------------------------------------------------------

  absl::Status ReadOperation(const std::string& path, const Json& json) {
    ScriptedOperation operation;
    const Json* const word = json.Find("do");
    if (word == nullptr || word->kind != JsonKind::kText)
      return Complaint(Under(path, "do"), "must name an operation");
    absl::Status status = ReadWhat(path, word->text, json, operation);
    if (!status.ok()) return status;
    status =
        EachKey(path, json, [&](const std::string& key, const std::string& at, const Json& value) {
          if (key == "at") return ReadSpan(at, value, operation.at_ns);
          if (key == "serving") return ReadFlag(at, value, operation.serving);
          if (key == "client") return ReadCount(at, value, 0, kMostClients - 1, operation.client);
          if (key == "node") return ReadNode(at, value, operation.node);
          if (key == "namespace") return ReadNamespace(at, value, operation.name_space);
          if (key == "session") return ReadFlag(at, value, operation.in_session);
          if (key == "retry") return ReadFlag(at, value, operation.may_retry);
          if (key == "retries") return ReadRetries(at, value, operation.retries);
          if (key == "gives_up_at") {
            return EachItem(at, value, [&](const std::string& place, const Json& item) {
              return ReadCount(place, item, 1, 1'000'000, operation.gives_up_at.emplace_back());
            });
          }
          return allowed_.contains(key) ? absl::OkStatus() : UnknownKey(at);
        });
    if (!status.ok()) return status;
    if (operation.node == NodeId()) return Complaint(Under(path, "node"), "is missing");
    script().operations.push_back(std::move(operation));
    return absl::OkStatus();
  }

  absl::Status ReadNamespace(const std::string& path, const Json& json, std::size_t& out) const {
    const auto& known = scope_.namespaces;
    const auto at = std::find(known.begin(), known.end(), json.text);
    if (json.kind != JsonKind::kText || at == known.end())
      return Complaint(path, Cat("no namespace \"", json.text, "\" in this scenario"));
    out = static_cast<std::size_t>(at - known.begin());
    return absl::OkStatus();
  }

  absl::Status ReadRetries(const std::string& path, const Json& json,
                           std::vector<ScriptedRetry>& out) {
    return EachItem(path, json, [&](const std::string& at, const Json& item) {
      ScriptedRetry& retry = out.emplace_back();
      const absl::Status status = EachKey(
          at, item, [&](const std::string& key, const std::string& place, const Json& value) {
            if (key == "after") return ReadSpan(place, value, retry.after_ns);
            return key == "node" ? ReadNode(place, value, retry.node) : UnknownKey(place);
          });
      if (!status.ok()) return status;
      if (retry.node == NodeId()) return Complaint(Under(at, "node"), "is missing");
      if (retry.after_ns < kLeastWait) return Complaint(Under(at, "after"), "must be at least 1ms");
      return absl::OkStatus();
    });
  }

  // A required text, and its key is one that may stand there.
  absl::Status Take(const std::string& path, const Json& json, const char* key, std::string& out) {
    allowed_.insert(key);
    const Json* const found = json.Find(key);
    if (found == nullptr) return Complaint(Under(path, key), "is missing");
    return ReadText(Under(path, key), *found, out);
  }
  // A text or null, which stands for "absent".
  absl::Status TakeOptional(const std::string& path, const Json& json, const char* key,
                            std::optional<std::string>& out) {
    allowed_.insert(key);
    const Json* const found = json.Find(key);
    if (found == nullptr)
      return Complaint(Under(path, key), "is missing; use null for an absent value");
    if (found->kind == JsonKind::kNull) return absl::OkStatus();
    return ReadText(Under(path, key), *found, out.emplace());
  }
  // 0 unless it is there: the row stays.
  absl::Status TakeExpiry(const std::string& path, const Json& json, std::uint64_t& out) {
    constexpr std::int64_t kAnyDate = std::numeric_limits<std::int64_t>::max();
    allowed_.insert("until_ms");
    const Json* const found = json.Find("until_ms");
    if (found == nullptr) return absl::OkStatus();
    return ReadCount(Under(path, "until_ms"), *found, 1, kAnyDate, out);
  }
  // [era, ord, origin].
  absl::Status TakeVersion(const std::string& path, const Json& json, Version& out) {
    if (json.kind != JsonKind::kArray || json.items.size() != 3)
      return Complaint(path, "must be [era, ord, origin]");
    absl::Status status = ReadCount(Under(path, 0), json.items[0], 0, kAnyNumber, out.era);
    if (status.ok()) {  // a log index, or a stamp
      constexpr std::int64_t kAnyOrd = std::numeric_limits<std::int64_t>::max();
      status = ReadCount(Under(path, 1), json.items[1], 0, kAnyOrd, out.ord);
    }
    if (status.ok()) status = ReadCount(Under(path, 2), json.items[2], 0, 65'535, out.origin);
    return status;
  }

  absl::Status ReadWhat(const std::string& path, const std::string& word, const Json& json,
                        ScriptedOperation& out) {
    allowed_ = {"do"};
    for (std::size_t i = 0; i < kFormNames.size(); ++i) {
      if (word == kFormNames[i])
        return ReadKeyTxn(path, json, static_cast<KeyTxn::Form>(i), out.what.emplace<KeyTxn>());
    }
    if (word == "get") {
      auto& read = out.what.emplace<sim::Read>();
      const absl::Status status = Take(path, json, "key", read.key);
      return status.ok() ? ReadStale(path, json, read.stale) : status;
    }
    if (word == "range") return ReadRange(path, json, out);
    if (word == "read_transactions") {
      auto& read = out.what.emplace<sim::Read>(sim::Read{sim::Read::Form::kEncoded});
      const absl::Status status = ReadTransactions(path, json, read.encoded);
      return status.ok() ? ReadStale(path, json, read.stale) : status;
    }
    for (auto kind = ConnectionRequest::Kind::kExecute;
         kind <= ConnectionRequest::Kind::kProcedureWatched;
         kind = static_cast<ConnectionRequest::Kind>(static_cast<int>(kind) + 1)) {
      if (word != NameOf(kind)) continue;
      allowed_.insert({"txn", "mode", "stale", "at_least", "level", "count", "span", "stepwise"});
      return ReadRequest(path, json, out.what.emplace<ConnectionRequest>(ConnectionRequest{kind}));
    }
    for (const auto kind : {ScriptedWatch::Kind::kAdd, ScriptedWatch::Kind::kCancel,
                            ScriptedWatch::Kind::kProgress}) {
      if (word != NameOf(kind)) continue;
      allowed_.insert("watch");
      ScriptedWatch& watch = out.what.emplace<ScriptedWatch>(ScriptedWatch{kind});
      const Json* const fields = json.Find("watch");
      return fields == nullptr ? absl::OkStatus() : ReadWatch(Under(path, "watch"), *fields, watch);
    }
    if (word == "close") {
      out.what = ScriptedClose{};
      return absl::OkStatus();
    }
    if (word == "read_slowly") {
      allowed_.insert({"for", "every"});
      ScriptedSlowReading& slow = out.what.emplace<ScriptedSlowReading>();
      return EachKey(
          path, json, [&](const std::string& key, const std::string& at, const Json& value) {
            if (key == "for") return ReadSpan(at, value, slow.for_ns);
            return key == "every" ? ReadSpan(at, value, slow.every_ns) : absl::OkStatus();
          });
    }
    if (word == "open_session") {
      out.what = SessionOpening{};
      return absl::OkStatus();
    }
    if (word == "create_namespace") {
      out.what = ScriptedCreation{};
      return absl::OkStatus();
    }
    if (word == "drop_namespace") {
      out.what = ScriptedDrop{};
      return absl::OkStatus();
    }
    if (word == "switch_mode") {
      out.what = ScriptedSwitch{};
      return absl::OkStatus();
    }
    if (word == "set_quota") {
      ScriptedQuota set;
      absl::Status status = ReadAmount(path, json, "rows", set.quota.rows);
      if (status.ok()) status = ReadAmount(path, json, "bytes", set.quota.bytes);
      out.what = set;
      return status;
    }
    if (word == "replace_member") {
      ScriptedMembers members;
      absl::Status status;
      for (const auto& [name, place] :
           {std::pair("add", &members.change.add), std::pair("remove", &members.change.remove)}) {
        allowed_.insert(name);
        if (status.ok() && json.Find(name) != nullptr)
          status = ReadNode(Under(path, name), *json.Find(name), *place);
      }
      allowed_.insert("lost");
      if (status.ok() && json.Find("lost") != nullptr)
        status = ReadFlag(Under(path, "lost"), *json.Find("lost"), members.change.lost);
      out.what = members;
      return status;
    }
    if (word == "transfer") {
      ScriptedTransfer transfer;
      allowed_.insert("to");
      absl::Status status;
      if (json.Find("to") != nullptr)
        status = ReadNode(Under(path, "to"), *json.Find("to"), transfer.target);
      out.what = transfer;
      return status;
    }
    return Complaint(
        Under(path, "do"),
        "must be one of put, put_if_absent, delete, cas, cas_version, increment, set_expiry, "
        "batch, get, range, open_session, create_namespace, drop_namespace, "
        "switch_mode, set_quota, replace_member, transfer, transactions, read_transactions, "
        "execute, execute_watched, watch, unwatch, wait, read, write, close, read_slowly");
  }

  absl::Status ReadTransactions(const std::string& path, const Json& json, std::string& out) {
    std::string hex;
    const absl::Status status = Take(path, json, "batch", hex);
    if (!status.ok()) return status;
    out = DecodeHex(hex).value_or("");
    TxnBatch batch;
    if (absl::BytesToHexString(out) != hex || !DecodeTxnBatch(out, batch))
      return Complaint(Under(path, "batch"),
                       "must be an encoded batch of transactions, in hexadecimal");
    return absl::OkStatus();
  }

  // 0 if it is left out.
  absl::Status ReadAmount(const std::string& path, const Json& json, const char* name,
                          std::uint64_t& out) {
    allowed_.insert(name);
    const Json* const found = json.Find(name);
    std::int64_t amount = 0;
    absl::Status status;
    if (found != nullptr) status = ReadCount(Under(path, name), *found, 0, kAnyNumber, amount);
    out = static_cast<std::uint64_t>(amount);
    return status;
  }

  absl::Status ReadStale(const std::string& path, const Json& json, bool& out) {
    allowed_.insert("stale");
    const Json* const stale = json.Find("stale");
    return stale == nullptr ? absl::OkStatus() : ReadFlag(Under(path, "stale"), *stale, out);
  }

  absl::Status ReadRange(const std::string& path, const Json& json, ScriptedOperation& out) {
    auto& range = out.what.emplace<sim::Read>(sim::Read{sim::Read::Form::kRange});
    absl::Status status = Take(path, json, "from", range.key);
    if (status.ok()) status = Take(path, json, "to", range.to);
    allowed_.insert("limit");
    if (const Json* const limit = json.Find("limit"); status.ok() && limit != nullptr)
      status = ReadCount(Under(path, "limit"), *limit, 0, kAnyNumber, range.limit);
    return status.ok() ? ReadStale(path, json, range.stale) : status;
  }

  absl::Status ReadKeyTxn(const std::string& path, const Json& json, KeyTxn::Form form,
                          KeyTxn& txn) {
    using Form = KeyTxn::Form;
    txn.form = form;
    if (form == Form::kBatch) return ReadBatch(path, json, txn);
    if (form == Form::kEncoded) return ReadTransactions(path, json, txn.encoded);
    std::string key;
    absl::Status status = Take(path, json, "key", key);
    txn = KeyTxn::OnKey(form, {key});
    KeyWrite& write = txn.writes.front();
    if (status.ok() && form == Form::kCas)
      status = TakeOptional(path, json, "expected", txn.compares.front().value);
    if (status.ok() && txn.is_put()) status = Take(path, json, "value", write.value.emplace());
    if (status.ok() && (txn.is_put() || form == Form::kSetExpiry))
      status = TakeExpiry(path, json, write.expiry_ms);
    if (const Json* const by = json.Find("by");
        status.ok() && form == Form::kIncrement && by != nullptr) {
      allowed_.insert("by");
      return ReadUnit(Unit::kCount, Under(path, "by"), *by, -kAnyNumber, kAnyNumber, txn.by);
    }
    if (!status.ok() || form != Form::kCasVersion) return status;
    allowed_.insert("expected");
    const Json* const expected = json.Find("expected");
    if (expected == nullptr)
      return Complaint(Under(path, "expected"), "is missing: [era, ord, origin]");
    return TakeVersion(Under(path, "expected"), *expected, txn.compares.front().version.emplace());
  }

  absl::Status ReadBatch(const std::string& path, const Json& json, KeyTxn& batch) {
    absl::Status status;
    if (const Json* const conditions = json.Find("if")) {
      status =
          EachItem(Under(path, "if"), *conditions, [&](const std::string& at, const Json& item) {
            KeyCompare& compare = batch.compares.emplace_back();
            return EachKey(
                at, item, [&](const std::string& key, const std::string& place, const Json& value) {
                  if (key == "key") return ReadText(place, value, compare.key);
                  compare = {compare.key};  // if it has a value and a version, the later one counts
                  if (key == "value") return ReadText(place, value, compare.value.emplace());
                  if (key == "version") return TakeVersion(place, value, compare.version.emplace());
                  return UnknownKey(place);
                });
          });
    }
    const Json* const writes = json.Find("writes");
    if (status.ok() && writes == nullptr) return Complaint(Under(path, "writes"), "is missing");
    if (status.ok()) {
      status =
          EachItem(Under(path, "writes"), *writes, [&](const std::string& at, const Json& item) {
            KeyWrite& write = batch.writes.emplace_back();
            absl::Status read = Take(at, item, "key", write.key);
            if (read.ok()) read = TakeOptional(at, item, "value", write.value);
            if (read.ok()) read = TakeExpiry(at, item, write.expiry_ms);
            return read;
          });
    }
    allowed_ = {"do", "if", "writes"};
    return status;
  }

  // ---- the end -----------------------------------------------------------------------------------------

  absl::Status ReadHeal(const std::string& path, const Json& json) {
    return EachKey(
        path, json, [&](const std::string& key, const std::string& at, const Json& value) {
          if (key == "cores") {
            return EachItem(at, value, [&](const std::string& place, const Json& item) {
              std::vector<NodeId>& core = script().cores.emplace_back();
              return EachItem(place, item, [&](const std::string& inner, const Json& node) {
                NodeId id;
                const absl::Status status = ReadNode(inner, node, id);
                if (!status.ok()) return status;
                if (std::find(core.begin(), core.end(), id) != core.end())
                  return Complaint(inner, "is given twice");
                core.push_back(id);
                return absl::OkStatus();
              });
            });
          }
          if (key != "outside") return UnknownKey(at);
          return EachItem(at, value, [&](const std::string& place, const Json& item) {
            return ReadOutsider(place, item, script().outside.emplace_back());
          });
        });
  }

  absl::Status ReadOutsider(const std::string& path, const Json& json, ScriptedOutsider& out) {
    const absl::Status status =
        EachKey(path, json, [&](const std::string& key, const std::string& at, const Json& value) {
          if (key == "node") return ReadNode(at, value, out.node);
          if (key == "dead") return ReadFlag(at, value, out.dead);
          if (key != "cut") return UnknownKey(at);
          return EachItem(at, value, [&](const std::string& place, const Json& item) {
            return ReadLink(place, item, out.cut.emplace_back());
          });
        });
    if (status.ok() && out.node == NodeId()) return Complaint(Under(path, "node"), "is missing");
    return status;
  }

  ScheduleScope scope_;
  ReadScriptResult result_;
  std::map<LinkName, std::int64_t> latency_;
  std::set<std::string> allowed_;  // keys of the operation that is being read
};

}  // namespace

absl::StatusOr<ReadScriptResult> ReadScript(std::string_view path, const Json& json,
                                            const ScheduleScope& scope) {
  return ScriptReader(scope).Read(std::string(path), json);
}

// The lists' entries stand open: `ReadScript` says what is wrong with one.
std::string ScriptSchema() {
  const std::string list = R"({"type":"array","items":{"type":"object"}})";
  return Cat(
      R"({"type":"object","additionalProperties":false,"properties":{)",
      R"("seed":{"type":"string","pattern":"^[0-9a-f]{16}$"},"bounds":{"type":"object"},)",
      R"("latency":{"type":"string"},"heal":{"type":"object"},"programs":{"type":"object"},"nodes":)",
      list, R"(,"links":)", list, R"(,"deviations":)", list, R"(,"operations":)", list, "}}");
}

}  // namespace quorate::sim
