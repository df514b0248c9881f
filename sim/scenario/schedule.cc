#include "sim/scenario/schedule.h"

#include <algorithm>
#include <set>

#include "sim/scenario/json_codec.h"
#include "sim/scenario/mark_table.h"
#include "sim/scenario/nearest.h"
#include "sim/scenario/schedule_table.h"

namespace quorate::sim {
namespace {

const ActionSpec* FindAction(const JsonInput& word) {
  if (!word.Check(word.json.kind == JsonKind::kText, "must name an action")) return nullptr;
  std::vector<const char*> names;
  for (const ActionSpec& action : ScheduleActions()) {
    if (action.name == word.json.text) return &action;
    names.push_back(NameOf(action.prototype));
  }
  const std::string nearest = NearestOf(word.json.text, {names.begin(), names.end()}, 3);
  word.Fail(nearest.empty() ? Cat("must be one of ", ListWords(names, "", ", "))
                            : Cat("unknown action; did you mean \"", nearest, "\"?"));
  return nullptr;
}

// Reads or writes one entry.
class EntryCodec : public JsonCodec<EntryCodec> {
 public:
  using JsonCodec::Parse, JsonCodec::Print;
  struct AsMark {};

  explicit EntryCodec(ScheduleScope scope = {}) : scope_(std::move(scope)) {}

  static std::string ExpectedWords(WordList words) {
    return "must be " + ListWords(words, "\"", " or ");
  }
  static std::string OutOfRange(std::int64_t value, const NumberFormat& format) {
    const std::string low = Render(format.unit, format.low);
    const std::string high = Render(format.unit, format.high);
    if (format.high == INT64_MAX) return Cat("must be at least ", low);
    if (format.unit != Unit::kDuration) return Cat("must be between ", low, " and ", high);
    if (value < 0 && format.low >= 0) return "must not be negative";
    return Cat("must be from ", low, " to ", high);
  }

  void Parse(const JsonInput& in, ScheduleEntry& entry) {
    in.Check(in.json.kind == JsonKind::kObject, "must be an object");
    const ActionSpec* const spec = FindAction(in.Member("do"));
    if (spec == nullptr) return;
    if (in.Has("off")) scope_.fewest_nodes = scope_.most_nodes;
    FieldReader field = ReaderOf(in);
    field.Skip("do");
    if (in.Has("at")) field("at", entry.when.emplace<AtTime>(), kRequired);
    if (in.Has("on")) field("on", entry.when.emplace<OnMark>(), kRequired);
    field.Check(in.Has("at") != in.Has("on"), R"(needs either "at" or "on")");
    field.Take("off", kOptional, [&](const JsonInput& off) {
      off.Check(!scope_.resolved, "is not allowed: a resolved scenario draws nothing");
      entry.off_parts = off.Probability();
    });
    if (spec->takes_for()) field("for", entry.for_ns, kOptional, AsDuration(1));
    if (spec->takes_zone())
      field.Take("zone", kOptional, [&](const JsonInput& zone) { entry.zone = ParseZone(zone); });
    field.Check(!in.Has("zone") || !in.Has("node"), R"(needs either "node" or "zone")");
    entry.action = spec->prototype;
    std::visit([&](auto& action) { action.Fields(action, field); }, entry.action);
    field.Finish(Cat("unknown key of \"", spec->name, "\""));
    std::visit([&](auto& action) { this->Complete(in, action); }, entry.action);
    if (in.Has("off")) entry.needs_nodes = highest_node_;
  }
  std::string Print(const ScheduleEntry& entry) {
    FieldWriter field = NewWriter();
    if (const auto* at = std::get_if<AtTime>(&entry.when)) field("at", *at, kRequired);
    if (const auto* on = std::get_if<OnMark>(&entry.when)) field("on", *on, kRequired);
    field.Add("do", QuoteJson(NameOf(entry.action)));
    std::visit([&](const auto& action) { action.Fields(action, field); }, entry.action);
    field("for", entry.for_ns, OmitIf(entry.for_ns <= 0), AsDuration(1));
    return field.Text();
  }

  void Parse(const JsonInput& in, AtTime& when) {
    when.at_ns = ParseNumber(in, AsDuration());
    in.Check(when.at_ns <= scope_.horizon_ns, "is after the end of chaos (time.horizon)");
  }
  std::string Print(const AtTime& when) { return Render(Unit::kDuration, when.at_ns); }

