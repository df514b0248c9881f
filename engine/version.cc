#include "engine/version.h"

#include "engine/base/bytes.h"
#include "engine/base/check.h"

namespace quorate {

std::string EncodeClusterVersion(ClusterVersion version, ClusterId id) {
  REQUIRE(version >= kClusterVersion4 || id == ClusterId());
  std::string out;
  Encoder encoder(out);
  encoder.U32(version.value());
  if (id != ClusterId()) encoder.U64(id.value());
  return out;
}

std::optional<ClusterVersion> DecodeClusterVersion(std::string_view bytes) {
  Decoder decoder(bytes);
  const ClusterVersion version(decoder.U32());
  if (version >= kClusterVersion4 && decoder.left() > 0 && decoder.U64() == 0) decoder.Fail();
  if (!decoder.done() || version < kClusterVersion2 || version > kLatestClusterVersion)
    return std::nullopt;
  return version;
}

ClusterId DecodeClusterId(std::string_view bytes) {
  Decoder decoder(bytes);
  decoder.U32();
  return DecodeClusterVersion(bytes) && decoder.left() > 0 ? ClusterId(decoder.U64()) : ClusterId();
}

}  // namespace quorate
