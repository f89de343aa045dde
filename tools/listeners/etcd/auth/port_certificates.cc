#include "tools/listeners/etcd/auth/port_certificates.h"

#include <openssl/ssl.h>

#include <algorithm>
#include <condition_variable>
#include <ctime>
#include <utility>

#include "tools/listeners/common/certificates.h"

namespace sluice::etcd::auth {
namespace {

constexpr std::int64_t kWarningSeconds = std::int64_t{14} * 86'400;
constexpr long kClientChainBytesMax = 32 << 10;

int select_http(SSL*, const unsigned char** name, unsigned char* name_size,
                const unsigned char* list, unsigned list_size, void*) {
  static constexpr unsigned char kOffered[] = "\2h2\10http/1.1";
  const int outcome = SSL_select_next_proto(const_cast<unsigned char**>(name), name_size, kOffered,
                                            sizeof kOffered - 1, list, list_size);
  return outcome == OPENSSL_NPN_NEGOTIATED ? SSL_TLSEXT_ERR_OK : SSL_TLSEXT_ERR_NOACK;
}

bool configure(SSL_CTX* context) {
  SSL_CTX_set_alpn_select_cb(context, select_http, nullptr);
  SSL_CTX_set_default_passwd_cb(context, [](char*, int, int, void*) { return -1; });
  SSL_CTX_set_max_cert_list(context, kClientChainBytesMax);
  SSL_CTX_set_mode(context, SSL_MODE_NO_AUTO_CHAIN);
  SSL_CTX_set_options(context, SSL_OP_CIPHER_SERVER_PREFERENCE | SSL_OP_PRIORITIZE_CHACHA);
  // A resumed session would bypass a newer revocation list.
  SSL_CTX_set_session_cache_mode(context, SSL_SESS_CACHE_OFF);
  return SSL_CTX_set_num_tickets(context, 0) == 1 &&
         SSL_CTX_set_ciphersuites(
             context,
             "TLS_AES_128_GCM_SHA256:TLS_AES_256_GCM_SHA384:TLS_CHACHA20_POLY1305_SHA256") == 1;
}

std::int64_t seconds_of(const ASN1_TIME* time) {
  std::tm parts{};
  return ASN1_TIME_to_tm(time, &parts) == 1 ? ::timegm(&parts) : 0;
}

}  // namespace

PortCertificates::PortCertificates(CertificateFiles files,
                                   std::function<void(const Notice&)> on_notice)
    : files_(std::move(files)),
      on_notice_(on_notice ? std::move(on_notice) : [](const Notice&) {}),
      watch_({files_.chain, files_.key, files_.authorities, files_.revocations},
             [this] { return load(); }) {}

std::string PortCertificates::start() {
  if (files_.chain.empty()) return {};
  if (const auto started = watch_.start(); !started) return started.error();
  thread_ = std::jthread([this](const std::stop_token& stop) {
    std::mutex unshared;
    std::unique_lock lock(unshared);
    std::condition_variable_any never;
    const auto stops = [&] { return stop.stop_requested(); };
    while (!never.wait_for(lock, stop, std::chrono::seconds(1), stops)) reload();
  });
  return {};
}

std::expected<void, std::string> PortCertificates::load() {
  const std::shared_ptr<SSL_CTX> context(SSL_CTX_new(TLS_server_method()), SSL_CTX_free);
  if (!context || !configure(context.get())) return std::unexpected("OpenSSL cannot set up TLS");
  auto done = listeners::load_certificate(*context, files_.chain, files_.key);
  if (done && !files_.authorities.empty()) {
    SSL_CTX_set_verify(context.get(), SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT, nullptr);
    done = listeners::load_authorities(*context, files_.authorities, files_.revocations);
  }
  if (!done) return std::unexpected(done.error());
  const X509* const own = SSL_CTX_get0_certificate(context.get());
  const std::int64_t begin_s = seconds_of(X509_get0_notBefore(own));
  const std::int64_t end_s = seconds_of(X509_get0_notAfter(own));
  const std::lock_guard lock(mutex_);
  loaded_ = {context, end_s - std::min(kWarningSeconds, (end_s - begin_s) / 4), end_s};
  return {};
}

void PortCertificates::reload() {
  const auto news = watch_.check();
  const std::string problem = watch_.problem().empty()
                                  ? ""
                                  : "etcd's ports keep their old certificates: " + watch_.problem();
  if (news.has_other_problem) {
    const std::lock_guard lock(mutex_);
    problem_ = problem;
  }
  if (news.has_loaded) {
    on_notice_({Notice::Level::kInfo, "etcd_certificates", "etcd's ports have new certificates"});
  } else if (news.has_other_problem && !problem.empty()) {
    on_notice_({Notice::Level::kWarning, "etcd_certificates", problem});
  }
}

std::shared_ptr<ssl_ctx_st> PortCertificates::context() const {
  const std::lock_guard lock(mutex_);
  return loaded_.context;
}

void PortCertificates::add_conditions(ListenerReport& report) const {
  using enum ListenerCondition::Severity;
  const std::lock_guard lock(mutex_);
  if (!loaded_.context) return;
  const std::int64_t now_s = std::time(nullptr);
  const bool has_expired = now_s > loaded_.expires_s;
  report.add_if(!problem_.empty(), "certificate_files", kDegraded, problem_);
  report.add_if(!has_expired && now_s >= loaded_.warns_s, "certificate_expires", kDegraded,
                "the certificate of --cert-file expires soon: renew it");
  report.add_if(has_expired, "certificate_expired", kNotServing,
                "the certificate of --cert-file has expired: renew it");
}

}  // namespace sluice::etcd::auth
