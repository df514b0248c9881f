#include "node/trust.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "net/api/secrets.h"
#include "net/api/utc_text.h"
#include "net/transport/secret_text.h"
#include "node/certificates.h"
#include "node/clocks.h"
#include "node/files.h"

namespace quorate {
namespace {

void NoteDefect(absl::Status defect, Trust& trust) {
  if (!defect.ok()) trust.defects.push_back(std::move(defect));
}

// Empty if `path` is.
absl::StatusOr<std::string> ReadAlternateSecret(const std::string& path) {
  if (path.empty()) return "";
  const absl::StatusOr<std::string> bytes = ReadFile(path);
  if (!bytes.ok()) return bytes.status();
  std::string secret = SecretOfFile(*bytes);
  if (absl::Status checked = TlsContext::CheckSecret(secret); !checked.ok())
    return In(path, checked);
  return secret;
}

std::string TokenSecretOf(const std::string& peer_secret) {
  return KeyedDigest(peer_secret, "login tokens");
}

absl::Status LoadPeerSecrets(const Settings& settings, Trust& trust) {
  const std::string& path = settings.peer_secret_file;
  const absl::StatusOr<std::string> bytes = ReadFile(path);
  if (!bytes.ok()) return bytes.status();
  const std::string secret = SecretOfFile(*bytes);
  const absl::StatusOr<std::string> alternate =
      ReadAlternateSecret(settings.peer_alternate_secret_file);
  if (!alternate.ok()) return alternate.status();
  absl::StatusOr<std::shared_ptr<TlsContext>> context = TlsContext::WithSecret(secret, *alternate);
  if (!context.ok()) return In(path, context.status());
  trust.peers = *std::move(context);
  trust.token_secret = TokenSecretOf(secret);
  if (!alternate->empty()) trust.alternate_token_secret = TokenSecretOf(*alternate);
  return absl::OkStatus();
}

// OpenSSL does not tell a failed read from a wrong file, so the files are read once more.
absl::StatusOr<std::shared_ptr<TlsContext>> LoadTlsContext(const TlsFiles& files) {
  absl::StatusOr<std::shared_ptr<TlsContext>> context = TlsContext::WithCertificate(files);
  if (context.ok()) return context;
  for (const std::string& path : {files.certificate, files.key, files.authority}) {
    if (absl::Status read = ReadFile(path).status(); absl::IsInternal(read)) return read;
  }
  return TlsContext::WithCertificate(files);
}

absl::Status LoadPeerTls(const TlsFiles& files, Trust& trust) {
  absl::StatusOr<std::shared_ptr<TlsContext>> context = LoadTlsContext(files);
  if (!context.ok()) return context.status();
  trust.peers = *std::move(context);
  NoteDefect(CheckCertificates(*trust.peers, files, CertificateUse::kPeer, ReadClocks().wall),
             trust);
  return absl::OkStatus();
}

absl::Status LoadClientTls(const TlsFiles& files, Trust& trust) {
  absl::StatusOr<std::shared_ptr<TlsContext>> context = LoadTlsContext(files);
  if (!context.ok()) return context.status();
  absl::StatusOr<std::shared_ptr<const AdminTls>> admin = AdminTls::Load(files);
  if (!admin.ok()) return admin.status();
  trust.clients = *std::move(context);
  trust.admin = *std::move(admin);
  NoteDefect(CheckCertificates(*trust.clients, files, CertificateUse::kServer, ReadClocks().wall),
             trust);
  return absl::OkStatus();
}

}  // namespace

absl::StatusOr<Trust> LoadTrust(const Settings& settings) {
  Trust trust;
  absl::Status loaded;
  if (!settings.peer_secret_file.empty()) loaded.Update(LoadPeerSecrets(settings, trust));
  if (!settings.peer_tls.certificate.empty()) loaded.Update(LoadPeerTls(settings.peer_tls, trust));
  if (!settings.client_tls.certificate.empty())
    loaded.Update(LoadClientTls(settings.client_tls, trust));
  if (!loaded.ok()) return loaded;
  if (settings.users_file.empty()) return trust;
  absl::StatusOr<Users> users = Users::Load(settings.users_file);
  if (!users.ok()) return users.status();
  trust.users = *std::move(users);
  return trust;
}

absl::Status CheckTrust(const Settings& settings) {
  const absl::StatusOr<Trust> trust = LoadTrust(settings);
  return trust.ok() && !trust->defects.empty() ? trust->defects.front() : trust.status();
}

absl::Status CheckTrustForRestart(const Settings& settings) {
  const absl::StatusOr<Trust> trust = LoadTrust(settings);
  if (!trust.ok() || settings.peer_tls.certificate.empty()) return trust.status();
  return CheckCertificates(*trust->peers, settings.peer_tls, CertificateUse::kPeer,
                           ReadClocks().wall);
}

bool ReloadCertificates(const Settings& settings, Journal& journal, Trust& trust) {
  const auto reload = [&](const char* setting, const TlsFiles& files, auto load) {
    if (files.certificate.empty()) return;
    Trust fresh = trust;
    fresh.defects.clear();
    absl::Status status = load(files, fresh);
    if (!fresh.defects.empty()) status.Update(fresh.defects.front());
    if (!status.ok())
      return journal.Say("tls.refused",
                         {{"setting", setting}, {"why", std::string(status.message())}});
    trust = std::move(fresh);
    journal.Say("tls.reloaded", {{"setting", setting}, {"file", files.certificate}});
  };
  reload("peer_certificate", settings.peer_tls, LoadPeerTls);
  reload("client_certificate", settings.client_tls, LoadClientTls);
  return !settings.peer_tls.certificate.empty() || !settings.client_tls.certificate.empty();
}

std::vector<ProcessFacts::Certificate> CertificatesInUse(const Trust& trust, WallTime now) {
  std::vector<ProcessFacts::Certificate> all;
  const auto add = [&](const std::string& port, const TlsContext* tls) {
    if (tls == nullptr || !tls->keys().empty()) return;
    const bool is_for_peers = tls == trust.peers.get();
    const Validity own = CertificateValidity(*tls);
    all.push_back({port + "_certificate", is_for_peers, own, UtcText(own.end)});
    if (const std::optional<Validity> authority = AuthorityValidity(*tls, now))
      all.push_back({port + "_authority", is_for_peers, *authority, UtcText(authority->end)});
  };
  add("peer", trust.peers.get());
  add("client", trust.clients.get());
  return all;
}

}  // namespace quorate
