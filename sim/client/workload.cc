#include "sim/client/workload.h"

#include <algorithm>

namespace quorate::sim {
namespace {

// Order is that of `shares_`.
enum class Kind : std::uint8_t {
  kPut,
  kGet,
  kStaleGet,
  kCas,
  kCasVersion,
  kPutIfAbsent,
  kExpiringPut,
  kSetExpiry,
  kIncrement,
  kDelete,
  kBatch,
  kRange,
  kTransfer,
  kDropNamespace,
  kSwitchMode,
  kSetQuota,
  kReplaceMember,
  kLateOrder,
};

}  // namespace

Workload::Workload(const RunConfig& config, ChoiceSeed seed, std::uint32_t client)
    : config_(config), client_(client), names_(config, seed) {
  const WorkloadConfig& work = config.workload;
  const std::uint64_t entity = ClientKey(client);
  keys_ =
      SkewTable(static_cast<std::uint64_t>(std::max<std::int64_t>(work.keys, 1)), work.skew_parts);
  shares_ = {work.put,
             work.get,
             work.stale_get,
             work.cas,
             work.cas_version,
             work.put_if_absent,
             work.expiring_put,
             work.set_expiry,
             work.increment,
             work.del,
             work.batch,
             work.range,
             work.transfer,
             work.drop_namespace,
             work.switch_mode,
             work.set_quota,
             work.replace_member,
             work.allow_fallback + work.deny_fallback + work.start_fallback +
                 work.clear_late_writes + work.lww_hashes};
  if (std::all_of(shares_.begin(), shares_.end(), [](std::int64_t share) { return share == 0; }))
    shares_[0] = 1;
  sights_.resize(config.namespaces.size());
  kind_ = Choice(seed, "client.kind", entity);
  key_ = Choice(seed, "client.key", entity);
  value_size_ = Choice(seed, "client.value_size", entity);
  detail_ = Choice(seed, "client.detail", entity);
  where_ = Choice(seed, "client.namespace", entity);
  ttl_ = Choice(seed, "client.ttl", entity);
}

Workload::Workload(const RunConfig& config, ChoiceSeed seed, std::uint32_t client, std::int64_t nth)
    : config_(config),
      client_(client),
      names_(config, seed),
      pipelines_(std::make_unique<PipelineGenerator>(config, seed, nth, client)) {}

std::string Workload::NewValue() {
  std::string value = ClientName(client_) + "." + std::to_string(++values_);
  const auto size = static_cast<std::size_t>(value_size_.From(config_.workload.value_bytes));
  if (value.size() < size) value.append(size - value.size(), '.');
  return value;
}

std::uint64_t Workload::NewExpiry(WallTime date) {
  return static_cast<std::uint64_t>((date.ns + ttl_.From(config_.workload.ttl_ns)) / 1'000'000);
}

Workload::Sight& Workload::SightOf(std::size_t name_space, const std::string& key) {
  std::vector<Sight>& sights = sights_[name_space];
  if (sights.empty()) sights.resize(keys_.size());
  return sights.at(names_.NumberOf(key).value_or(sights.size()));
}

bool Workload::IsOwnKey(const std::string& key) const {
  return names_.NumberOf(key).value_or(keys_.size()) < keys_.size();
}

KeyTxn Workload::MakeBatch(std::size_t name_space, WallTime date) {
  KeyTxn batch;
  const std::uint64_t bits = detail_.Bits();
  if (Below(bits, 2) == 0) {
    KeyCompare& compare = batch.compares.emplace_back(KeyCompare{KeyName(PickKey())});
    const Sight& sight = SightOf(name_space, compare.key);
    const std::uint64_t form = Below(Mix(bits), 3);
    if (sight.seen && sight.version != Version{} && form == 0) {
      compare.version = sight.version;
    } else if (sight.seen && sight.value && form == 1) {
      compare.value = sight.value;
    }
  }
  const std::int64_t writes =
      detail_.Between(1, std::max<std::int64_t>(1, config_.workload.batch_size));
  for (std::int64_t i = 0; i < writes; ++i) {
    const std::string key = KeyName(PickKey());
    const bool erase = detail_.Below(6) == 0;
    batch.writes.push_back(
        KeyWrite{key, erase ? std::nullopt : std::optional<std::string>(NewValue())});
    if (!erase && config_.workload.expiring_put > 0 && ttl_.Below(4) == 0)
      batch.writes.back().expiry_ms = NewExpiry(date);
  }
  return batch;
}

Read Workload::MakeRange() {
  Read range{Read::Form::kRange};
  const std::uint64_t a = PickKey();
  const std::uint64_t b = detail_.Below(keys_.size());
  range.key = KeyName(std::min(a, b));
  if (detail_.Below(4) != 0) range.to = KeyName(std::max(a, b) + 1);
  const std::int64_t most = std::max<std::int64_t>(1, config_.workload.range_limit);
  range.limit = detail_.Below(8) == 0 ? 0 : static_cast<std::uint64_t>(detail_.Between(1, most));
  return range;
}

// What all keys would fill, or less; a quarter of them are no limit.
Quota Workload::MakeQuota() {
  const std::uint64_t form = detail_.Below(4);
  const std::uint64_t rows = 1 + detail_.Below(keys_.size());
  const auto value_bytes =
      static_cast<std::uint64_t>(value_size_.From(config_.workload.value_bytes));
  const std::uint64_t bytes = rows * (KeyName(0).size() + value_bytes);
  return {form % 2 == 1 ? rows : 0, form >= 2 ? bytes : 0};
}

ScriptedOperation Workload::Next(std::optional<std::size_t> name_space, bool serving, WallTime date,
                                 DrawMembers draw_members) {
  ScriptedOperation wanted;
  wanted.name_space =
      name_space ? *name_space : static_cast<std::size_t>(where_.Below(config_.namespaces.size()));
  std::vector<std::int64_t> shares = shares_;
  const std::uint64_t kind_bits = kind_.Bits();
  for (const Kind disturbs : {Kind::kTransfer, Kind::kDropNamespace, Kind::kSwitchMode,
                              Kind::kSetQuota, Kind::kReplaceMember, Kind::kLateOrder}) {
    if (serving) shares[static_cast<std::size_t>(disturbs)] = 0;
  }
  const bool nothing_left =
      std::all_of(shares.begin(), shares.end(), [](std::int64_t share) { return share == 0; });
  if (nothing_left) shares[static_cast<std::size_t>(Kind::kPut)] = 1;
  const auto kind = static_cast<Kind>(PickWeighted(shares, kind_bits));
  if (kind == Kind::kTransfer) {
    wanted.what = ScriptedTransfer{NodeId(static_cast<std::uint32_t>(
        detail_.Below(static_cast<std::uint64_t>(config_.cluster.nodes) + 1)))};
    return wanted;
  }
  if (kind == Kind::kDropNamespace) {
    wanted.what = ScriptedDrop{};
    return wanted;
  }
  if (kind == Kind::kSwitchMode) {
    wanted.what = ScriptedSwitch{};
    return wanted;
  }
  if (kind == Kind::kSetQuota) {
    wanted.what = ScriptedQuota{MakeQuota()};
    return wanted;
  }
  if (kind == Kind::kReplaceMember) {
    wanted.what = ScriptedMembers{draw_members(detail_.Bits())};
    return wanted;
  }
  if (kind == Kind::kLateOrder) {
    wanted.what = ScriptedLateOrder{};
    return wanted;
  }
  if (kind == Kind::kBatch) {
    wanted.what = MakeBatch(wanted.name_space, date);
    return wanted;
  }
  if (kind == Kind::kRange) {
    wanted.what = MakeRange();
    return wanted;
  }
  std::string key = KeyName(PickKey());
  const Sight& sight = SightOf(wanted.name_space, key);
  const bool may_meet_number =
      kind == Kind::kGet || kind == Kind::kDelete || kind == Kind::kSetExpiry;
  const bool takes_number =
      kind == Kind::kIncrement
          ? detail_.Below(12) != 0
          : may_meet_number && config_.workload.increment > 0 && detail_.Below(8) == 0;
  if (takes_number) key.replace(0, 1, "n");
  using Form = KeyTxn::Form;
  switch (kind) {
    case Kind::kPut:
      wanted.what = KeyTxn::OnKey(Form::kPut, {key, NewValue()});
      break;
    case Kind::kGet:
    case Kind::kStaleGet:
      wanted.what = Read{.key = key, .stale = kind == Kind::kStaleGet};
      break;
    case Kind::kCas:
      wanted.what = KeyTxn::OnKey(Form::kCas, {key, NewValue()}, sight.value);
      break;
    case Kind::kCasVersion:
      wanted.what = KeyTxn::OnKey(Form::kCasVersion, {key, NewValue()}, {}, sight.version);
      break;
    case Kind::kPutIfAbsent:
      wanted.what = KeyTxn::OnKey(Form::kPutIfAbsent, {key, NewValue()});
      break;
    case Kind::kExpiringPut:
      wanted.what = KeyTxn::OnKey(Form::kPut, {key, NewValue(), NewExpiry(date)});
      break;
    case Kind::kSetExpiry:
      wanted.what =
          KeyTxn::OnKey(Form::kSetExpiry, {key, {}, ttl_.Below(3) == 0 ? 0 : NewExpiry(date)});
      break;
    case Kind::kIncrement:
      wanted.what = KeyTxn{Form::kIncrement, {}, {{key}}, detail_.Between(-3, 9)};
      break;
    case Kind::kDelete:
      wanted.what = KeyTxn::OnKey(Form::kDelete, {key});
      break;
    case Kind::kBatch:
    case Kind::kRange:
    case Kind::kTransfer:
    case Kind::kDropNamespace:
    case Kind::kSwitchMode:
    case Kind::kSetQuota:
    case Kind::kReplaceMember:
    case Kind::kLateOrder:
      break;
  }
  return wanted;
}

void Workload::Learn(std::size_t name_space, const Call& call, const KvReply& reply) {
  for (const ReplyRow& row : reply.rows) {
    if (!IsOwnKey(row.key)) continue;
    Sight& sight = SightOf(name_space, row.key);
    sight.seen = true;
    sight.version = row.version;
    sight.value = row.value;
  }
  // A write's reply does not repeat the value.
  const KeyTxn* txn = std::get_if<KeyTxn>(&call);
  if (txn == nullptr || reply.status != ReplyStatus::kOk) return;
  if (txn->has_one_key() && !txn->is_put()) return;
  for (const KeyWrite& write : txn->writes) SightOf(name_space, write.key).value = write.value;
}

}  // namespace quorate::sim
