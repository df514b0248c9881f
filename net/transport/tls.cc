#include "net/transport/tls.h"

#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>

#include <algorithm>
#include <cstring>

#include "absl/strings/str_cat.h"
#include "engine/base/check.h"

namespace quorate {
namespace {

// Identities of pre-shared keys. On the wire: do not rename.
constexpr const char* kTextIdentity = "quorate-text";
constexpr const char* kAlternateIdentity = "quorate-alternate";
// Only accepted. Release 0.6.0 offers it first, and offers kTextIdentity if that fails.
constexpr const char* kPlainIdentity = "quorate";

std::string LastError() {
  const unsigned long code = ERR_get_error();
  ERR_clear_error();
  if (ERR_GET_LIB(code) == ERR_LIB_SSL && ERR_GET_REASON(code) == SSL_R_WRONG_VERSION_NUMBER)
    return "the remote end does not use TLS";
  char text[256] = "the remote end closed the connection";
  if (code != 0) ERR_error_string_n(code, text, sizeof(text));
  return text;
}

absl::Status Wrong(const std::string& path) {
  return absl::InvalidArgumentError(absl::StrCat(path, ": ", LastError()));
}

absl::Status UseCertificate(SSL_CTX* context, const TlsFiles& files) {
  if (SSL_CTX_use_certificate_chain_file(context, files.certificate.c_str()) != 1)
    return Wrong(files.certificate);
  if (SSL_CTX_use_PrivateKey_file(context, files.key.c_str(), SSL_FILETYPE_PEM) != 1 ||
      SSL_CTX_check_private_key(context) != 1) {
    return Wrong(files.key);
  }
  return absl::OkStatus();
}

// "" = whom this machine trusts.
absl::Status AskForCertificate(SSL_CTX* context, const std::string& authority) {
  const int loaded = authority.empty()
                         ? SSL_CTX_set_default_verify_paths(context)
                         : SSL_CTX_load_verify_locations(context, authority.c_str(), nullptr);
  if (loaded != 1) return Wrong(authority);
  // Otherwise OpenSSL accepts only a self-signed certificate as the trust anchor.
  if (!authority.empty())
    X509_STORE_set_flags(SSL_CTX_get_cert_store(context), X509_V_FLAG_PARTIAL_CHAIN);
  SSL_CTX_set_verify(context, SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT, nullptr);
  return absl::OkStatus();
}

std::string DigestOfSecret(std::string_view secret) {
  unsigned char digest[EVP_MAX_MD_SIZE];
  unsigned size = 0;
  REQUIRE(EVP_Digest(secret.data(), secret.size(), digest, &size, EVP_sha256(), nullptr) == 1);
  return std::string(reinterpret_cast<char*>(digest), size);
}

unsigned CopyKey(const PresharedKey& key, unsigned char* psk, unsigned most) {
  if (key.digest.size() > most) return 0;
  std::memcpy(psk, key.digest.data(), key.digest.size());
  return static_cast<unsigned>(key.digest.size());
}

unsigned SecretOfClient(SSL* ssl, const char*, char* identity, unsigned identity_most,
                        unsigned char* psk, unsigned most) {
  const auto& key = *static_cast<const PresharedKey*>(SSL_get_app_data(ssl));
  if (std::strlen(key.identity) + 1 > identity_most) return 0;
  std::strcpy(identity, key.identity);
  return CopyKey(key, psk, most);
}
unsigned SecretOfServer(SSL* ssl, const char* identity, unsigned char* psk, unsigned most) {
  const auto* const context =
      static_cast<const TlsContext*>(SSL_CTX_get_app_data(SSL_get_SSL_CTX(ssl)));
  for (const PresharedKey& key : context->accepted_keys()) {
    if (std::strcmp(identity, key.identity) == 0) return CopyKey(key, psk, most);
  }
  return 0;
}

// The protocols in ALPN's format, in the order of preference.
constexpr std::string_view kHttpProtocols = "\x02h2\x08http/1.1";

int ChooseProtocol(SSL* ssl, const unsigned char** chosen, unsigned char* chosen_size,
                   const unsigned char* offered, unsigned offered_size, void* /*argument*/) {
  if (SSL_get_app_data(ssl) != kHttpProtocols.data()) return SSL_TLSEXT_ERR_NOACK;
  const int found =
      SSL_select_next_proto(const_cast<unsigned char**>(chosen), chosen_size,
                            reinterpret_cast<const unsigned char*>(kHttpProtocols.data()),
                            static_cast<unsigned>(kHttpProtocols.size()), offered, offered_size);
  return found == OPENSSL_NPN_NEGOTIATED ? SSL_TLSEXT_ERR_OK : SSL_TLSEXT_ERR_ALERT_FATAL;
}

}  // namespace

TlsContext::TlsContext() : context_(SSL_CTX_new(TLS_method())) {
  REQUIRE(context_ != nullptr);
  SSL_CTX_set_min_proto_version(context_, TLS1_3_VERSION);
  SSL_CTX_set_app_data(context_, this);
  // Connections last; a ticket would only be another thing to steal.
  SSL_CTX_set_num_tickets(context_, 0);
  SSL_CTX_set_session_cache_mode(context_, SSL_SESS_CACHE_OFF);
}
TlsContext::~TlsContext() { SSL_CTX_free(context_); }

absl::Status TlsContext::CheckSecret(std::string_view secret) {
  constexpr std::size_t kLeastBytes = 16;
  if (secret.size() >= kLeastBytes) return absl::OkStatus();
  return absl::InvalidArgumentError(
      absl::StrCat("the secret must be at least ", kLeastBytes, " bytes"));
}

absl::StatusOr<std::shared_ptr<TlsContext>> TlsContext::WithSecret(std::string_view secret,
                                                                   std::string_view alternate) {
  if (absl::Status checked = CheckSecret(secret); !checked.ok()) return checked;
  REQUIRE(alternate.empty() || CheckSecret(alternate).ok());
  std::shared_ptr<TlsContext> context(new TlsContext());
  // An identity names one of the dialled side's secrets, and reveals nothing about it. The
  // dialling side tries each of its own secrets as each of those.
  const std::string digest = DigestOfSecret(secret);
  context->accepted_keys_ = {
      {kTextIdentity, digest},
      {kPlainIdentity, digest},
      {kAlternateIdentity, alternate.empty() ? digest : DigestOfSecret(alternate)}};
  context->keys_ = {{kTextIdentity, digest}, {kAlternateIdentity, digest}};
  if (!alternate.empty()) {
    context->keys_.push_back({kTextIdentity, DigestOfSecret(alternate)});
    context->keys_.push_back({kAlternateIdentity, DigestOfSecret(alternate)});
  }
  // The one whose hash goes with a key of this kind.
  REQUIRE(SSL_CTX_set_ciphersuites(context->context_, "TLS_AES_128_GCM_SHA256") == 1);
  SSL_CTX_set_psk_client_callback(context->context_, SecretOfClient);
  SSL_CTX_set_psk_server_callback(context->context_, SecretOfServer);
  return context;
}

absl::StatusOr<std::shared_ptr<TlsContext>> TlsContext::WithCertificate(const TlsFiles& files) {
  std::shared_ptr<TlsContext> context(new TlsContext());
  // For an encrypted key OpenSSL would prompt for a passphrase, and so block the node.
  SSL_CTX_set_default_passwd_cb(context->context_, [](char*, int, int, void*) { return -1; });
  SSL_CTX_set_alpn_select_cb(context->context_, ChooseProtocol, nullptr);
  absl::Status used = UseCertificate(context->context_, files);
  if (used.ok() && !files.authority.empty())
    used = AskForCertificate(context->context_, files.authority);
  if (!used.ok()) return used;
  return context;
}

absl::StatusOr<std::shared_ptr<TlsContext>> TlsContext::OfClient(const TlsFiles& files) {
  std::shared_ptr<TlsContext> context(new TlsContext());
  absl::Status used = AskForCertificate(context->context_, files.authority);
  if (used.ok() && !files.certificate.empty()) used = UseCertificate(context->context_, files);
  if (!used.ok()) return used;
  return context;
}

Tls::Tls(std::shared_ptr<const TlsContext> context, TlsSide side, const std::string& host)
    : context_(std::move(context)), ssl_(SSL_new(context_->get())) {
  REQUIRE(ssl_ != nullptr);
  BIO* const in = BIO_new(BIO_s_mem());
  BIO* const out = BIO_new(BIO_s_mem());
  REQUIRE(in != nullptr && out != nullptr);
  SSL_set_bio(ssl_, in, out);
  if (side == TlsSide::kDials) {
    SSL_set_connect_state(ssl_);
    // Who has not the secret could show a certificate instead: none is believed.
    if (!context_->keys().empty()) {
      SSL_set_verify(ssl_, SSL_VERIFY_PEER, nullptr);
      OfferKey(0);
    }
  } else {
    SSL_set_accept_state(ssl_);
  }
  if (host.empty() || X509_VERIFY_PARAM_set1_ip_asc(SSL_get0_param(ssl_), host.c_str()) == 1)
    return;
  REQUIRE(SSL_set1_host(ssl_, host.c_str()) == 1);
  SSL_set_tlsext_host_name(ssl_, host.c_str());  // there may be a certificate for each name
}
Tls::~Tls() { SSL_free(ssl_); }

void Tls::OfferKey(std::size_t index) {
  SSL_set_app_data(ssl_, const_cast<PresharedKey*>(&context_->keys().at(index)));
}

void Tls::AcceptHttp() { SSL_set_app_data(ssl_, const_cast<char*>(kHttpProtocols.data())); }

void Tls::OfferHttp2() {
  const auto* const protocols = reinterpret_cast<const unsigned char*>(kHttpProtocols.data());
  SSL_set_alpn_protos(ssl_, protocols, 1U + protocols[0]);
  SSL_set_min_proto_version(ssl_, TLS1_2_VERSION);
}

std::string Tls::PeerCommonName() const {
  const X509* const certificate = SSL_get0_peer_certificate(ssl_);
  if (certificate == nullptr || SSL_get_verify_result(ssl_) != X509_V_OK) return "";
  const X509_NAME* const subject = X509_get_subject_name(certificate);
  const int at = X509_NAME_get_index_by_NID(subject, NID_commonName, -1);
  if (at < 0 || X509_NAME_get_index_by_NID(subject, NID_commonName, at) >= 0) return "";
  unsigned char* text = nullptr;
  const int size =
      ASN1_STRING_to_UTF8(&text, X509_NAME_ENTRY_get_data(X509_NAME_get_entry(subject, at)));
  if (size < 0) return "";
  std::string name(reinterpret_cast<char*>(text), static_cast<std::size_t>(size));
  OPENSSL_free(text);
  return name;
}

void Tls::CloseNotify(std::string& out) {
  if (!is_ready() || !error_.empty() || (SSL_get_shutdown(ssl_) & SSL_SENT_SHUTDOWN) != 0) return;
  SSL_shutdown(ssl_);
  ERR_clear_error();
  TakeOut(out);
}

bool Tls::is_ready() const { return SSL_is_init_finished(ssl_) == 1; }

bool Tls::Fail() {
  if (!error_.empty()) return false;
  error_ = LastError();
  const long verified = SSL_get_verify_result(ssl_);
  if (verified != X509_V_OK)
    absl::StrAppend(&error_, ": ", X509_verify_cert_error_string(verified));
  return false;
}

bool Tls::Open(std::string_view arrived, std::string& text) {
  ERR_clear_error();
  while (!arrived.empty()) {
    const int taken = BIO_write(SSL_get_rbio(ssl_), arrived.data(),
                                static_cast<int>(std::min<std::size_t>(arrived.size(), 1 << 30)));
    if (taken <= 0) return Fail();
    arrived.remove_prefix(static_cast<std::size_t>(taken));
  }
  char room[16384];
  for (;;) {
    const int got = SSL_read(ssl_, room, sizeof(room));
    if (got > 0) {
      text.append(room, static_cast<std::size_t>(got));
      continue;
    }
    const int error = SSL_get_error(ssl_, got);
    if (error == SSL_ERROR_ZERO_RETURN && is_ready()) return false;  // close_notify is no error
    return error == SSL_ERROR_WANT_READ ? true : Fail();
  }
}

bool Tls::Seal(std::string_view text, std::string& out) {
  ERR_clear_error();
  if (!is_ready()) SSL_do_handshake(ssl_);  // an error shows in the next Open
  bool taken = is_ready();
  while (taken && !text.empty()) {
    const int size = static_cast<int>(std::min<std::size_t>(text.size(), 1 << 30));
    const int wrote = SSL_write(ssl_, text.data(), size);
    if (wrote <= 0) {
      Fail();
      break;
    }
    text.remove_prefix(static_cast<std::size_t>(wrote));
  }
  TakeOut(out);
  return taken;
}

void Tls::TakeOut(std::string& out) {
  char* bytes = nullptr;
  const long size = BIO_get_mem_data(SSL_get_wbio(ssl_), &bytes);
  if (size <= 0) return;
  out.append(bytes, static_cast<std::size_t>(size));
  BIO_reset(SSL_get_wbio(ssl_));
}

}  // namespace quorate