  static void Fields(MaybeConst<OnMark> auto& self, auto& field) {
    field("mark", self.mark, kRequired, AsMark{});
    field("nth", self.nth, kAlwaysWritten, AsCount(1, INT64_MAX));
  }
  void Parse(const JsonInput& in, OnMark& when) {
    in.Check(in.json.kind == JsonKind::kObject, R"(must be {"mark": …, "nth": …})");
    JsonCodec::Parse(in, when);
  }
  void Parse(const JsonInput& in, std::string& mark, AsMark) {
    mark = in.json.text;
    in.Check(in.json.kind == JsonKind::kText && !mark.empty(), "must be the name of a mark");
    if (!IsMark(mark)) in.Fail(UnknownMark(mark));
  }

  void Parse(const JsonInput& in, std::string& name, AsNamespace) {
    in.Check(in.json.kind == JsonKind::kText, "must be a name");
    name = KnownNamespace(in, in.json.text);
  }
  void Parse(const JsonInput& in, std::string& key, AsKey) {
    Parse(in, key);
    in.Check(!key.empty(), "must not be empty");
  }
  void Parse(const JsonInput& in, Kept& kept) {
    in.Check(in.json.kind == JsonKind::kObject, R"(must be {"log": batches, "map": batches})");
    kept = {kKeepAll, kKeepAll};
    JsonCodec::Parse(in, kept);
  }
  void Parse(const JsonInput& in, std::vector<SwizzleStep>& steps) {
    in.Check(!in.json.items.empty(), R"(must be a list of {"node": …, "after": …, "until": …})");
    JsonCodec::Parse(in, steps);
  }

  void Parse(const JsonInput& in, NodeId& node) {
    const std::int64_t id = in.NumberOrName('n');
    if (id < 1 || id > scope_.fewest_nodes) {
      return in.Fail(
          Cat("node ", id, " of ", scope_.fewest_nodes,
              scope_.most_nodes == scope_.fewest_nodes ? "" : Cat(" to ", scope_.most_nodes)));
    }
    node = NodeId(static_cast<std::uint32_t>(id));
    highest_node_ = std::max(highest_node_, node.value());
  }
  std::string Print(NodeId node) { return Cat(node.value()); }

  void Parse(const JsonInput& in, NodeRef& node) {
    if (in.json.kind != JsonKind::kText || in.json.text.starts_with('n'))
      return Parse(in, node.emplace<NodeId>());
    const std::string text = in.json.text == "$leader" ? "$leader:default" : in.json.text;
    if (!text.starts_with("$leader:"))
      return in.Fail(R"(must be a node, like 3 or "n3", "$leader" or "$leader:<namespace>")");
    node = LeaderOf{KnownNamespace(in, text.substr(text.find(':') + 1))};
  }
  std::string Print(const NodeRef& node) {
    if (const NodeId* id = std::get_if<NodeId>(&node)) return Print(*id);
    const std::string& name = std::get<LeaderOf>(node).name_space;
    return QuoteJson(name == "default" ? "$leader" : "$leader:" + name);
  }

  void Parse(const JsonInput& in, std::vector<NodeId>& nodes) {
    in.Check(in.json.kind == JsonKind::kArray, "must be a list of nodes");
    in.Check(!in.json.items.empty(), "names no node; leave it out");
    JsonCodec::Parse(in, nodes);
  }
  void Parse(const JsonInput& in, std::vector<std::vector<NodeId>>& groups) {
    in.Check(!in.json.items.empty(), "must be a list of groups of nodes");
    in.EachItem([&](const JsonInput& group) {
      group.Check(!group.json.items.empty(), "must be a list of nodes");
      groups.push_back(ParseNewNodes(group, "is already in a group"));
    });
    in.Check(groups.size() > 1 || std::ssize(listed_) != scope_.most_nodes,
             "all nodes are in one group, so nothing is partitioned");
  }

  void Parse(const JsonInput& in, std::vector<LinkName>& links) {
    in.Check(!in.json.items.empty(), R"(must be a list of links, like "n1>n2")");
    std::set<LinkName> seen;
    in.EachItem([&](const JsonInput& item) {
      Parse(item, links.emplace_back());
      item.Check(seen.insert(links.back()).second, "is given twice");
    });
  }
  void Parse(const JsonInput& in, LinkName& link) {
    in.Assign(link, ReadLinkName(in.path, in.json, scope_));
    for (const LinkEnd& end : {link.from, link.to}) {
      if (!end.is_client) highest_node_ = std::max(highest_node_, end.number);
    }
  }
  std::string Print(const LinkName& link) { return QuoteJson(NameOf(link)); }

