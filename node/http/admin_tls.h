// node/http/admin_tls.h — the certificates of the admin port, loaded into GnuTLS, which libmicrohttpd uses.
//
// Model: libmicrohttpd cannot change its certificates, so each new connection is given the current ones instead.
// Errors: InvalidArgument, naming the file. Threads: one.
#pragma once
#include <memory>
#include <string>

#include "absl/status/statusor.h"
#include "net/transport/tls.h"

struct gnutls_certificate_credentials_st;

namespace quorate {

class AdminTls {
 public:
  static absl::StatusOr<std::shared_ptr<const AdminTls>> Load(const TlsFiles& files);
  ~AdminTls();
  AdminTls(const AdminTls&) = delete;
  AdminTls& operator=(const AdminTls&) = delete;

  // `session`: a gnutls_session_t before its handshake. This object must live as long as the connection.
  void UseFor(void* session) const;

  // PEM text.
  const std::string& certificate() const { return certificate_; }
  const std::string& key() const { return key_; }

 private:
  AdminTls();

  gnutls_certificate_credentials_st* credentials_ = nullptr;
  std::string certificate_;
  std::string key_;
  bool verifies_clients_ = false;
};

}  // namespace quorate
