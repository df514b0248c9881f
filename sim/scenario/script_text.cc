#include "sim/scenario/script_text.h"

#include <algorithm>
#include <map>

#include "absl/strings/escaping.h"
#include "engine/base/hex.h"
#include "sim/history/reference_txn.h"
#include "sim/programs/scenario/program_text.h"
#include "sim/scenario/json_codec.h"
#include "sim/scenario/txn_text.h"
#include "sim/scenario/zones.h"

namespace quorate::sim {

constexpr auto JsonWords(ConnectionRequest::Level) {
  return std::array{"default", "linearizable", "quorum", "local"};
}

namespace {

constexpr std::uint32_t kMaxScriptClients = 2'000;
constexpr NumberFormat kAsAmount = AsCount(0, 1'000'000'000'000);

using OperationBody = decltype(ScriptedOperation::what);

// Each value of an operation's `do`, with the defaults of its keys.
const auto& OperationKinds() {
  static const auto* const kinds = [] {
    auto* const list = new std::vector<std::pair<std::string_view, OperationBody>>{
        {"get", Read{}},
        {"range", Read{Read::Form::kRange}},
        {"read_transactions", Read{Read::Form::kEncoded}},
        {"open_session", SessionOpening{}},
        {"transfer", ScriptedTransfer{}},
        {"create_namespace", ScriptedCreation{}},
        {"drop_namespace", ScriptedDrop{}},
        {"switch_mode", ScriptedSwitch{}},
        {"set_quota", ScriptedQuota{}},
        {"replace_member", ScriptedMembers{}},
        {"close", ScriptedClose{}},
        {"read_slowly", ScriptedSlowReading{}}};
    const auto add_up_to = [list]<class Kind>(Kind last, auto make) {
      for (int i = 0; i <= static_cast<int>(last); ++i)
        list->emplace_back(NameOf(static_cast<Kind>(i)), make(static_cast<Kind>(i)));
    };
    add_up_to(KeyTxn::Form::kEncoded, [](auto form) {
      return KeyTxn{form}.has_one_key() ? KeyTxn::OnKey(form, {}) : KeyTxn{form};
    });
    add_up_to(ConnectionRequest::Kind::kProcedureWatched,
              [](auto kind) { return ConnectionRequest{kind}; });
    add_up_to(ScriptedWatch::Kind::kProgress, [](auto kind) { return ScriptedWatch{kind}; });
    add_up_to(ScriptedLateOrder::Kind::kStrongHashes,
              [](auto kind) { return ScriptedLateOrder{kind}; });
    return list;
  }();
  return *kinds;
}

std::string_view NameOfOperation(const OperationBody& body) {
  const auto form = [](const auto& one) {
    if constexpr (requires { one.form; }) return static_cast<int>(one.form);
    if constexpr (requires { one.kind; }) return static_cast<int>(one.kind);
    return 0;
  };
  for (const auto& [name, kind] : OperationKinds()) {
    if (kind.index() == body.index() && std::visit(form, kind) == std::visit(form, body))
      return name;
  }
  UNREACHABLE("an operation without a name");
}

void ValidateRequest(const JsonInput& in, const ConnectionRequest& request) {
  using enum ConnectionRequest::Kind;
  const auto shape = ShapeOf(DecodedTxn(request.txn));
  const JsonInput txn = in.Member("txn");
  txn.Check(request.kind != kRead || !shape.writes, "must only read");
  txn.Check(request.kind != kWrite || shape.writes, "must write");
  in.Member("stepwise")
      .Check(!request.is_stepwise || request.is_procedure(), "is only for a procedure");
  txn.Check(!request.is_procedure() || shape.suits_procedure,
            "must not count keys or be a history request");
  in.Member("count").Check(request.kind != kWrite || request.count != 0, "is missing: the copies");
  const bool has_read_option =
      request.at_least || request.level != ConnectionRequest::Level::kDefault ||
      (request.span_ns != 0 && request.kind != kWait && !request.is_procedure());
  in.Check(request.kind == kRead || !has_read_option, "has an option that only a read can have");
}

class ScriptCodec : public JsonCodec<ScriptCodec> {
 public:
  using JsonCodec::Parse, JsonCodec::Print;
  struct AsDeviations {};  // a script's `frames` and `node_deviations`, in one list
  struct AsNullable {};
  struct AsTxn {};
  struct AsTxnBatch {};
  static constexpr AsLines kLines{4};
  static constexpr KeyPresence kRequiredOrNull{.if_missing =
                                                   "is missing; use null for an absent value"};

