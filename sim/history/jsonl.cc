#include "sim/history/jsonl.h"

#include <algorithm>
#include <nlohmann/json.hpp>
#include <set>

#include "absl/container/btree_map.h"
#include "absl/status/status.h"
#include "absl/strings/str_cat.h"

namespace quorate::sim {
namespace {

using Json = nlohmann::json;

// The values of "f", in the order of the forms.
constexpr std::array kFormCodes = {"put",  "pia",    "cas",   "casv", "del",
                                   "incr", "expire", "batch", "txn"};

// ---- writing ------------------------------------------------------------------------------------------

void Quote(std::string_view bytes, std::string& out) {
  static constexpr char kHex[] = "0123456789abcdef";
  out.push_back('"');
  for (const char c : bytes) {
    const auto byte = static_cast<unsigned char>(c);
    if (c == '"' || c == '\\') {
      out.push_back('\\');
      out.push_back(c);
    } else if (byte < 0x20 || byte >= 0x7f) {
      out.append("\\u00");
      out.push_back(kHex[byte >> 4]);
      out.push_back(kHex[byte & 15]);
    } else {
      out.push_back(c);
    }
  }
  out.push_back('"');
}

std::string Quoted(std::string_view bytes) {
  std::string out;
  Quote(bytes, out);
  return out;
}

std::string Written(const Version& version) {
  return absl::StrCat("[", version.era, ",", version.ord, ",", version.origin, "]");
}

std::string Written(const std::optional<std::string>& value) {
  return value ? Quoted(*value) : std::string("null");
}

// Of a row that will be over one day.
std::string WrittenExpiry(std::uint64_t expiry_ms) {
  return expiry_ms == 0 ? std::string() : absl::StrCat(",\"until\":", expiry_ms);
}

std::string WrittenCompare(const KeyCompare& compare) {
  std::string must_be = "\"absent\":true";
  if (compare.version) must_be = "\"ver\":" + Written(*compare.version);
  if (compare.value) must_be = "\"v\":" + Quoted(*compare.value);
  return absl::StrCat("{\"k\":", Quoted(compare.key), ",", must_be, "}");
}

std::string WrittenWrite(const KeyWrite& write) {
  return absl::StrCat("{\"k\":", Quoted(write.key), ",\"v\":", Written(write.value),
                      WrittenExpiry(write.expiry_ms), "}");
}

template <class List, class Writer>
std::string WrittenList(const List& list, Writer writer) {
  std::string out = "[";
  for (const auto& item : list) {
    if (out.size() > 1) out.push_back(',');
    out.append(writer(item));
  }
  out.push_back(']');
  return out;
}

// "f" and the arguments.
std::string WrittenTxn(const KeyTxn& txn) {
  std::string out = "\"f\":" + Quoted(kFormCodes[static_cast<std::size_t>(txn.form)]);
  if (txn.form == KeyTxn::Form::kEncoded) return out + ",\"batch\":" + Quoted(txn.encoded);
  if (txn.form == KeyTxn::Form::kBatch) {
    return absl::StrCat(out, ",\"if\":", WrittenList(txn.compares, WrittenCompare),
                        ",\"do\":", WrittenList(txn.writes, WrittenWrite));
  }
  const KeyWrite& write = txn.writes.front();
  out += ",\"k\":" + Quoted(write.key);
  if (txn.form == KeyTxn::Form::kCas) out += ",\"exp\":" + Written(txn.compares.front().value);
  if (txn.form == KeyTxn::Form::kCasVersion)
    out += ",\"exp\":" + Written(*txn.compares.front().version);
  if (txn.form == KeyTxn::Form::kIncrement) absl::StrAppend(&out, ",\"by\":", txn.by);
  if (write.value) out += ",\"v\":" + Quoted(*write.value);
  return out + WrittenExpiry(write.expiry_ms);
}

std::string WrittenRead(const Read& read) {
  if (read.form == Read::Form::kGet) return "\"f\":\"get\",\"k\":" + Quoted(read.key);
  if (read.form == Read::Form::kEncoded)
    return "\"f\":\"txn_read\",\"batch\":" + Quoted(read.encoded);
  return absl::StrCat("\"f\":\"scan\",\"from\":", Quoted(read.key), ",\"to\":", Quoted(read.to),
                      ",\"limit\":", read.limit);
}

std::string WrittenCall(const Call& call) {
  if (const KeyTxn* txn = std::get_if<KeyTxn>(&call)) return WrittenTxn(*txn);
  if (const Read* read = std::get_if<Read>(&call))
    return WrittenRead(*read) + (read->stale ? ",\"stale\":true" : "");
  return "\"f\":\"open\"";
}

void WriteInvocation(const Operation& op, std::string& out) {
  absl::StrAppend(&out, "{\"i\":", op.event, ",\"t\":", op.ns, ",\"p\":", op.process.value(),
                  ",\"ty\":\"invoke\",", WrittenCall(op.call), ",\"ns\":", op.group.value());
  if (op.session != SessionId(0) || op.seq != SessionSeq(0)) {
    absl::StrAppend(&out, ",\"s\":", op.session.value(), ",\"q\":", op.seq.value());
  }
  out.append("}\n");
}

void WriteCompletion(const Operation& op, std::string& out) {
  const Completion& done = *op.completion;
  absl::StrAppend(&out, "{\"i\":", done.event, ",\"t\":", done.ns, ",\"p\":", op.process.value(),
                  ",\"ty\":\"", NameOf(done.outcome), "\"");
  if (done.outcome == OutcomeClass::kOk) {
    absl::StrAppend(&out, ",\"st\":", static_cast<int>(done.reply.status),
                    ",\"rev\":", done.reply.revision.value(),
                    ",\"rows\":", WrittenList(done.reply.rows, [](const ReplyRow& row) {
                      return absl::StrCat(
                          "{\"k\":", Quoted(row.key), ",\"ver\":", Written(row.version),
                          ",\"v\":", Written(row.value), WrittenExpiry(row.expiry_ms), "}");
                    }));
    if (!done.reply.results.empty())
      absl::StrAppend(&out, ",\"results\":", Quoted(done.reply.results));
    if (done.reply.continuation) {
      absl::StrAppend(&out, ",\"next\":", Quoted(*done.reply.continuation));
    }
    absl::StrAppend(&out, ",\"w\":{\"era\":0,\"index\":", done.serial.value(), "}");
  }
  if (done.eventual) out.append(",\"eventual\":true");
  absl::StrAppend(&out, ",\"node\":", done.node.value(), "}\n");
}

std::string WrittenEras(const BasedEras& eras) {
  std::string list;
  for (const auto& [group, own] : eras) {
    for (const BasedEra& era : own) {
      absl::StrAppend(&list, list.empty() ? "" : ",", "{\"ns\":", group.value(),
                      ",\"era\":", era.era, ",\"index\":", era.at.value(),
                      ",\"rev\":", era.revision.value(), "}");
    }
  }
  return list.empty() ? list : absl::StrCat(",\"strong_eras\":[", list, "]");
}

// ---- reading ------------------------------------------------------------------------------------------

// Whether any operation of this kind is ever answered so.
bool CanBe(const Call& call, ReplyStatus status) {
  using enum ReplyStatus;
  if (status == kOk || status >= kTooBig) return true;
  if (HasTransactions(call)) return status == kConditionFailed;
  if (const Read* read = std::get_if<Read>(&call))
    return read->form == Read::Form::kGet && status == kNotFound;
  const KeyTxn* txn = std::get_if<KeyTxn>(&call);
  if (txn == nullptr || txn->form == KeyTxn::Form::kPut) return false;
  if (txn->form == KeyTxn::Form::kDelete || txn->form == KeyTxn::Form::kSetExpiry)
    return status == kNotFound;
  return status == (txn->form == KeyTxn::Form::kIncrement ? kNotANumber : kConditionFailed);
}

// Fields of one object. The first one that is not what it should be is remembered; later ones are zero.
class Fields {
 public:
  explicit Fields(const Json& object) : object_(object) {
    if (!object.is_object()) Fail("not an object");
  }

