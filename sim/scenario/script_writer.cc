// Writes a resolved scenario: what has its usual value is left out.
#include <algorithm>
#include <map>

#include "absl/strings/escaping.h"
#include "engine/base/match.h"
#include "sim/scenario/fields.h"
#include "sim/scenario/program_text.h"
#include "sim/scenario/script_text.h"
#include "sim/scenario/text.h"
#include "sim/scenario/txn_text.h"
#include "sim/scenario/units.h"

namespace quorate::sim {
namespace {

std::string DurationText(std::int64_t ns) { return Render(Unit::kDuration, ns); }

std::string Hex(std::uint64_t bits) {
  constexpr std::string_view kDigits = "0123456789abcdef";
  std::string text = "\"";
  for (int shift = 60; shift >= 0; shift -= 4) text += kDigits[(bits >> shift) & 15];
  return text + "\"";
}

// {"a": 1, "b": 2}, piece by piece.
class Object {
 public:
  Object& Add(std::string_view key, std::string_view json) {
    text_ += Cat(text_.empty() ? "" : ", ", "\"", key, "\": ", json);
    return *this;
  }
  Object& AddIf(bool wanted, std::string_view key, std::string_view json) {
    return wanted ? Add(key, json) : *this;
  }
  bool empty() const { return text_.empty(); }
  std::string text() const { return "{" + text_ + "}"; }

