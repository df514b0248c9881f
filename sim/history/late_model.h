// sim/history/late_model.h — what a namespace's log must do with late writes.
//
// Model: written from the contracts in engine/late/, whose codecs it shares. It has no ranks in rows.
//   Instead it remembers the last put and the highest delete of every key for as long as any era is open, whatever is collected.
//   It counts markers only to tell when they are dropped.
// Not modelled: the bytes of the markers and of the list, and the markers of the tombstones that a strong era inherits.
#pragma once
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/functional/function_ref.h"
#include "engine/eventual/collect.h"
#include "engine/late/entry.h"
#include "engine/late/submitter.h"
#include "engine/mode/switch.h"
#include "sim/history/call.h"
#include "sim/history/reference_txn.h"

namespace quorate::sim {

KeyWrite KeyWriteOf(const EventualWrite& write);

// Whether its result promises nothing that another node could contradict.
bool IsPlainTxn(const Txn& txn);
// It is plain, apart from the writes that last-writer-wins hashes allow.
bool SuitsFallback(Txn txn);

class LateModel {
 public:
  // By the version that the write was made with, and its key.
  using List = std::map<std::pair<Version, std::string>, KeyWrite>;
  struct Summary {
    std::set<std::pair<std::uint32_t, NodeId>> debts = {};  // by era
    FallbackPolicy policy = {};
    std::uint32_t policy_era = 0;
    std::uint64_t applied = 0;
    std::uint64_t listed = 0;
    friend bool operator==(const Summary&, const Summary&) = default;

    bool Allows(std::uint32_t era) const { return policy.is_allowed && era == policy_era; }
    bool IsOpen(std::uint32_t era) const;
    bool is_open() const { return policy.is_allowed || !debts.empty(); }
  };
  struct Event {
    enum class Kind : std::uint8_t {
      kLeftOut,  // a switch has ended the era without some members
      kAllowed,  // fallback
      kSettled,  // `node` no longer owes the era
      kSkipped,  // the undecided entries up to `dot` are given up as unreadable
      kDecided,  // `entry`
    };
    Kind kind = Kind::kDecided;
    Index index;
    std::uint32_t era = 0;
    NodeId node = {};
    OriginAt dot = {};
    OriginEntry entry = {};
    std::vector<KeyWrite> changes = {};  // what clients can see of it
    Revision revision = {};              // after them
    std::set<std::string> losers = {};   // the keys whose writes a rank or the floor has listed
    bool is_version7 = false;
  };
  // What has happened to a key while an era was open, or before that in an eventual era that is open.
  struct Touch {
    enum class Kind : std::uint8_t { kPut, kDelete, kRefresh, kEventual };
    Kind kind;
    Version version;  // of an eventual write or refresh, or else of the command
  };
  // The namespace at the entry that is being applied.
  struct Context {
    Index index;
    const ModeState& mode;
    bool has_history;
    absl::FunctionRef<std::optional<ModelRow>(const std::string& key)> row;
    absl::FunctionRef<Revision(const std::vector<KeyWrite>& changes)> store;
  };

  explicit LateModel(const KvLimits& limits) : limits_(limits) {}

  // ---- entries
  void Apply(const Context& context, std::string_view payload);
  // `ending`: the mode before the step that completes a switch.
  void OnRelease(Index index, const Release& release);
  void OnComplete(Index index, const ModeState& ending, const SwitchStep& step);
  void OnRebase(const EraOutcome& merged);
  void OnCollect(const Version& upto, bool is_remembered);
  // An ordinary strong put or delete, even of an absent key. `refreshed`: the version of the value, if it keeps that.
  void OnWrite(const std::string& key, const Version& version, bool is_delete,
               const std::optional<Submitter>& of_plain_write = {}, const Version& refreshed = {});
  void OnExpiredRowRemoved(const std::string& key, bool has_expiry_markers);
  void EndEntry();
  void OnRangeDeleted(const Version& version);

