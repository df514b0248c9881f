// sim/programs/protocols/etcd_tap.h — reads along on a connection to the gRPC port, and shows its calls as text.
//
// Model: it changes nothing. What it cannot decode, it does not show.
#pragma once
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace quorate::sim {

class EtcdTap {
 public:
  struct Message {
    bool is_request = false;
    // The number of the request, or of the one that this answers; nullopt: an event of a stream.
    std::optional<std::uint64_t> request = {};
    std::string method = {};  // "KV.Put", or the path of the JSON gateway
    std::string text =
        {};  // one short line; unless it is a request, it starts with "ok", "fail" or "info"
    bool writes = false;
    std::int64_t timeout_ns = 0;    // of a request; 0: none
    std::int64_t lease_ttl_ns = 0;  // that a reply grants
  };

  // Decoded: keys and values are not in base64, and of a response's header only the revision remains.
  enum class JsonText : std::uint8_t { kAsSent, kDecoded };

  static std::unique_ptr<EtcdTap> Make(JsonText json_text);
  virtual ~EtcdTap() = default;

  // The requests, and an end for each one that the client cancels.
  virtual std::vector<Message> OnSent(std::string_view bytes) = 0;
  virtual std::vector<Message> OnReceived(std::string_view bytes) = 0;
};

}  // namespace quorate::sim