 private:
  std::string text_;
};

// One item a line.
std::string Lines(const std::vector<std::string>& items, std::string_view indent) {
  if (items.empty()) return "[]";
  std::string text = "[";
  for (std::size_t i = 0; i < items.size(); ++i)
    text += Cat(i == 0 ? "\n" : ",\n", indent, "  ", items[i]);
  return Cat(text, "\n", indent, "]");
}
std::string JoinedLine(const std::vector<std::string>& items) {
  std::string text = "[";
  for (const std::string& item : items) text += Cat(text.size() == 1 ? "" : ", ", item);
  return text + "]";
}
std::string Links(const std::vector<LinkName>& links) {
  std::vector<std::string> names;
  for (const LinkName& link : links) names.push_back(QuoteJson(NameOf(link)));
  return JoinedLine(names);
}
std::string NumberText(std::uint64_t number) { return std::to_string(number); }
std::string WriteKept(const Kept& kept) {
  Object object;
  object.AddIf(kept.log < kKeepAll, "log", NumberText(kept.log));
  object.AddIf(kept.map < kKeepAll, "map", NumberText(kept.map));
  return object.text();
}

// ---- operations ----------------------------------------------------------------------------------------

std::string WriteVersion(const Version& version) {
  return JoinedLine({NumberText(version.era), NumberText(version.ord), NumberText(version.origin)});
}
std::string WriteOptional(const std::optional<std::string>& text) {
  return text ? QuoteJson(*text) : "null";
}

// Of a row that will be over one day.
void WriteExpiry(std::uint64_t expiry_ms, Object& out) {
  out.AddIf(expiry_ms != 0, "until_ms", std::to_string(expiry_ms));
}

void WriteBatch(const KeyTxn& batch, Object& out) {
  std::vector<std::string> conditions;
  for (const auto& [key, value, version] : batch.compares) {
    Object object;
    object.Add("key", QuoteJson(key));
    if (version) object.Add("version", WriteVersion(*version));
    if (value) object.Add("value", QuoteJson(*value));
    conditions.push_back(object.text());
  }
  std::vector<std::string> writes;
  for (const KeyWrite& write : batch.writes) {
    Object object;
    object.Add("key", QuoteJson(write.key)).Add("value", WriteOptional(write.value));
    WriteExpiry(write.expiry_ms, object);
    writes.push_back(object.text());
  }
  out.AddIf(!conditions.empty(), "if", JoinedLine(conditions)).Add("writes", JoinedLine(writes));
}

void WriteTransactions(const std::string& encoded, Object& out) {
  out.Add("batch", QuoteJson(absl::BytesToHexString(encoded)));
}

void WriteRequest(const ConnectionRequest& request, Object& out) {
  out.Add("do", QuoteJson(NameOf(request.kind)));
  if (!request.txn.empty()) out.Add("txn", WriteTxn(request.txn));
  if (request.required_mode) out.Add("mode", QuoteJson(NameOf(*request.required_mode)));
  out.AddIf(request.reads_stale, "stale", "true").AddIf(request.at_least, "at_least", "true");
  out.AddIf(request.is_stepwise, "stepwise", "true");
  out.AddIf(request.level != ConnectionRequest::Level::kDefault, "level",
            QuoteJson(kLevelWords[static_cast<std::size_t>(request.level)]));
  out.AddIf(request.count != 0, "count", std::to_string(request.count));
  out.AddIf(request.span_ns != 0, "span", DurationText(request.span_ns));
}

void WriteKeyTxn(const KeyTxn& txn, Object& out) {
  using Form = KeyTxn::Form;
  out.Add("do", QuoteJson(NameOf(txn.form)));
  if (txn.form == Form::kBatch) return WriteBatch(txn, out);
  if (txn.form == Form::kEncoded) return WriteTransactions(txn.encoded, out);
  const KeyWrite& write = txn.writes.front();
  out.Add("key", QuoteJson(write.key));
  if (txn.form == Form::kCas) out.Add("expected", WriteOptional(txn.compares[0].value));
  if (txn.form == Form::kCasVersion) out.Add("expected", WriteVersion(*txn.compares[0].version));
  if (txn.form == Form::kIncrement) out.Add("by", std::to_string(txn.by));
  if (write.value) out.Add("value", QuoteJson(*write.value));
  WriteExpiry(write.expiry_ms, out);
}

std::string WriteOperation(const ScriptedOperation& operation, const RunConfig& config) {
  Object out;
  out.Add("at", DurationText(operation.at_ns)).AddIf(operation.serving, "serving", "true");
  out.Add("client", NumberText(operation.client)).Add("node", NumberText(operation.node.value()));
  if (operation.name_space != 0)
    out.Add("namespace", QuoteJson(config.namespaces[operation.name_space].name));
  std::visit(
      Match{[&](const KeyTxn& txn) { WriteKeyTxn(txn, out); },
            [&](const Read& read) {
              if (read.form == Read::Form::kGet) {
                out.Add("do", "\"get\"").Add("key", QuoteJson(read.key));
              } else if (read.form == Read::Form::kEncoded) {
                WriteTransactions(read.encoded, out.Add("do", "\"read_transactions\""));
              } else {
                out.Add("do", "\"range\"")
                    .Add("from", QuoteJson(read.key))
                    .Add("to", QuoteJson(read.to))
                    .AddIf(read.limit != 0, "limit", NumberText(read.limit));
              }
              out.AddIf(read.stale, "stale", "true");
            },
            [&](const ConnectionRequest& request) { WriteRequest(request, out); },
            [&](const ScriptedClose&) { out.Add("do", "\"close\""); },
            [&](const ScriptedSlowReading& slow) {
              out.Add("do", "\"read_slowly\"").Add("for", DurationText(slow.for_ns));
              out.AddIf(slow.every_ns != 0, "every", DurationText(slow.every_ns));
            },
            [&](const ScriptedWatch& watch) {
              out.Add("do", QuoteJson(NameOf(watch.kind))).Add("watch", WriteWatch(watch));
            },
            [&](const SessionOpening&) { out.Add("do", "\"open_session\""); },
            [&](const ScriptedTransfer& transfer) {
              out.Add("do", "\"transfer\"");
              out.AddIf(transfer.target != NodeId(), "to", NumberText(transfer.target.value()));
            },
            [&](const ScriptedCreation&) { out.Add("do", "\"create_namespace\""); },
            [&](const ScriptedDrop&) { out.Add("do", "\"drop_namespace\""); },
            [&](const ScriptedSwitch&) { out.Add("do", "\"switch_mode\""); },
            [&](const ScriptedQuota& set) {
              out.Add("do", "\"set_quota\"");
              out.AddIf(set.quota.rows != 0, "rows", NumberText(set.quota.rows));
              out.AddIf(set.quota.bytes != 0, "bytes", NumberText(set.quota.bytes));
            },
            [&](const ScriptedMembers& members) {
              const ChangeMembers& change = members.change;
              out.Add("do", "\"replace_member\"");
              out.AddIf(change.remove != NodeId(), "remove", NumberText(change.remove.value()));
              out.AddIf(change.add != NodeId(), "add", NumberText(change.add.value()));
              out.AddIf(change.lost, "lost", "true");
            }},
      operation.what);
  out.AddIf(operation.in_session, "session", "true").AddIf(operation.may_retry, "retry", "true");
  std::vector<std::string> retries;
  for (const ScriptedRetry& retry : operation.retries) {
    retries.push_back(Object()
                          .Add("after", DurationText(retry.after_ns))
                          .Add("node", NumberText(retry.node.value()))
                          .text());
  }
  out.AddIf(!retries.empty(), "retries", JoinedLine(retries));
  std::vector<std::string> gives_up;
  for (const std::uint32_t at : operation.gives_up_at) gives_up.push_back(NumberText(at));
  return out.AddIf(!gives_up.empty(), "gives_up_at", JoinedLine(gives_up)).text();
}

// ---- the script ----------------------------------------------------------------------------------------

std::string WriteNode(std::size_t number, const ScriptedNode& node) {
  const ScriptedNode usual;
  Object out;
  const auto span = [&](const char* key, std::int64_t ScriptedNode::*member) {
    out.AddIf(node.*member != usual.*member, key, DurationText(node.*member));
  };
  span("wall_offset", &ScriptedNode::wall_offset_ns);
  out.AddIf(node.drift_ppm != 0, "drift", Render(Unit::kDrift, node.drift_ppm));
  out.AddIf(node.mono_drift_ppm != 0, "mono_drift", Render(Unit::kDrift, node.mono_drift_ppm));
  span("gather", &ScriptedNode::gather_ns);
  span("sync", &ScriptedNode::sync_ns);
  span("read", &ScriptedNode::read_ns);
  span("work", &ScriptedNode::work_ns);
  span("flush", &ScriptedNode::flush_ns);
  span("restart", &ScriptedNode::restart_ns);
  if (out.empty()) return "";
  return Cat("{\"node\": ", number, ", ", out.text().substr(1));
}

void WriteArrival(const FrameArrival& arrival, std::int64_t usual, Object& out) {
  out.AddIf(arrival.travel_ns != usual, "delay", DurationText(arrival.travel_ns));
  if (arrival.overtaken_ns) out.Add("overtaken", DurationText(*arrival.overtaken_ns));
  if (arrival.spoil) out.Add("spoil", Hex(*arrival.spoil));
}

std::string WriteFrame(const FrameDeviation& frame, std::int64_t usual) {
  Object out;
  out.Add("link", QuoteJson(NameOf(frame.link))).Add("nth", NumberText(frame.nth));
  if (frame.fate.dropped) return out.Add("drop", "true").text();
  WriteArrival(frame.fate.first, usual, out);
  if (frame.fate.second) {
    Object second;
    WriteArrival(*frame.fate.second, usual, second);
    out.Add("dup", second.text());
  }
  return out.text();
}

std::string WriteNodeDeviation(const NodeDeviation& line) {
  Object out;
  out.Add("node", NumberText(line.node.value())).Add("nth", NumberText(line.nth));
  const char* const key = NameOf(line.site);
  switch (line.site) {
    case NodeSite::kSync:
    case NodeSite::kRead:
    case NodeSite::kWork:
    case NodeSite::kFlush:
    case NodeSite::kRestart:
      return out.Add(key, DurationText(line.value)).text();
    case NodeSite::kCorrupt:
      return out.Add(key, Hex(static_cast<std::uint64_t>(line.value))).text();
    case NodeSite::kRecoveryCrash:
    case NodeSite::kCrash:
      return out.Add(key, WriteKept(line.kept)).text();
    case NodeSite::kSyncError:
    case NodeSite::kWriteError:
    case NodeSite::kMapError:
    case NodeSite::kLyingSync:
    case NodeSite::kSelfFlush:
      return out.Add(key, "true").text();
  }
  UNREACHABLE("no such site");
}

std::vector<std::string> WriteDeviations(const Script& script) {
  std::map<LinkName, std::int64_t> usual;
  for (const ScriptedLink& link : script.links) usual[link.link] = link.latency_ns;
  std::vector<std::string> lines;
  for (const FrameDeviation& frame : script.frames) {
    const auto known = usual.find(frame.link);
    lines.push_back(WriteFrame(frame, known == usual.end() ? script.latency_ns : known->second));
  }
  for (const NodeDeviation& line : script.node_deviations)
    lines.push_back(WriteNodeDeviation(line));
  return lines;
}

std::string WriteHeal(const Script& script) {
  std::vector<std::string> cores;
  for (const std::vector<NodeId>& core : script.cores) {
    std::vector<std::string> nodes;
    for (const NodeId node : core) nodes.push_back(NumberText(node.value()));
    cores.push_back(JoinedLine(nodes));
  }
  std::vector<std::string> outside;
  for (const ScriptedOutsider& outsider : script.outside) {
    Object out;
    out.Add("node", NumberText(outsider.node.value())).AddIf(outsider.dead, "dead", "true");
    outside.push_back(out.AddIf(!outsider.cut.empty(), "cut", Links(outsider.cut)).text());
  }
  Object out;
  out.AddIf(!cores.empty(), "cores", JoinedLine(cores));
  return out.AddIf(!outside.empty(), "outside", JoinedLine(outside)).text();
}

std::string WriteBounds(const ScriptedBounds& bounds) {
  Object out;
  out.Add("latency", DurationText(bounds.latency_ns)).Add("disk", DurationText(bounds.disk_ns));
  out.Add("leader", DurationText(bounds.leader_ns))
      .Add("operation", DurationText(bounds.operation_ns));
  return out.Add("round", DurationText(bounds.round_ns))
      .Add("calm", DurationText(bounds.calm_ns))
      .text();
}

std::string WriteScript(const RunConfig& config) {
  const Script& script = *config.script;
  std::string text = "{\n";
  const auto add = [&text](std::string_view key, const std::string& json, bool last = false) {
    text += Cat("    \"", key, "\": ", json, last ? "\n" : ",\n");
  };
  add("seed", Hex(config.cluster.options.seed));
  add("bounds", WriteBounds(script.bounds));
  std::vector<std::string> lines;
  for (std::size_t i = 0; i < script.nodes.size(); ++i) {
    const std::string node = WriteNode(i + 1, script.nodes[i]);
    if (!node.empty()) lines.push_back(node);
  }
  if (!lines.empty()) add("nodes", Lines(lines, "    "));
  add("latency", DurationText(script.latency_ns));
  lines.clear();
  for (const ScriptedLink& link : script.links) {
    lines.push_back(Object()
                        .Add("link", QuoteJson(NameOf(link.link)))
                        .Add("latency", DurationText(link.latency_ns))
                        .text());
  }
  if (!lines.empty()) add("links", Lines(lines, "    "));
  const std::vector<std::string> deviations = WriteDeviations(script);
  if (!deviations.empty()) add("deviations", Lines(deviations, "    "));
  lines.clear();
  for (const ScriptedOperation& operation : script.operations)
    lines.push_back(WriteOperation(operation, config));
  add("operations", Lines(lines, "    "));
  if (script.programs.clients > 0) add("programs", WritePrograms(script.programs));
  add("heal", WriteHeal(script), /*last=*/true);
  return text + "  }";
}

// The settings of one group that are not the usual ones; `group` ends with a dot.
std::string WriteSettings(const RunConfig& config, std::string_view group) {
  Object out;
  for (const Field& field : Fields()) {
    const PerRun* const target = std::get_if<PerRun>(&field.target);
    if (target == nullptr || !target->get || !field.path.starts_with(group)) continue;
    const std::string key = field.path.substr(group.size());
    if (key.find('.') != std::string::npos) continue;
    const std::int64_t value = target->get(config);
    std::string text = field.unit == Unit::kWord ? "" : Render(field.unit, value);
    for (const auto& [word, number] : field.words) {
      if (number == value) text = QuoteJson(word);
    }
    const bool always = key == "nodes" || key == "horizon" || key == "clients";
    out.AddIf(always || text != field.fallback, key, text);
  }
  return out.text();
}

std::string WriteOptions(const RunConfig& config) {
  const Options& options = config.cluster.options;
  std::string timeout = JoinedLine({DurationText(options.election_timeout_min.ns),
                                    DurationText(options.election_timeout_max.ns)});
  const std::string rest = WriteSettings(config, "cluster.options.");
  return Cat("{\"election_timeout\": ", timeout, rest == "{}" ? "" : ", ", rest.substr(1));
}

}  // namespace

std::string WriteResolved(std::string_view name, std::string_view about, const RunConfig& config) {
  std::string text = Cat("{\n  \"format\": 1,\n  \"resolved\": ", kResolvedVersion, ",\n");
  text += Cat("  \"name\": ", QuoteJson(name), ",\n  \"about\": ", QuoteJson(about), ",\n");
  text += Cat("  \"time\": ", WriteSettings(config, "time."), ",\n");
  std::vector<std::string> namespaces;
  for (std::size_t i = 1; i < config.namespaces.size(); ++i)
    namespaces.push_back(
        Object()
            .Add("name", QuoteJson(config.namespaces[i].name))
            .AddIf(config.namespaces[i].mode == Mode::kEventual, "mode", "\"eventual\"")
            .text());
  const std::string cluster = WriteSettings(config, "cluster.");
  text += Cat("  \"cluster\": ", cluster.substr(0, cluster.size() - 1),
              ", \"options\": ", WriteOptions(config));
  if (const std::string service = WriteSettings(config, "cluster.service."); service != "{}")
    text += Cat(", \"service\": ", service);
  if (!namespaces.empty()) text += Cat(", \"namespaces\": ", JoinedLine(namespaces));
  text += "},\n";
  if (const std::string network = WriteSettings(config, "network."); network != "{}")
    text += Cat("  \"network\": ", network, ",\n");
  if (const std::string disk = WriteSettings(config, "disk."); disk != "{}")
    text += Cat("  \"disk\": ", disk, ",\n");
  if (const std::string budget = WriteSettings(config, "budget."); budget != "{}")
    text += Cat("  \"budget\": ", budget, ",\n");
  text += Cat("  \"workload\": ", WriteSettings(config, "workload."), ",\n");
  if (config.has_programs())
    text += Cat("  \"programs\": ", WriteSettings(config, "programs."), ",\n");
  std::string checks = WriteSettings(config, "checks.");
  if (config.checks.linearizable != std::vector<std::string>{"*"}) {
    std::vector<std::string> names;
    for (const std::string& each : config.checks.linearizable) names.push_back(QuoteJson(each));
    checks =
        Cat("{\"linearizable\": ", JoinedLine(names), checks == "{}" ? "" : ", ", checks.substr(1));
  }
  text += Cat("  \"checks\": ", checks, ",\n");
  std::vector<std::string> entries;
  for (const ScheduleEntry& entry : config.schedule) entries.push_back(WriteEntry(entry));
  text += Cat("  \"schedule\": ", Lines(entries, "  "), ",\n");
  return text + Cat("  \"script\": ", WriteScript(config), "\n}\n");
}

}  // namespace quorate::sim