  explicit ScriptCodec(ScheduleScope scope) : scope_(std::move(scope)) {
    scope_.most_clients = kMaxScriptClients;
  }
  static std::string ExpectedWords(WordList words) {
    return "must be " + ListWords(words, "", " or ");
  }

  void ScriptFields(auto& seed, auto& script, auto& field) {
    const bool has_usual_nodes = script.nodes == std::vector<ScriptedNode>(script.nodes.size());
    const bool deviates = !script.frames.empty() || !script.node_deviations.empty();
    field("seed", seed, kAlwaysWritten, AsHex{});
    field("bounds", script.bounds, {.if_missing = "is missing: the liveness bounds are required"});
    field("nodes", script.nodes, OmitIf(has_usual_nodes));
    field("zones", script.zones, kOptional);
    field("latency", script.latency_ns, kAlwaysWritten, AsDuration());
    field("links", script.links, kOptional, kLines);
    default_latency_ns_ = script.latency_ns;
    for (const ScriptedLink& line : script.links) latency_ns_[line.link] = line.latency_ns;
    field("deviations", script, OmitIf(!deviates), AsDeviations{});
    field("operations", script.operations, kAlwaysWritten, kLines);
    field("programs", script.programs, OmitIf(script.programs.clients == 0));
    field("heal", script, kAlwaysWritten);
  }
  static void Fields(MaybeConst<Script> auto& heal, auto& field) {
    field("cores", heal.cores, kOptional);
    field("outside", heal.outside, kOptional);
  }
  void Parse(const JsonInput& in, std::vector<NodeId>& core) {
    in.EachItem([&](const JsonInput& item) {
      Parse(item, core.emplace_back());
      item.Check(std::ranges::count(core, core.back()) == 1, "is given twice");
    });
  }
  static void Fields(MaybeConst<ScriptedOutsider> auto& self, auto& field) {
    field("node", self.node, kRequired);
    field("dead", self.dead, kOptional);
    field("cut", self.cut, kOptional);
  }
  static void Fields(MaybeConst<ScriptedBounds> auto& self, auto& field) {
    field("latency", self.latency_ns, kAlwaysWritten, AsDuration());
    field("disk", self.disk_ns, kAlwaysWritten, AsDuration());
    field("leader", self.leader_ns, kAlwaysWritten, AsDuration());
    field("operation", self.operation_ns, kAlwaysWritten, AsDuration());
    field("round", self.round_ns, kAlwaysWritten, AsDuration());
    field("calm", self.calm_ns, kAlwaysWritten, AsDuration());
  }
  void Parse(const JsonInput& in, ProgramScript& programs) {
    in.status.Update(ReadPrograms(in.path, in.json, programs));
  }
  std::string Print(const ProgramScript& programs) { return WritePrograms(programs); }

  // ---- nodes and links

  void Parse(const JsonInput& in, NodeId& node) {
    const std::int64_t id = ParseNumber(in, AsNode());
    if (id < 1 || id > scope_.fewest_nodes)
      return in.Fail(Cat("node ", id, " of ", scope_.fewest_nodes));
    node = NodeId(static_cast<std::uint32_t>(id));
  }
  std::string Print(NodeId node) { return Cat(node.value()); }
  void Parse(const JsonInput& in, LinkName& link) {
    in.Assign(link, ReadLinkName(in.path, in.json, scope_));
  }
  std::string Print(const LinkName& link) { return QuoteJson(NameOf(link)); }

