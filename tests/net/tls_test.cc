#include "net/transport/tls.h"

#include <gtest/gtest.h>
#include <unistd.h>

#include <cstdlib>

namespace quorate::tls_test {
namespace {

constexpr const char* kSecret = "a secret that is long enough";

// Signs itself. "" = there is no openssl.
TlsFiles MakeCertificate(const std::string& whom) {
  const std::string path = ::testing::TempDir() + "quorate-tls-" + std::to_string(getpid());
  const std::string make =
      "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -subj /CN=x -days "
      "3 -addext subjectAltName=" +
      whom + " -keyout " + path + ".key -out " + path + ".pem 2>/dev/null";
  if (std::system(make.c_str()) != 0) return {};
  return {path + ".pem", path + ".key", ""};
}

struct Pair {
  explicit Pair(std::string_view dialling, std::string_view dialled)
      : a(TlsContext::WithSecret(dialling).value(), TlsSide::kDials),
        b(TlsContext::WithSecret(dialled).value(), TlsSide::kIsDialled) {}
  // Until nothing moves any more. false: one side has ended it.
  bool Talk() {
    for (int i = 0; i < 10; ++i) {
      std::string to_b;
      std::string to_a;
      a.Seal({}, to_b);
      if (!b.Open(to_b, at_b)) return false;
      b.Seal({}, to_a);
      if (!a.Open(to_a, at_a)) return false;
    }
    return true;
  }
  Tls a;
  Tls b;
  std::string at_a;
  std::string at_b;
};

TEST(Tls, CarriesWhatIsSaidOnceBothKnowTheSecret) {
  Pair pair(kSecret, kSecret);
  std::string sealed;
  EXPECT_FALSE(pair.a.Seal("too early", sealed));
  ASSERT_TRUE(pair.b.Open(sealed, pair.at_b));
  ASSERT_TRUE(pair.Talk());
  ASSERT_TRUE(pair.a.is_ready() && pair.b.is_ready());
  const std::string text(1'000'000, 'x');
  sealed.clear();
  EXPECT_TRUE(pair.a.Seal(text, sealed));
  EXPECT_EQ(sealed.find("xxxxxxxx"), std::string::npos);
  for (std::size_t at = 0; at < sealed.size(); at += 777)
    ASSERT_TRUE(pair.b.Open(std::string_view(sealed).substr(at, 777), pair.at_b));
  EXPECT_EQ(pair.at_b, text);
}

TEST(Tls, EndsWhereTheSecretsDiffer) {
  Pair pair(kSecret, "another secret of some length");
  EXPECT_FALSE(pair.Talk());
  EXPECT_FALSE(pair.a.is_ready() && pair.b.is_ready());
  EXPECT_FALSE(TlsContext::WithSecret("short").ok());
}

// Whether it goes on with somebody who shows that certificate.
bool Believes(Tls& dials, const TlsFiles& files) {
  Tls dialled(TlsContext::WithCertificate(files).value(), TlsSide::kIsDialled);
  std::string said;
  bool goes_on = true;
  for (int i = 0; i < 10 && goes_on; ++i) {
    std::string there;
    std::string back;
    dials.Seal({}, there);
    dialled.Open(there, said);
    dialled.Seal({}, back);
    goes_on = dials.Open(back, said);
  }
  return dials.is_ready() && goes_on;
}

TEST(Tls, EndsWhereACertificateIsShownInPlaceOfTheSecret) {
  const TlsFiles files = MakeCertificate("DNS:x");
  if (files.certificate.empty()) GTEST_SKIP() << "no openssl";
  Tls dials(TlsContext::WithSecret(kSecret).value(), TlsSide::kDials);
  EXPECT_FALSE(Believes(dials, files));
}

TEST(Tls, OfAClientBelievesOnlyWhoIsNamedAsItAskedFor) {
  const TlsFiles files = MakeCertificate("DNS:db1.example,IP:10.0.0.1");
  if (files.certificate.empty()) GTEST_SKIP() << "no openssl";
  const auto believes = [&files](const std::string& authority, const std::string& host) {
    Tls dials(TlsContext::OfClient({"", "", authority}).value(), TlsSide::kDials, host);
    return Believes(dials, files);
  };
  EXPECT_TRUE(believes(files.certificate, "db1.example"));
  EXPECT_TRUE(believes(files.certificate, "10.0.0.1"));
  EXPECT_FALSE(believes(files.certificate, "db2.example"));
  EXPECT_FALSE(believes(files.certificate, "10.0.0.2"));
  EXPECT_FALSE(believes("", "db1.example"));  // this machine does not know the authority
}

TEST(Tls, EndsWhereSomebodySpeaksAnythingElse) {
  Tls dialled(TlsContext::WithSecret(kSecret).value(), TlsSide::kIsDialled);
  std::string text;
  EXPECT_FALSE(dialled.Open("PING\r\nPING\r\nPING\r\n", text));
  EXPECT_FALSE(dialled.error().empty());
  EXPECT_EQ(text, "");
}

}  // namespace
}  // namespace quorate::tls_test