 private:
  // Applies the rules and defaults that depend on several keys.
  template <class T>
  void Complete(const JsonInput& in, T& action) {
    Validate(in, action);
    if constexpr (requires { action.node = LeaderOf{action.name_space}; }) {
      if (!in.Has("node")) action.node = LeaderOf{action.name_space};
    }
    if constexpr (std::same_as<T, ChangeMembersAction>) {
      for (const auto& [key, list] : in.json.members) {
        if (!list.items.empty()) ParseNewNodes(in.Member(key), "is already listed");
      }
    }
  }

  // A list of nodes that are in no earlier list of the entry.
  std::vector<NodeId> ParseNewNodes(const JsonInput& in, const char* if_repeated) {
    std::vector<NodeId> nodes;
    in.EachItem([&](const JsonInput& item) {
      NodeId& node = nodes.emplace_back();
      Parse(item, node);
      item.Check(listed_.insert(node).second, Cat("node ", node.value(), " ", if_repeated));
    });
    return nodes;
  }

  std::size_t ParseZone(const JsonInput& in) const {
    const auto zone = std::ranges::find(scope_.zones, in.json.text);
    in.Check(in.json.kind == JsonKind::kText && zone != scope_.zones.end(),
             "must name one of this scenario's `zones`");
    return static_cast<std::size_t>(zone - scope_.zones.begin());
  }

  std::string KnownNamespace(const JsonInput& in, const std::string& name) const {
    if (std::ranges::count(scope_.namespaces, name) == 0)
      in.Fail(Cat("no namespace \"", name, "\" in this scenario"));
    return name;
  }

  ScheduleScope scope_;
  std::uint32_t highest_node_ = 0;
  std::set<NodeId> listed_;
};

}  // namespace

absl::StatusOr<LinkName> ReadLinkName(std::string_view path, const Json& json,
                                      const ScheduleScope& scope) {
  LinkName link;
  const std::string_view text = json.text;
  const std::size_t arrow = text.find('>');
  const auto read = [&](std::string_view name, LinkEnd& end) {
    if (name.size() < 2 || name.size() > 6 || (name[0] != 'n' && name[0] != 'c')) return false;
    end.is_client = name[0] == 'c';
    for (const char c : name.substr(1)) {
      if (c < '0' || c > '9') return false;
      end.number = end.number * 10 + static_cast<std::uint32_t>(c - '0');
    }
    return name == "c0" || name[1] != '0';
  };
  if (json.kind != JsonKind::kText || arrow == std::string_view::npos ||
      !read(text.substr(0, arrow), link.from) || !read(text.substr(arrow + 1), link.to))
    return Complaint(path, "must be a link, like \"n1>n2\" or \"c0>n1\"");
  if (link.from == link.to || (link.from.is_client && link.to.is_client))
    return Complaint(path, "no such link: the ends must differ, and one must be a node");
  for (const LinkEnd& end : {link.from, link.to}) {
    const std::int64_t most = end.is_client ? scope.most_clients : scope.fewest_nodes;
    const std::int64_t number = end.number;
    if (!end.is_client && (number < 1 || number > most))
      return Complaint(path, Cat("node ", number, " of ", most));
    if (end.is_client && number >= most)
      return Complaint(path, Cat("client ", number, " of ", most, ", counted from 0"));
  }
  return link;
}

absl::StatusOr<std::vector<ScheduleEntry>> ReadSchedule(std::string_view path, const Json& json,
                                                        const ScheduleScope& scope) {
  absl::Status status;
  const JsonInput in{json, std::string(path), status};
  in.Check(json.items.size() <= scope.most_entries,
           Cat("more than ", scope.most_entries, " entries"));
  std::vector<ScheduleEntry> schedule;
  in.EachItem(
      [&](const JsonInput& item) { EntryCodec(scope).Parse(item, schedule.emplace_back()); });
  if (!status.ok()) return status;
  for (std::size_t i = 0; i < schedule.size(); ++i) schedule[i].position = i;
  return schedule;
}

std::string WriteEntry(const ScheduleEntry& entry) { return EntryCodec().Print(entry); }

}  // namespace quorate::sim