  static void NodeFields(NodeId id, auto& nodes, auto& field) {
    field("node", id, kRequired);
    field.EndLeadingKeys();
    const auto setting = [&](const char* key, auto member, NumberFormat format = AsDuration()) {
      auto& value = nodes[id.value() - 1].*member;
      field(key, value, OmitIf(value == ScriptedNode().*member), format);
    };
    setting("wall_offset", &ScriptedNode::wall_offset_ns, AsDuration(-kDayNs));
    setting("drift", &ScriptedNode::drift_ppm, {Unit::kDrift, -100'000, 100'000});
    setting("mono_drift", &ScriptedNode::mono_drift_ppm, {Unit::kDrift, -100'000, 100'000});
    setting("gather", &ScriptedNode::gather_ns);
    setting("sync", &ScriptedNode::sync_ns);
    setting("read", &ScriptedNode::read_ns);
    setting("work", &ScriptedNode::work_ns);
    setting("flush", &ScriptedNode::flush_ns);
    setting("restart", &ScriptedNode::restart_ns);
  }
  void Parse(const JsonInput& in, std::vector<ScriptedNode>& nodes) {
    in.EachItem([&](const JsonInput& item) {
      FieldReader field = ReaderOf(item);
      NodeFields(NodeId(1), nodes, field);
      field.Finish();
    });
  }
  std::string Print(const std::vector<ScriptedNode>& nodes) {
    std::vector<std::string> lines;
    for (std::uint32_t id = 1; id <= nodes.size(); ++id) {
      FieldWriter field = NewWriter();
      NodeFields(NodeId(id), nodes, field);
      if (field.members.size() > 1) lines.push_back(field.Text());
    }
    return JoinJson("[]", lines, kLines);
  }

  static void Fields(MaybeConst<ScriptedLink> auto& self, auto& field) {
    field("link", self.link, kRequired);
    field("latency", self.latency_ns, kRequired, AsDuration());
  }
  void Parse(const JsonInput& in, ScriptedLink& line) {
    JsonCodec::Parse(in, line);
    in.Member("link").Check(latency_ns_.try_emplace(line.link).second, "is given twice");
  }

  // ---- deviations

  void Parse(const JsonInput& in, Script& script, AsDeviations) {
    in.EachItem([&](const JsonInput& item) {
      item.Member("nth").Check(item.Has("nth"), "is missing");
      if (item.Has("link")) return Parse(item, script.frames.emplace_back());
      if (item.Has("node")) return Parse(item, script.node_deviations.emplace_back());
      item.Fail(R"(needs either "link" or "node")");
    });
    std::ranges::stable_sort(script.frames, {}, [](const FrameDeviation& frame) {
      return std::pair(frame.link, frame.nth);
    });
    std::ranges::stable_sort(script.node_deviations, {}, [](const NodeDeviation& line) {
      return std::tuple(line.node, line.site, line.nth);
    });
  }
  std::string Print(const Script& script, AsDeviations) {
    std::vector<std::string> lines = PrintEach(script.frames);
    for (const NodeDeviation& line : script.node_deviations) lines.push_back(Print(line));
    return JoinJson("[]", lines, kLines);
  }

  void Fields(MaybeConst<FrameDeviation> auto& self, auto& field) {
    const bool is_written_as_drop = self.fate.dropped;  // a reader accepts all keys
    field("link", self.link, kRequired);
    field.EndLeadingKeys();
    const auto known = latency_ns_.find(self.link);
    usual_delay_ns_ = known == latency_ns_.end() ? default_latency_ns_ : known->second;
    field("nth", self.nth, kRequired, kAsAmount);
    field("drop", self.fate.dropped, kOptional);
    if (is_written_as_drop) return;
    Fields(self.fate.first, field);
    field("dup", self.fate.second, kOptional);
  }
  void Fields(MaybeConst<FrameArrival> auto& self, auto& field) {
    field("delay", self.travel_ns, OmitIf(self.travel_ns == usual_delay_ns_), AsDuration());
    field("overtaken", self.overtaken_ns, kOptional, AsDuration());
    field("spoil", self.spoil, kOptional, AsHex{});
  }
  void Parse(const JsonInput& in, FrameDeviation& frame) {
    JsonCodec::Parse(in, frame);
    FrameFate& fate = frame.fate;
    if (!in.Has("delay")) fate.first.travel_ns = usual_delay_ns_;
    if (fate.second && !in.Member("dup").Has("delay")) fate.second->travel_ns = usual_delay_ns_;
    if (fate.dropped) fate.first = {};
  }

