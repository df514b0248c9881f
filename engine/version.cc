#include "engine/version.h"

#include "engine/base/bytes.h"

namespace quorate {

std::string EncodeClusterVersion(ClusterVersion version) {
  std::string out;
  Encoder(out).U32(version.value());
  return out;
}

std::optional<ClusterVersion> DecodeClusterVersion(std::string_view bytes) {
  Decoder decoder(bytes);
  const ClusterVersion version(decoder.U32());
  if (!decoder.done() || version < kClusterVersion2 || version > kLatestClusterVersion)
    return std::nullopt;
  return version;
}

void PeerVersions::Observe(NodeId peer, LinkSession session, ClusterVersion supported) {
  announcements_[peer] = {session, supported};
}

ClusterVersion PeerVersions::SupportedBy(NodeId peer, const PeerTable& links) const {
  const auto found = announcements_.find(peer);
  if (found == announcements_.end() || found->second.session != links.SessionOf(peer))
    return kClusterVersion1;
  return found->second.supported;
}

}  // namespace quorate