  bool Has(const char* name) {
    known_.insert(name);
    return object_.is_object() && object_.contains(name);
  }
  // What nobody asked for is not understood.
  void NothingElse() {
    if (failed()) return;
    for (const auto& [name, value] : object_.items()) {
      if (!known_.contains(name)) return Fail(absl::StrCat("unknown field ", Quoted(name)));
    }
  }
  std::uint64_t Number(const char* name) {
    const Json* field = Find(name);
    if (field == nullptr) return 0;
    if (!field->is_number_unsigned()) return Fail(absl::StrCat(name, ": not a whole number")), 0;
    return field->get<std::uint64_t>();
  }
  std::int64_t Signed(const char* name) {
    const Json* field = Find(name);
    if (field == nullptr) return 0;
    if (!field->is_number_integer()) return Fail(absl::StrCat(name, ": not a whole number")), 0;
    return field->get<std::int64_t>();
  }
  // 0 unless it is there.
  std::uint64_t Expiry() { return Has("until") ? Number("until") : 0; }
  // False unless it is there.
  bool Flag(const char* name) {
    if (!Has(name)) return false;
    const Json& field = object_[name];
    if (!field.is_boolean()) return Fail(absl::StrCat(name, ": neither true nor false")), false;
    return field.get<bool>();
  }
  std::string Text(const char* name) {
    const Json* field = Find(name);
    return field == nullptr ? std::string() : TextOf(*field, name);
  }
  std::optional<std::string> TextOrNull(const char* name) {
    const Json* field = Find(name);
    if (field == nullptr || field->is_null()) return std::nullopt;
    return TextOf(*field, name);
  }
  Version VersionAt(const char* name) {
    const Json* field = Find(name);
    if (field == nullptr) return {};
    const bool shaped = field->is_array() && field->size() == 3 &&
                        (*field)[0].is_number_unsigned() && (*field)[1].is_number_unsigned() &&
                        (*field)[2].is_number_unsigned();
    if (!shaped) return Fail(absl::StrCat(name, ": not a version [era, ord, origin]")), Version{};
    const std::uint64_t era = (*field)[0].get<std::uint64_t>();
    const std::uint64_t origin = (*field)[2].get<std::uint64_t>();
    if (era > 0xffff'ffffu || origin > 0xffffu)
      return Fail(absl::StrCat(name, ": too large for a version")), Version{};
    return {.era = static_cast<std::uint32_t>(era),
            .ord = (*field)[1].get<std::uint64_t>(),
            .origin = static_cast<std::uint16_t>(origin)};
  }
  template <class Visit>
  void Each(const char* name, Visit visit) {
    const Json* field = Find(name);
    if (field == nullptr) return;
    if (!field->is_array()) return Fail(absl::StrCat(name, ": not a list"));
    for (const Json& item : *field) {
      Fields fields(item);
      visit(fields);
      fields.NothingElse();
      if (fields.failed()) return Fail(absl::StrCat(name, ": ", fields.why()));
    }
  }

  void Fail(std::string why) {
    if (why_.empty()) why_ = std::move(why);
  }
  bool failed() const { return !why_.empty(); }
  const std::string& why() const { return why_; }

 private:
  const Json* Find(const char* name) {
    if (!Has(name)) return Fail(absl::StrCat("field \"", name, "\" is missing")), nullptr;
    return &object_[name];
  }
  // Back from code points below 256 to bytes.
  std::string TextOf(const Json& field, const char* name) {
    if (!field.is_string()) return Fail(absl::StrCat(name, ": not a string")), std::string();
    const auto& utf8 = field.get_ref<const std::string&>();
    std::string bytes;
    for (std::size_t i = 0; i < utf8.size(); ++i) {
      const auto lead = static_cast<unsigned char>(utf8[i]);
      if (lead < 0x80) {
        bytes.push_back(utf8[i]);
      } else if ((lead == 0xc2 || lead == 0xc3) && i + 1 < utf8.size()) {
        const auto low = static_cast<unsigned char>(utf8[++i]);
        bytes.push_back(static_cast<char>(((lead & 3) << 6) | (low & 0x3f)));
      } else {
        return Fail(absl::StrCat(name, ": a code point above 255")), std::string();
      }
    }
    return bytes;
  }

  const Json& object_;
  std::set<std::string_view> known_;  // names that were asked for
  std::string why_;
};

// `twice`: some object has a field twice, and which of the two counts is anybody's guess.
Json ParseOnce(std::string_view line, bool& twice) {
  std::vector<std::set<std::string>> names;
  const auto see = [&](int, Json::parse_event_t event, Json& parsed) {
    if (event == Json::parse_event_t::object_start) names.emplace_back();
    if (event == Json::parse_event_t::object_end) names.pop_back();
    if (event == Json::parse_event_t::key && !names.back().insert(parsed.get<std::string>()).second)
      twice = true;
    return true;
  };
  return Json::parse(line.begin(), line.end(), see, false);
}

KeyTxn ReadBatch(Fields& fields) {
  KeyTxn batch;
  fields.Each("if", [&](Fields& item) {
    KeyCompare& compare = batch.compares.emplace_back(KeyCompare{item.Text("k")});
    if (item.Has("absent") + item.Has("ver") + item.Has("v") != 1) {
      item.Fail("a condition needs exactly one of absent, ver and v");
    } else if (item.Has("absent")) {
      if (!item.Flag("absent")) item.Fail("absent: must be true or omitted");
    } else if (item.Has("ver")) {
      compare.version = item.VersionAt("ver");
    } else {
      compare.value = item.Text("v");
    }
  });
  fields.Each("do", [&](Fields& item) {
    batch.writes.push_back(
        {.key = item.Text("k"), .value = item.TextOrNull("v"), .expiry_ms = item.Expiry()});
  });
  return batch;
}

KeyTxn ReadKeyTxn(KeyTxn::Form form, Fields& fields) {
  if (form == KeyTxn::Form::kBatch) return ReadBatch(fields);
  if (form == KeyTxn::Form::kEncoded) return KeyTxn::Encoded(fields.Text("batch"));
  KeyTxn txn = KeyTxn::OnKey(form, {fields.Text("k")});
  if (form == KeyTxn::Form::kCas) txn.compares.front().value = fields.TextOrNull("exp");
  if (form == KeyTxn::Form::kCasVersion) txn.compares.front().version = fields.VersionAt("exp");
  if (form == KeyTxn::Form::kIncrement) txn.by = fields.Signed("by");
  if (txn.is_put()) txn.writes.front().value = fields.Text("v");
  if (txn.is_put() || form == KeyTxn::Form::kSetExpiry)
    txn.writes.front().expiry_ms = fields.Expiry();
  return txn;
}

Call ReadCall(Fields& fields) {
  const std::string f = fields.Text("f");
  const bool stale = fields.Flag("stale");
  if (const auto code = std::find(kFormCodes.begin(), kFormCodes.end(), f);
      code != kFormCodes.end())
    return ReadKeyTxn(static_cast<KeyTxn::Form>(code - kFormCodes.begin()), fields);
  if (f == "get") return Read{.key = fields.Text("k"), .stale = stale};
  if (f == "scan")
    return Read{Read::Form::kRange,
                fields.Text("from"),
                fields.Text("to"),
                fields.Number("limit"),
                "",
                stale};
  if (f == "txn_read")
    return Read{.form = Read::Form::kEncoded, .encoded = fields.Text("batch"), .stale = stale};
  if (f == "open") return SessionOpening{};
  fields.Fail(absl::StrCat("unknown operation ", Quoted(f)));
  return SessionOpening{};
}

void ReadReply(Fields& fields, Completion& completion) {
  const std::uint64_t status = fields.Number("st");
  if (status < 1 || status > static_cast<std::uint64_t>(ReplyStatus::kOverQuota))
    fields.Fail("st: no such status");
  completion.reply.status = static_cast<ReplyStatus>(status);
  completion.reply.revision = Revision(fields.Number("rev"));
  fields.Each("rows", [&](Fields& row) {
    completion.reply.rows.push_back({.key = row.Text("k"),
                                     .version = row.VersionAt("ver"),
                                     .value = row.TextOrNull("v"),
                                     .expiry_ms = row.Expiry()});
  });
  if (fields.Has("results")) completion.reply.results = fields.Text("results");
  if (fields.Has("next")) completion.reply.continuation = fields.Text("next");
  if (!fields.Has("w")) fields.Fail("field \"w\" is missing");
}

class Reader {
 public:
  absl::Status TakeLine(std::string_view line, std::size_t number) {
    bool twice = false;
    const Json json = ParseOnce(line, twice);
    if (json.is_discarded()) return Wrong(number, "not a JSON object (truncated?)");
    if (twice) return Wrong(number, "the same field twice");
    Fields fields(json);
    if (!fields.failed()) Take(json, fields);
    fields.NothingElse();
    return fields.failed() ? Wrong(number, fields.why()) : absl::OkStatus();
  }