  static void Fields(MaybeConst<NodeDeviation> auto& self, auto& field) {
    field("node", self.node, kRequired);
    field("nth", self.nth, kRequired, kAsAmount);
    const char* const key = NameOf(self.site);
    if (UsualTimeOf(self.site) || self.site == NodeSite::kTail)
      return field(key, self.value, kAlwaysWritten, AsDuration());
    if (self.site == NodeSite::kCorrupt) return field(key, self.value, kAlwaysWritten, AsHex{});
    if (self.site == NodeSite::kCrash || self.site == NodeSite::kRecoveryCrash)
      return field(key, self.kept, kAlwaysWritten);
    std::true_type happens;
    field(key, happens, kAlwaysWritten);
  }
  // The first key besides `node` and `nth` names the site.
  void Parse(const JsonInput& in, NodeDeviation& line) {
    const auto first = std::ranges::find_if(in.json.members, [](const JsonMember& member) {
      return member.key != "node" && member.key != "nth";
    });
    const std::string key = first == in.json.members.end() ? "" : first->key;
    for (std::size_t i = 0; i < kNodeSites && key != NameOf(line.site); ++i)
      line.site = static_cast<NodeSite>(i);
    FieldReader field = ReaderOf(in);
    Fields(line, field);
    field.Finish(key == NameOf(line.site) ? "is a second deviation in one entry" : "unknown key");
    in.Check(!key.empty(), "names no deviation");
  }
  void Parse(const JsonInput& in, std::true_type&) { in.Check(in.Flag(), "must be true"); }
  std::string Print(std::true_type) { return "true"; }
  void Parse(const JsonInput& in, Kept& kept) {
    kept = {kKeepAll, kKeepAll};
    JsonCodec::Parse(in, kept);
  }

  // ---- operations

  // `body` is called at the place of `do` and its keys.
  static void OperationFields(auto& self, auto& field, const auto& body) {
    field("at", self.at_ns, kAlwaysWritten, AsDuration());
    field("serving", self.serving, kOptional);
    field("client", self.client, kAlwaysWritten, AsClient(kMaxScriptClients - 1));
    field("node", self.node, kRequired);
    field("namespace", self.name_space, kOptional, AsNamespace{});
    body();
    field("session", self.in_session, kOptional);
    field("pinned", self.is_pinned, kOptional);
    field("retry", self.may_retry, kOptional);
    field("retries", self.retries, kOptional);
    field("gives_up_at", self.gives_up_at, kOptional, AsCount(1, 1'000'000));
  }
  void Parse(const JsonInput& in, ScriptedOperation& operation) {
    Parse(in.Member("do"), operation.what);
    FieldReader field = ReaderOf(in);
    field.Skip("do");
    std::visit([&](auto& body) { BodyFields(body, field); }, operation.what);
    field.Finish("");
    if (auto* request = std::get_if<ConnectionRequest>(&operation.what))
      ValidateRequest(in, *request);
    if (auto* txn = std::get_if<KeyTxn>(&operation.what); txn != nullptr && txn->has_one_key()) {
      for (KeyCompare& compare : txn->compares) compare.key = txn->writes.front().key;
    }
    OperationFields(operation, field, [] {});
    field.Finish();
  }
  std::string Print(const ScriptedOperation& operation) {
    FieldWriter field = NewWriter();
    OperationFields(operation, field, [&] {
      field.Add("do", QuoteJson(NameOfOperation(operation.what)));
      std::visit([&](const auto& body) { BodyFields(body, field); }, operation.what);
    });
    return field.Text();
  }
  void Parse(const JsonInput& word, OperationBody& body) {
    word.Check(word.json.kind == JsonKind::kText, "must name an operation");
    for (const auto& [name, kind] : OperationKinds()) {
      if (name != word.json.text) continue;
      body = kind;
      return;
    }
    word.Fail(
        "must be one of put, put_if_absent, delete, cas, cas_version, increment, set_expiry, "
        "batch, get, range, open_session, create_namespace, drop_namespace, "
        "switch_mode, set_quota, replace_member, transfer, transactions, read_transactions, "
        "execute, execute_watched, watch, unwatch, wait, read, write, close, read_slowly, "
        "allow_fallback, deny_fallback, start_fallback, clear_late_writes, lww_hashes, "
        "strong_hashes");
  }

