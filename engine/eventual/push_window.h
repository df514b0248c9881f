// engine/eventual/push_window.h — how much of the own log this node may have in flight to one peer.
//
// Model: a peer is *replicated* to, within a window, or *probed* with one message at a time. A new link, a timeout and a
//   reported gap each go back to what the peer holds, and start probing. An acknowledgement of new entries ends it.
// Units: `held` is how much of the own log the peer has acknowledged. The window is limited in entries and in bytes.
// Time: monotonic. The timeout doubles up to `EraOptions::resend_most`.
#pragma once
#include <cstddef>
#include <cstdint>
#include <string>

#include "engine/base/time.h"
#include "engine/eventual/options.h"
#include "engine/eventual/origin_log.h"

namespace quorate {

class PushWindow {
 public:
  enum class State : std::uint8_t { kReplicating, kProbing };
  struct Report {
    OriginSeq held_before;
    OriginSeq held;
    bool has_gap = false;  // entries arrived that do not continue the peer's log
  };

  void OnLinkUp(const EraOptions& options, OriginSeq held);
  void OnReport(const EraOptions& options, MonoTime now, const Report& report);
  // The peer has lost entries that it had acknowledged.
  void OnPeerHoldsLess();
  // This node has a new own log.
  void OnNewLog(OriginSeq held);
  // The peer pulls the entries after `after`. Returns whether those of the own log must be sent in reply, as pushes fail.
  bool OnPull(OriginSeq after, OriginSeq held);
  // Goes back to `held` if the timeout has passed.
  void CheckTimeout(const EraOptions& options, MonoTime now, const OriginLog& log, OriginSeq held);
  void CancelTimeout() { resend_at_ = kNever; }
  // How many entries after `sent` may be sent now. 0 also if there are none, or if they have been compacted.
  std::size_t Capacity(const EraOptions& options, const OriginLog& log, OriginSeq held) const;
  // Requires: last > sent.
  void OnSent(MonoTime now, OriginSeq last);

  State state() const { return state_; }
  OriginSeq sent() const { return sent_; }
  MonoTime resend_at() const { return resend_at_; }
  std::string Render() const;
  friend bool operator==(const PushWindow&, const PushWindow&) = default;

 private:
  std::uint64_t BytesInFlight(const OriginLog& log, OriginSeq held) const;

  State state_ = State::kReplicating;
  OriginSeq sent_;
  bool is_silent_ = false;  // the peer has sent no report without a gap since probing began
  MonoTime resend_at_ = kNever;
  Duration timeout_{};
  bool is_extended_ = false;  // `resend_at_` includes the time to transmit what is in flight
};

}  // namespace quorate
