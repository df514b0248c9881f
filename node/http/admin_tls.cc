#include "node/http/admin_tls.h"

#include <gnutls/gnutls.h>
#include <gnutls/x509.h>

#include <utility>

#include "absl/strings/str_cat.h"
#include "engine/base/check.h"
#include "node/files.h"

namespace quorate {
namespace {

gnutls_datum_t DatumOf(std::string& text) {
  return {reinterpret_cast<unsigned char*>(text.data()), static_cast<unsigned>(text.size())};
}

// By default libmicrohttpd accepts any client certificate, or none.
int VerifyAdminClient(gnutls_session_t session) {
  std::string client = GNUTLS_KP_TLS_WWW_CLIENT;
  gnutls_typed_vdata_st purpose = {GNUTLS_DT_KEY_PURPOSE_OID,
                                   reinterpret_cast<unsigned char*>(client.data()), 0};
  unsigned wrong = 0;
  if (gnutls_certificate_verify_peers(session, &purpose, 1, &wrong) == 0 && wrong == 0) return 0;
  gnutls_alert_send(session, GNUTLS_AL_FATAL, GNUTLS_A_CERTIFICATE_REQUIRED);
  return GNUTLS_E_CERTIFICATE_ERROR;
}

absl::Status GnutlsRefuses(const std::string& path, const char* what, int error) {
  return absl::InvalidArgumentError(absl::StrCat(path, ": GnuTLS cannot use ", what,
                                                 " for the admin API: ", gnutls_strerror(error)));
}

}  // namespace

AdminTls::AdminTls() { REQUIRE(gnutls_certificate_allocate_credentials(&credentials_) == 0); }
AdminTls::~AdminTls() { gnutls_certificate_free_credentials(credentials_); }

absl::StatusOr<std::shared_ptr<const AdminTls>> AdminTls::Load(const TlsFiles& files) {
  std::shared_ptr<AdminTls> tls(new AdminTls());
  std::string authority;
  for (const auto& [path, text] :
       {std::pair(&files.certificate, &tls->certificate_), std::pair(&files.key, &tls->key_),
        std::pair(&files.authority, &authority)}) {
    if (path->empty()) continue;
    absl::StatusOr<std::string> read = ReadFile(*path);
    if (!read.ok()) return read.status();
    *text = *std::move(read);
  }
  const gnutls_datum_t certificate = DatumOf(tls->certificate_);
  const gnutls_datum_t key = DatumOf(tls->key_);
  const int error = gnutls_certificate_set_x509_key_mem(tls->credentials_, &certificate, &key,
                                                        GNUTLS_X509_FMT_PEM);
  if (error < 0) return GnutlsRefuses(files.certificate, "this certificate or its key", error);
  if (files.authority.empty()) return tls;
  const gnutls_datum_t trusted = DatumOf(authority);
  const int count =
      gnutls_certificate_set_x509_trust_mem(tls->credentials_, &trusted, GNUTLS_X509_FMT_PEM);
  if (count < 0) return GnutlsRefuses(files.authority, "these CA certificates", count);
  tls->verifies_clients_ = true;
  return tls;
}

void AdminTls::UseFor(void* session) const {
  const auto own = static_cast<gnutls_session_t>(session);
  REQUIRE(gnutls_credentials_set(own, GNUTLS_CRD_CERTIFICATE, credentials_) == 0);
  if (!verifies_clients_) return;
  gnutls_certificate_server_set_request(own, GNUTLS_CERT_REQUEST);
  gnutls_session_set_verify_function(own, VerifyAdminClient);
}

}  // namespace quorate
