#include "sim/network/wire.h"

#include <algorithm>
#include <type_traits>
#include <utility>

#include <map>
#include "sim/scenario/zones.h"

namespace quorate::sim {
namespace {

// Clients' links have no capacity, so sizes do not matter there.
constexpr std::size_t kClientItemBytes = 64;

std::string TellFlight(const Frame& frame, std::int64_t sent_ns) {
  return Render(frame) + " (sent " + RenderSeconds(sent_ns) + ")";
}

}  // namespace

Wire::Wire(Shared& shared, std::size_t clients)
    : shared_(shared), net_(shared.seed, static_cast<Endpoint>(shared.nodes + clients)) {
  for (std::uint32_t node = 1; node <= shared.nodes; ++node) {
    const std::uint64_t entity = NodeKey(NodeId(node));
    codec_.emplace_back(shared.seed, "wire.codec", entity);
  }
  if (shared.config.script) {
    SetScript(*shared.config.script);
  } else {
    SetLinks(clients);
    net_.SetQuiet(shared_.config.time);
  }
}

Endpoint Wire::EndpointOf(const LinkEnd& end) const {
  return end.is_client ? shared_.EndpointOfClient(end.number)
                       : shared_.EndpointOf(NodeId(end.number));
}

LinkName Wire::NameOfLink(Endpoint from, Endpoint to) const {
  const auto end = [this](Endpoint at) {
    const bool is_client = at >= shared_.nodes;
    return LinkEnd{is_client, static_cast<std::uint32_t>(is_client ? at - shared_.nodes : at + 1u)};
  };
  return {end(from), end(to)};
}

std::vector<DirectedLink> Wire::EndpointsOf(const std::vector<LinkName>& links) const {
  std::vector<DirectedLink> pairs;
  for (const LinkName& link : links) pairs.emplace_back(EndpointOf(link.from), EndpointOf(link.to));
  return pairs;
}

void Wire::SetScript(const Script& script) {
  std::map<LinkName, std::pair<std::int64_t, std::vector<std::pair<std::uint64_t, FrameFate>>>>
      links;
  for (Endpoint a = 0; a < net_.endpoints(); ++a) {
    for (Endpoint b = 0; b < net_.endpoints(); ++b) {
      const bool of_a_node = a < shared_.nodes || b < shared_.nodes;
      if (a != b && of_a_node) links[NameOfLink(a, b)].first = script.latency_ns;
    }
  }
  for (const ScriptedLink& link : script.links) links[link.link].first = link.latency_ns;
  for (const FrameDeviation& frame : script.frames)
    links[frame.link].second.emplace_back(frame.nth, frame.fate);
  for (auto& [name, link] : links) {
    net_.SetScript(EndpointOf(name.from), EndpointOf(name.to), link.first, std::move(link.second));
  }
}

void Wire::SetLinks(std::size_t clients) {
  const NetworkConfig& config = shared_.config.network;
  for (std::uint32_t a = 1; a <= shared_.nodes; ++a) {
    for (std::uint32_t b = 1; b <= shared_.nodes; ++b) {
      if (a == b) continue;
      const std::uint64_t entity = LinkKey(NodeId(a), NodeId(b));
      LinkParameters link;
      link.latency =
          WithZoneLatency(config.latency_ns.At(entity), shared_.config, {{false, a}, {false, b}});
      link.tail = config.tail_parts.At(entity);
      link.tail_by = config.tail_ns;
      link.loss = config.loss_parts.At(entity);
      link.duplicate = config.duplicate_parts.At(entity);
      link.reorder = config.reorder_parts.At(entity);
      link.reorder_by = config.reorder_by_ns;
      link.corrupt = config.corrupt_parts.At(entity);
      link.capacity_bytes = config.capacity_bytes.At(entity);
      net_.SetLink(shared_.EndpointOf(NodeId(a)), shared_.EndpointOf(NodeId(b)), link, entity);
    }
    for (std::size_t client = 0; client < clients; ++client) {
      const Endpoint here = shared_.EndpointOf(NodeId(a));
      const Endpoint there = shared_.EndpointOfClient(client);
      const std::string node_name = NodeName(NodeId(a));
      const std::string client_name = ClientName(client);
      for (const bool asking : {true, false}) {
        const std::uint64_t entity =
            NameKey(asking ? client_name + ">" + node_name : node_name + ">" + client_name);
        LinkParameters link;
        link.latency = WithZoneLatency(config.client_latency_ns.At(entity), shared_.config,
                                       NameOfLink(here, there));
        link.loss = config.client_loss_parts.At(entity);
        net_.SetLink(asking ? there : here, asking ? here : there, link, entity);
      }
    }
  }
}

template <class Body>
void Wire::Dispatch(Slab<Flight<Body>>& slab, Flight<Body> flight, Event event) {
  const sim::Dispatch dispatch = net_.Send(flight.from, flight.to, flight.bytes, shared_.now());
  flight.sent_ns = shared_.now();
  if constexpr (std::is_same_v<Body, Frame>) {
    if (dispatch.count == 0 && shared_.trace.textual())
      shared_.trace.Say("lost " + TellFlight(flight.body, flight.sent_ns));
  }
  for (std::size_t i = 0; i < dispatch.count; ++i) {
    flight.spoil = dispatch.arrivals[i].spoil;
    event.slot = slab.Put(i + 1 < dispatch.count ? flight : std::move(flight));
    shared_.queue.Push(dispatch.arrivals[i].at, event);
  }
}

template <class Body>
std::optional<Wire::Flight<Body>> Wire::Take(Slab<Flight<Body>>& slab, std::uint32_t slot) {
  Flight<Body> flight = slab.Take(slot);
  if (!net_.OnArrival(flight.from, flight.to, flight.bytes)) return std::nullopt;
  return flight;
}

void Wire::Send(Frame frame) {
  const FrameLabel label = shared_.invariants.LabelOf(SenderOf(frame), ReceiverOf(frame));
  Send(std::move(frame), label);
}

void Wire::Send(Frame frame, const FrameLabel& label) {
  if (observer_) observer_(frame);
  Flight<Frame> flight;
  flight.from = shared_.EndpointOf(SenderOf(frame));
  flight.to = shared_.EndpointOf(ReceiverOf(frame));
  flight.bytes = static_cast<std::uint32_t>(ApproximateBytes(frame));
  flight.label = label;
  flight.body = std::move(frame);
  Event event;
  event.kind = EventKind::kFrame;
  event.node = static_cast<std::uint16_t>(flight.to + 1);
  Dispatch(frames_, std::move(flight), event);
}

void Wire::Send(ClientCall call) {
  Event event;
  event.kind = EventKind::kRequest;
  event.node = static_cast<std::uint16_t>(call.socket->node.value());
  Flight<ClientCall> flight;
  flight.from = shared_.EndpointOfClient(call.socket->reader->client);
  flight.to = shared_.EndpointOf(call.socket->node);
  flight.bytes = static_cast<std::uint32_t>(kClientItemBytes * call.items.size());
  flight.body = std::move(call);
  Dispatch(calls_, std::move(flight), event);
}

void Wire::Send(ClientAnswer answer) {
  Event event;
  event.kind = EventKind::kAnswer;
  event.node = static_cast<std::uint16_t>(answer.socket->reader->client);
  Flight<ClientAnswer> flight;
  flight.from = shared_.EndpointOf(answer.socket->node);
  flight.to = shared_.EndpointOfClient(answer.socket->reader->client);
  flight.bytes = static_cast<std::uint32_t>(kClientItemBytes * answer.results.size());
  flight.body = std::move(answer);
  Dispatch(answers_, std::move(flight), event);
}

std::string Wire::TellFrame(std::uint32_t slot) {
  return TellFlight(frames_.at(slot).body, frames_.at(slot).sent_ns);
}

namespace {

// In memory, such a vector shares its sender's table of sealed logs. The receiver must not see that.
bool HasSealedVector(const PeerMessage& one) {
  if (const auto* const chunk = std::get_if<SnapshotChunk>(&one.message))
    return chunk->name.merged.sealed() || chunk->mode.cut.sealed();
  if (const auto* const reply = std::get_if<SnapshotReply>(&one.message))
    return reply->name.merged.sealed() != nullptr;
  const auto* const gossip = std::get_if<EraGossip>(&one.message);
  if (gossip == nullptr) return false;
  if (const auto* const pull = std::get_if<EraPull>(&gossip->message))
    return pull->have.sealed() != nullptr;
  const auto* const report = std::get_if<EraHave>(&gossip->message);
  return report != nullptr &&
         (report->have.sealed() || (report->refresh_floor && report->refresh_floor->sealed()));
}

}  // namespace

std::optional<Frame> Wire::TakeFrame(std::uint32_t slot) {
  std::optional<Flight<Frame>> flight = Take(frames_, slot);
  if (!flight || !ApplyFilters(*flight)) return std::nullopt;
  const std::int64_t share = shared_.config.checks.codec_parts;
  // Where nothing is left to chance, all or none.
  const bool sampled = share > 0 && (shared_.config.script || codec_[flight->to].Chance(share));
  const auto* const batch = std::get_if<BatchFrame>(&flight->body);
  const bool has_table = batch != nullptr && std::ranges::any_of(batch->messages, HasSealedVector);
  if (!sampled && !flight->spoil && !has_table) return std::move(flight->body);
  return ThroughCodec(std::move(*flight));
}

bool Wire::ApplyFilters(Flight<Frame>& flight) {
  const std::int64_t now = shared_.now();
  std::erase_if(filters_, [now](const MessageFilter& filter) { return filter.until_ns <= now; });
  auto* const batch = std::get_if<BatchFrame>(&flight.body);
  if (batch == nullptr || flight.is_delayed || net_.IsHealed(flight.from, flight.to)) return true;
  for (const MessageFilter& filter : filters_) {
    if (std::ranges::count(filter.links, DirectedLink{flight.from, flight.to}) == 0) continue;
    BatchFrame taken{
        batch->from,  batch->to, batch->from_conn, batch->to_conn, filter.TakeFrom(batch->messages),
        batch->synced};
    if (taken.messages.empty()) continue;
    net_.NoteTrouble(flight.from, flight.to, now + filter.delay_ns);
    if (shared_.trace.textual())
      shared_.trace.Say((filter.delay_ns > 0 ? "delayed " : "lost ") +
                        TellFlight(taken, flight.sent_ns));
    if (filter.delay_ns > 0) {
      Event event;
      event.kind = EventKind::kFrame;
      event.node = static_cast<std::uint16_t>(flight.to + 1);
      event.slot = frames_.Put({std::move(taken), flight.from, flight.to, 0, flight.spoil,
                                flight.sent_ns, true, flight.label});
      shared_.queue.Push(now + filter.delay_ns, event);
    }
    if (batch->messages.empty()) return false;
  }
  return true;
}

std::optional<Frame> Wire::ThroughCodec(Flight<Frame> flight) {
  std::string bytes = EncodeFrame(flight.body);
  if (flight.spoil) {
    const std::uint64_t bits = *flight.spoil;
    const auto at = static_cast<std::size_t>(Below(bits, bytes.size()));
    const auto mask = static_cast<unsigned char>(1 + Below(Mix(bits), 255));
    bytes[at] = static_cast<char>(static_cast<unsigned char>(bytes[at]) ^ mask);
    shared_.edges.OnDecoded(flight.body, /*spoiled=*/true, DecodeFrame(bytes));
    return std::nullopt;
  }
  absl::StatusOr<Frame> decoded = DecodeFrame(bytes);
  shared_.edges.OnDecoded(flight.body, /*spoiled=*/false, decoded);
  if (!decoded.ok()) return std::nullopt;
  return *std::move(decoded);
}

std::optional<ClientCall> Wire::TakeCall(std::uint32_t slot) {
  std::optional<Flight<ClientCall>> flight = Take(calls_, slot);
  if (!flight) return std::nullopt;
  return std::move(flight->body);
}

std::optional<ClientAnswer> Wire::TakeAnswer(std::uint32_t slot) {
  std::optional<Flight<ClientAnswer>> flight = Take(answers_, slot);
  if (!flight) return std::nullopt;
  return std::move(flight->body);
}

}  // namespace quorate::sim
