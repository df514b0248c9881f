#include "engine/raft/outbox.h"

namespace quorate {

PersistSeq Outbox::Record(LogRecord record) {
  records_.push_back(std::move(record));
  return Next(last_seq_);
}

void Outbox::Emit(Effect effect) { effects_.push_back(std::move(effect)); }

void Outbox::ClearEffects() { effects_.clear(); }

void Outbox::BeginStep() { effects_.emplace_back(Persist{}); }

void Outbox::KeepOnlyReplies() {
  records_.clear();
  const auto is_no_reply = [](const Effect& one) { return !std::holds_alternative<Reply>(one); };
  effects_.erase(std::remove_if(std::next(effects_.begin()), effects_.end(), is_no_reply),
                 effects_.end());
}

const Persist* Outbox::EndStep() {
  INVARIANT(std::holds_alternative<Persist>(effects_.front()));
  if (records_.empty()) {
    effects_.erase(effects_.begin());
    return nullptr;
  }
  last_seq_ = Next(last_seq_);
  effects_.front() = Persist{.seq = last_seq_, .records = std::exchange(records_, {})};
  return &std::get<Persist>(effects_.front());
}

}  // namespace quorate
