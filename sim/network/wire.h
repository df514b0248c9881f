// sim/network/wire.h — everything that travels: frames between nodes, requests and answers of clients.
//
// Model: what is sent goes through the network's links and becomes an event for each arrival. On a sampled
//   share of frames, and on every frame that the network spoils, the real codec runs: what is decoded must be
//   what was encoded, and a spoiled frame must be refused.
// Violations: I-56 a frame that does not survive encoding and decoding; CODEC-1 a spoiled one that does.
// Units: bytes are those on the wire, about. Errors: none.
#pragma once
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "engine/effect.h"
#include "net/peer/frame.h"
#include "sim/network/message_filter.h"
#include "sim/network/messages.h"
#include "sim/network/sim_net.h"
#include "sim/shared/shared.h"

namespace quorate::sim {

class Wire {
 public:
  // `clients` endpoints besides the nodes.
  Wire(Shared& shared, std::size_t clients);

  SimNet& net() { return net_; }
  const SimNet& net() const { return net_; }
  Endpoint EndpointOf(const LinkEnd& end) const;
  LinkName NameOfLink(Endpoint from, Endpoint to) const;
  std::vector<DirectedLink> EndpointsOf(const std::vector<LinkName>& links) const;

  // `observer` sees each frame as it is sent.
  void ObserveFrames(std::function<void(const Frame&)> observer) {
    observer_ = std::move(observer);
  }
  // It applies to frames as they arrive, until it ends or their link is healed.
  void AddFilter(MessageFilter filter) { filters_.push_back(std::move(filter)); }
  void Send(Frame frame);
  // For a sender that the checkers do not follow.
  void Send(Frame frame, const FrameLabel& label);
  void Send(ClientCall call);
  void Send(ClientAnswer answer);

  // What an event of kind kFrame, kRequest or kAnswer brought; nullopt: it was lost on the way. Once an event.
  std::optional<Frame> TakeFrame(std::uint32_t slot);
  std::optional<ClientCall> TakeCall(std::uint32_t slot);
  std::optional<ClientAnswer> TakeAnswer(std::uint32_t slot);
  // Before it is taken.
  FrameLabel LabelOf(std::uint32_t slot) { return frames_.at(slot).label; }
  // For the trace, before it is taken: "n1>n2 batch … (sent 0.125000000)".
  std::string TellFrame(std::uint32_t slot);

 private:
  template <class Body>
  struct Flight {
    Body body;
    Endpoint from = 0;
    Endpoint to = 0;
    std::uint32_t bytes = 0;
    std::optional<std::uint64_t> spoil;
    std::int64_t sent_ns = 0;
    bool is_delayed = false;  // by a filter
    FrameLabel label = {};    // of a frame
  };
  template <class Body>
  void Dispatch(Slab<Flight<Body>>& slab, Flight<Body> flight, Event event);
  template <class Body>
  std::optional<Flight<Body>> Take(Slab<Flight<Body>>& slab, std::uint32_t slot);
  // Returns whether anything is left of the frame.
  bool ApplyFilters(Flight<Frame>& flight);
  std::optional<Frame> ThroughCodec(Flight<Frame> flight);
  void SetLinks(std::size_t clients);
  void SetScript(const Script& script);

  Shared& shared_;
  SimNet net_;
  Slab<Flight<Frame>> frames_;
  Slab<Flight<ClientCall>> calls_;
  Slab<Flight<ClientAnswer>> answers_;
  std::vector<Choice> codec_;  // by receiver
  std::function<void(const Frame&)> observer_;
  std::vector<MessageFilter> filters_;
};

}  // namespace quorate::sim