  // After line `number`.
  absl::StatusOr<History> Finish(std::size_t number) && {
    if (!header_seen_) return Wrong(1, "an empty file");
    if (promised_ && seen_ != *promised_) {
      return Wrong(number, absl::StrCat(seen_ < *promised_ ? "truncated after " : "ends after ",
                                        seen_, " events; the header says ", *promised_));
    }
    return std::move(history_);
  }

  static absl::Status Wrong(std::size_t number, const std::string& why) {
    return absl::InvalidArgumentError(absl::StrCat("line ", number, ": ", why));
  }

 private:
  void Take(const Json& json, Fields& fields) {
    if (!header_seen_) return TakeHeader(fields);
    ++seen_;
    const Process process(fields.Number("p"));
    const std::string type = fields.Text("ty");
    if (type == "invoke") return TakeInvocation(process, fields);
    Completion completion;
    if (type == "ok") {
      completion.outcome = OutcomeClass::kOk;
    } else if (type == "fail") {
      completion.outcome = OutcomeClass::kFail;
    } else if (type == "info") {
      completion.outcome = OutcomeClass::kInfo;
    } else {
      return fields.Fail(absl::StrCat("unknown type ", Quoted(type)));
    }
    TakeCompletion(process, json, fields, std::move(completion));
  }