  static void BodyFields(auto& self, auto& /*field*/) {
    static_assert(std::is_empty_v<std::remove_reference_t<decltype(self)>>);
  }
  static void BodyFields(MaybeConst<KeyTxn> auto& self, auto& field) {
    using Form = KeyTxn::Form;
    if (self.form == Form::kEncoded) return field("batch", self.encoded, kRequired, AsTxnBatch{});
    if (self.form == Form::kBatch) {
      field("if", self.compares, kOptional);
      return field("writes", self.writes, kRequired);
    }
    auto& write = self.writes.front();
    field("key", write.key, kRequired);
    if (self.form == Form::kCas)
      field("expected", self.compares[0].value, kRequiredOrNull, AsNullable{});
    if (self.form == Form::kCasVersion)
      field("expected", self.compares[0].version, {.if_missing = "is missing: [era, ord, origin]"});
    if (self.form == Form::kIncrement)
      field("by", self.by, kAlwaysWritten, AsCount(-kAsAmount.high, kAsAmount.high));
    if (self.is_put()) field("value", write.value, kRequired);
    if (self.is_put() || self.form == Form::kSetExpiry)
      field("until_ms", write.expiry_ms, kOptional, AsCount(1, INT64_MAX));
  }
  static void BodyFields(MaybeConst<Read> auto& self, auto& field) {
    if (self.form == Read::Form::kGet) field("key", self.key, kRequired);
    if (self.form == Read::Form::kEncoded) field("batch", self.encoded, kRequired, AsTxnBatch{});
    if (self.form == Read::Form::kRange) {
      field("from", self.key, kRequired);
      field("to", self.to, kRequired);
      field("limit", self.limit, kOptional, kAsAmount);
    }
    field("stale", self.stale, kOptional);
  }
  static void BodyFields(MaybeConst<ConnectionRequest> auto& self, auto& field) {
    field("txn", self.txn, kOptional, AsTxn{});
    field("mode", self.required_mode, kOptional);
    field("stale", self.reads_stale, kOptional);
    field("at_least", self.at_least, kOptional);
    field("stepwise", self.is_stepwise, kOptional);
    field("level", self.level, kOptional);
    field("count", self.count, kOptional, AsCount(0, 65'535));
    field("span", self.span_ns, kOptional, AsDuration());
  }
  static void BodyFields(MaybeConst<ScriptedWatch> auto& self, auto& field) {
    field("watch", self, kAlwaysWritten);
  }
  static void BodyFields(MaybeConst<ScriptedSlowReading> auto& self, auto& field) {
    field("for", self.for_ns, kAlwaysWritten, AsDuration());
    field("every", self.every_ns, kOptional, AsDuration());
  }
  static void BodyFields(MaybeConst<ScriptedTransfer> auto& self, auto& field) {
    field("to", self.target, kOptional);
  }
  static void BodyFields(MaybeConst<ScriptedSwitch> auto& self, auto& field) {
    field("without", self.without, kOptional);
    field("force", self.force, kOptional);
  }
  static void BodyFields(MaybeConst<ScriptedLateOrder> auto& self, auto& field) {
    if (self.kind == ScriptedLateOrder::Kind::kAllowFallback)
      field("after", self.after_ns, kOptional, AsDuration());
  }
  static void BodyFields(MaybeConst<ScriptedQuota> auto& self, auto& field) {
    field("rows", self.quota.rows, kOptional, kAsAmount);
    field("bytes", self.quota.bytes, kOptional, kAsAmount);
  }
  static void BodyFields(MaybeConst<ScriptedMembers> auto& self, auto& field) {
    field("remove", self.change.remove, kOptional);
    field("add", self.change.add, kOptional);
    field("lost", self.change.lost, kOptional);
  }

  static void Fields(MaybeConst<ScriptedRetry> auto& self, auto& field) {
    field("after", self.after_ns, kAlwaysWritten, AsDuration());
    field("node", self.node, kRequired);
  }
  void Parse(const JsonInput& in, ScriptedRetry& retry) {
    JsonCodec::Parse(in, retry);
    in.Member("after").Check(retry.after_ns >= 1'000'000, "must be at least 1ms");
  }

  static void Fields(MaybeConst<KeyCompare> auto& self, auto& field) {
    field("key", self.key, kAlwaysWritten);
    field("version", self.version, kOptional);
    field("value", self.value, kOptional);
  }
  // If it has a value and a version, the later one counts.
  void Parse(const JsonInput& in, KeyCompare& compare) {
    JsonCodec::Parse(in, compare);
    if (!compare.value || !compare.version) return;
    in.json.Find("value") < in.json.Find("version") ? compare.value.reset()
                                                    : compare.version.reset();
  }

  static void Fields(MaybeConst<KeyWrite> auto& self, auto& field) {
    field("key", self.key, kRequired);
    field.EndLeadingKeys();
    field("value", self.value, kRequiredOrNull, AsNullable{});
    field("until_ms", self.expiry_ms, kOptional, AsCount(1, INT64_MAX));
  }
  void Parse(const JsonInput& in, KeyWrite& write) {
    FieldReader field = ReaderOf(in);
    Fields(write, field);
    field.Finish("");  // all releases ignore unknown keys here
  }
  void Parse(const JsonInput& in, std::optional<std::string>& text, AsNullable) {
    if (in.json.kind != JsonKind::kNull) Parse(in, text);
  }

  void Parse(const JsonInput& in, Version& version) {
    if (!in.Check(in.json.items.size() == 3, "must be [era, ord, origin]")) return;
    Parse(in.Item(0), version.era, kAsAmount);
    Parse(in.Item(1), version.ord, AsCount(0, INT64_MAX));
    Parse(in.Item(2), version.origin, AsCount(0, 65'535));
  }
  std::string Print(const Version& version) {
    return Cat("[", version.era, ", ", version.ord, ", ", version.origin, "]");
  }

  void Parse(const JsonInput& in, std::size_t& index, AsNamespace) {
    const auto found = std::ranges::find(scope_.namespaces, in.json.text);
    if (found == scope_.namespaces.end())
      in.Fail(Cat("no namespace \"", in.json.text, "\" in this scenario"));
    index = static_cast<std::size_t>(found - scope_.namespaces.begin());
  }
  std::string Print(std::size_t index, AsNamespace) { return QuoteJson(scope_.namespaces[index]); }

  void Parse(const JsonInput& in, std::string& bytes, AsTxnBatch) {
    Parse(in, bytes);
    bytes = DecodeHex(bytes).value_or("");
    TxnBatch batch;
    in.Check(absl::BytesToHexString(bytes) == in.json.text && DecodeTxnBatch(bytes, batch),
             "must be an encoded batch of transactions, in hexadecimal");
  }
  std::string Print(const std::string& bytes, AsTxnBatch) {
    return QuoteJson(absl::BytesToHexString(bytes));
  }
  void Parse(const JsonInput& in, std::string& txn, AsTxn) {
    in.Assign(txn, ReadTxn(in.path, in.json));
  }
  std::string Print(const std::string& txn, AsTxn) { return WriteTxn(txn); }
  void Parse(const JsonInput& in, ScriptedWatch& watch) { ReadWatch(in, watch); }
  std::string Print(const ScriptedWatch& watch) { return WriteWatch(watch); }

 private:
  ScheduleScope scope_;
  std::map<LinkName, std::int64_t> latency_ns_;
  std::int64_t default_latency_ns_ = 0;
  std::int64_t usual_delay_ns_ = 0;  // on the link of the current frame
};

}  // namespace

Script ReadScript(const JsonInput& in, const ScheduleScope& scope, std::uint64_t& engine_seed) {
  Script script;
  script.nodes.resize(static_cast<std::size_t>(scope.fewest_nodes));
  ScriptCodec codec(scope);
  ScriptCodec::FieldReader field = codec.ReaderOf(in);
  codec.ScriptFields(engine_seed, script, field);
  field.Finish();
  in.Member("zones").Check(script.zones.empty() || (script.zones.size() == script.nodes.size() &&
                                                    std::ranges::all_of(script.zones, IsZoneName)),
                           "must have the name of a zone for each node");
  return script;
}

std::string WriteScript(const RunConfig& config) {
  ScheduleScope scope;
  for (const NamespaceConfig& each : config.namespaces) scope.namespaces.push_back(each.name);
  ScriptCodec codec(scope);
  ScriptCodec::FieldWriter field = codec.NewWriter();
  codec.ScriptFields(config.cluster.options.seed, *config.script, field);
  return field.Text(AsLines{2});
}

// The lists' entries stand open: `ReadScript` says what is wrong with one.
std::string ScriptSchema() {
  const std::string list = R"({"type":"array","items":{"type":"object"}})";
  return Cat(
      R"({"type":"object","additionalProperties":false,"properties":{)",
      R"("seed":{"type":"string","pattern":"^[0-9a-f]{16}$"},"bounds":{"type":"object"},)",
      R"("zones":{"type":"array","items":{"type":"string"}},)",
      R"("latency":{"type":"string"},"heal":{"type":"object"},"programs":{"type":"object"},"nodes":)",
      list, R"(,"links":)", list, R"(,"deviations":)", list, R"(,"operations":)", list, "}}");
}

}  // namespace quorate::sim
