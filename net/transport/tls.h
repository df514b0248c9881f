// net/transport/tls.h — TLS 1.3 between two streams of bytes, by OpenSSL. No sockets: ciphertext goes in and comes out.
//
// Model: a `TlsContext` says by what each side proves itself: a secret that both know, or certificates of one authority. A
//   `Tls` is one connection: what arrives is handed in, what is to be sent is taken out; both sides begin by themselves.
// Errors: a context names the file that cannot be used. A connection whose other side proves nothing, or sends what is no TLS,
//   is over; what OpenSSL says of it is kept.
// Source: RFC 8446; a secret is a pre-shared key with ephemeral Diffie-Hellman (2.2, 4.2.9): no later theft of it opens what
//   was sent before.
#pragma once
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"

struct ssl_ctx_st;
struct ssl_st;

namespace quorate {

struct TlsFiles {
  std::string certificate;  // PEM, with those that lead to its authority
  std::string key;          // PEM
  std::string
      authority;  // PEM; each is a trust anchor, root or not; "" = nobody has to show a certificate
};

enum class TlsSide : std::uint8_t { kDials, kIsDialled };

struct PresharedKey {
  const char* identity;
  std::string digest;  // of the secret
};

class TlsContext {
 public:
  // Two sides connect if they share any secret. Requires: `alternate` is empty or passes `CheckSecret`.
  static absl::StatusOr<std::shared_ptr<TlsContext>> WithSecret(std::string_view secret,
                                                                std::string_view alternate = {});
  // InvalidArgument: it is too short.
  static absl::Status CheckSecret(std::string_view secret);
  static absl::StatusOr<std::shared_ptr<TlsContext>> WithCertificate(const TlsFiles& files);
  // Of a client: the other side has to show a certificate of the authority, or of one that this machine trusts if none is
  // named. A certificate of its own is shown if there is one.
  static absl::StatusOr<std::shared_ptr<TlsContext>> OfClient(const TlsFiles& files);
  ~TlsContext();
  TlsContext(const TlsContext&) = delete;
  TlsContext& operator=(const TlsContext&) = delete;

  ssl_ctx_st* get() const { return context_; }
  // A handshake can offer only one key, so the dialling side tries them in this order. Empty: certificates are used.
  const std::vector<PresharedKey>& keys() const { return keys_; }
  // Of the dialled side: one for each identity.
  const std::vector<PresharedKey>& accepted_keys() const { return accepted_keys_; }

 private:
  TlsContext();
  ssl_ctx_st* context_;
  std::vector<PresharedKey> keys_;
  std::vector<PresharedKey> accepted_keys_;
};

class Tls {
 public:
  // `host`: a name or a number that the other side's certificate has to be for; "" = whoever has one.
  Tls(std::shared_ptr<const TlsContext> context, TlsSide side, const std::string& host = "");
  ~Tls();
  Tls(const Tls&) = delete;
  Tls& operator=(const Tls&) = delete;

  // Before the handshake of the dialling side: offers this one of the context's keys instead of the first.
  void OfferKey(std::size_t index);

  // Before the handshake of the dialled side: agrees on HTTP/2 or HTTP/1.1 by ALPN.
  void AcceptHttp();
  // Before the handshake of the dialling side: requests HTTP/2 by ALPN, and accepts TLS 1.2, which is all that etcd 3.4 has.
  void OfferHttp2();
  // Of the other side's verified certificate; empty if there is none.
  std::string PeerCommonName() const;

  // Appends what `arrived` means to `text`. false: it is over.
  bool Open(std::string_view arrived, std::string& text);
  // Appends what is to be sent for it to `out`; nothing before both sides have proved themselves: then `text` has to be
  // brought again. Returns whether it was taken. Call it with an empty text to let the beginning go on.
  bool Seal(std::string_view text, std::string& out);
  // Appends a close_notify alert to `out`, once, unless the connection has failed. Nothing may be sealed after it.
  void CloseNotify(std::string& out);
  bool is_ready() const;
  const std::string& error() const { return error_; }

 private:
  void TakeOut(std::string& out);
  bool Fail();

  std::shared_ptr<const TlsContext> context_;
  ssl_st* ssl_;
  std::string error_;
};

}  // namespace quorate