  void TakeHeader(Fields& fields) {
    if (!fields.Has("quorate_history")) {
      return fields.Fail("not a Quorate history header; other JSON formats are not supported");
    }
    if (fields.Number("quorate_history") != 1) fields.Fail("not a history of format 1");
    history_.header.seed = fields.Number("seed");
    history_.header.commit = fields.Text("commit");
    history_.header.scenario = fields.Text("scenario");
    history_.header.shares_entries = fields.Flag("shares_entries");
    if (fields.Has("events")) promised_ = fields.Number("events");
    if (fields.Has("strong_eras"))
      fields.Each("strong_eras", [this](Fields& era) { TakeEra(era); });
    header_seen_ = true;
  }

  void TakeEra(Fields& fields) {
    const std::uint64_t group = fields.Number("ns");
    const std::uint64_t number = fields.Number("era");
    if (std::max(group, number) > 0xffff'ffffu) return fields.Fail("ns or era: too large");
    const BasedEra era{static_cast<std::uint32_t>(number), Index(fields.Number("index")),
                       Revision(fields.Number("rev"))};
    std::vector<BasedEra>& eras = history_.based_eras[GroupId(static_cast<std::uint32_t>(group))];
    if (!eras.empty() && (era.era <= eras.back().era || era.revision <= eras.back().revision))
      return fields.Fail("the eras of a namespace are not in ascending order");
    eras.push_back(era);
  }

  void TakeInvocation(Process process, Fields& fields) {
    Operation op;
    op.process = process;
    op.call = ReadCall(fields);
    const std::uint64_t group = fields.Number("ns");
    if (group > 0xffff'ffffu) fields.Fail("ns: too large");
    op.group = GroupId(static_cast<std::uint32_t>(group));
    if (fields.Has("s")) op.session = SessionId(fields.Number("s"));
    if (fields.Has("q")) op.seq = SessionSeq(fields.Number("q"));
    op.event = fields.Number("i");
    op.ns = fields.Signed("t");
    op.invoked = next_;
    next_ = Next(next_);
    if (!open_.emplace(process, history_.operations.size()).second) {
      fields.Fail(absl::StrCat("process ", process.value(), " has an operation open"));
    }
    history_.operations.push_back(std::move(op));
  }

  void TakeCompletion(Process process, const Json& json, Fields& fields, Completion completion) {
    const auto open = open_.find(process);
    if (open == open_.end()) {
      return fields.Fail(absl::StrCat("process ", process.value(), " has no operation open"));
    }
    completion.event = fields.Number("i");
    completion.ns = fields.Signed("t");
    completion.eventual = fields.Flag("eventual");
    const std::uint64_t node = fields.Number("node");
    if (node > 0xffff'ffffu) fields.Fail("node: too large");
    completion.node = NodeId(static_cast<std::uint32_t>(node));
    if (completion.outcome == OutcomeClass::kOk) {
      ReadReply(fields, completion);
      if (fields.failed()) return;
      if (!CanBe(history_.operations[open->second].call, completion.reply.status))
        return fields.Fail("st: not a valid status for this operation");
      Fields serial(json["w"]);
      serial.Number("era");
      completion.serial = Index(serial.Number("index"));
      serial.NothingElse();
      if (serial.failed()) return fields.Fail(absl::StrCat("w: ", serial.why()));
    }
    Operation& op = history_.operations[open->second];
    op.completed = next_;
    next_ = Next(next_);
    op.completion = std::move(completion);
    open_.erase(open);
  }

  bool header_seen_ = false;
  std::optional<std::uint64_t> promised_;  // events, by the header
  std::uint64_t seen_ = 0;                 // events
  History history_;
  Place next_;
  absl::btree_map<Process, std::size_t> open_;
};

}  // namespace

std::string WriteHistory(const History& history) {
  struct Line {
    Place place;
    const Operation* op;
    bool completes;
  };
  std::vector<Line> lines;
  for (const Operation& op : history.operations) {
    lines.push_back({op.invoked, &op, false});
    if (op.completion && op.completed != kNoPlace) lines.push_back({op.completed, &op, true});
  }
  std::sort(lines.begin(), lines.end(),
            [](const Line& a, const Line& b) { return a.place < b.place; });
  std::string out =
      absl::StrCat("{\"quorate_history\":1,\"seed\":", history.header.seed,
                   ",\"commit\":", Quoted(history.header.commit),
                   ",\"scenario\":", Quoted(history.header.scenario),
                   history.header.shares_entries ? ",\"shares_entries\":true" : "",
                   WrittenEras(history.based_eras), ",\"events\":", lines.size(), "}\n");
  for (const Line& line : lines) {
    if (line.completes) {
      WriteCompletion(*line.op, out);
    } else {
      WriteInvocation(*line.op, out);
    }
  }
  return out;
}

absl::StatusOr<History> ReadHistory(std::string_view text) {
  Reader reader;
  std::size_t number = 0;
  while (!text.empty()) {
    ++number;
    const std::string_view line = text.substr(0, text.find('\n'));
    const bool has_newline = line.size() < text.size();
    text.remove_prefix(line.size() + (has_newline ? 1 : 0));
    if (line.find_first_not_of(" \t\r") == std::string_view::npos) continue;
    // The closing brace shows that the last line is complete.
    if (!has_newline && !Json::accept(line))
      return Reader::Wrong(number, "truncated: no end of line");
    if (const absl::Status status = reader.TakeLine(line, number); !status.ok()) return status;
  }
  return std::move(reader).Finish(number);
}

}  // namespace quorate::sim