  // ---- questions
  const Summary& now() const { return now_; }
  const Summary& At(Index index) const { return std::prev(summaries_.upper_bound(index))->second; }
  bool IsFull() const;
  // Whether a later fallback write of that node is decided. Version 7 assumes so once a cursor of that node is forgotten.
  bool IsOvertaken(std::uint32_t era, const Submitter& submitter) const;
  const std::map<std::string, std::vector<Touch>>& touches() const { return touches_; }
  // Whether the marker of an expiry of this key was dropped.
  bool MayHaveForgotten(const std::string& key) const { return forgotten_.contains(key); }
  // The latest version up to which keys may have been deleted without a trace.
  const Version& floor() const { return floor_.first; }
  const std::vector<Event>& events() const { return events_; }
  // Whether an entry in (after, upto] concerns late writes.
  bool HasEntryBetween(Index after, Index upto) const;
  // nullopt: the entry is of another kind.
  std::optional<LateStatus> StatusAt(Index index) const;
  List ListAt(Index index) const;
  // The last entry that is decided by then, or in the cut.
  // Whether the late writes of a restored node in this era are still sure to be decided.
  bool Remembers(std::uint32_t era) const;
  OriginSeq CursorAt(std::uint32_t era, WriterId origin, Index index) const;
  std::optional<Index> DecidedAt(std::uint32_t era, OriginAt dot) const;

 private:
  using Rank = std::pair<Version, Version>;
  struct LastWrite {
    Rank rank;
    Version stored;     // from which on other nodes could see it
    Version made = {};  // {}: it is an ordinary strong write
    bool is_delete = false;
    bool is_late = false;
    Version foreign = {};    // of another node's value, which it has only refreshed
    bool is_marked = false;  // a late delete that has left a marker
  };
  struct MarkerSets {
    using Set = std::map<std::string, Rank>;
    // Returns the markers that are dropped to make space.
    Set Add(const std::string& key, const Rank& rank, const KvLimits& limits);
    bool Has(const std::string& key) const { return current.contains(key) || old.contains(key); }

    Set current;
    Set old;
  };
  struct Record {
    Index listed;
    std::optional<Index> cleared;
    List::value_type write;
  };

  LateStatus Run(const Context& context, const LateWrites& late);
  LateStatus Run(const Context& context, const SettleDebt& settle);
  LateStatus Run(const Context& context, const CancelDebts& cancel);
  LateStatus Run(const Context& context, const SetFallback& set);
  LateStatus Run(const Context& context, const SetLeaving& leaving);
  LateStatus Run(const Context& context, const ClearLateList& clear);
  void SetDebtors(Index index, std::uint32_t era, const NodeSet& nodes);
  void MoveCursor(Index index, const LateWrites& late, const OriginPlace& to);
  // Adds the outcome to the event.
  void Judge(const Context& context, const Version& made, const EventualWrite& write, Event& event);
  LastWrite LastWriteOf(const std::string& key, const std::optional<ModelRow>& row) const;
  void SetLastWrite(const std::string& key, const LastWrite& write);
  // The version by which a fallback refresh of this value ranks.
  Version JustAfter(const Version& value) const;
  bool HadSeen(const Version& made, const EventualWrite& write, const LastWrite& last) const;
  void AddMarker(const std::string& key, const Rank& rank);
  void KeepMarker(const std::string& key, const Rank& rank);
  void AddRecord(Index index, const Version& made, const KeyWrite& write);

  KvLimits limits_;
  Summary now_;
  std::map<Index, Summary> summaries_ = {{Index(), Summary()}};  // since that index
  std::map<Index, LateStatus> statuses_;
  std::vector<Event> events_;
  std::vector<Record> records_;
  std::set<List::key_type> in_list_;
  std::map<std::string, LastWrite> last_puts_;
  std::map<std::string, LastWrite> deletes_;
  std::map<std::string, std::vector<Touch>> touches_;
  MarkerSets expiry_markers_;
  std::set<std::string> forgotten_;
  Rank floor_;
  MarkerSets delete_markers_;
  std::map<std::string, Rank>
      deleted_[2];     // by the current entry: without a submitter, and with one
  Version collected_;  // in the current eventual era
  std::set<std::uint32_t> eventual_eras_;  // that have ended
  std::set<std::uint32_t> fallback_eras_;
  std::map<std::uint32_t, Index> owed_since_;
  std::set<std::uint32_t> stored_cuts_;
  std::uint64_t policy_changes_ = 0;
  NodeSet leaving_;
  std::size_t displaced_bytes_ = 0;  // by this entry
  struct Cursors {
    std::map<NodeId, OriginPlace> by_branch;
    std::map<Index, OriginSeq> furthest = {{Index(), OriginSeq()}};  // since that index
  };
  std::map<std::pair<std::uint32_t, WriterId>, Cursors> cursors_;
};

}  // namespace quorate::sim
