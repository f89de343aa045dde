#include "tools/listeners/redis/proxy/cipher.h"

#include <openssl/err.h>
#include <openssl/ssl.h>

#include <array>
#include <expected>
#include <utility>

#include "tools/listeners/common/certificate_watch.h"
#include "tools/listeners/common/certificates.h"
#include "tools/listeners/redis/error.h"
#include "wire/check.h"

namespace sluice::redis {
namespace {

class ClientCipher final : public Cipher {
 public:
  explicit ClientCipher(SSL_CTX& context)
      : ssl_(SSL_new(&context), SSL_free), in_(BIO_new(BIO_s_mem())), out_(BIO_new(BIO_s_mem())) {
    SLUICE_CHECK(ssl_ && in_ != nullptr && out_ != nullptr);
    SSL_set_bio(ssl_.get(), in_, out_);
    SSL_set_accept_state(ssl_.get());
  }

  bool decrypt(std::string_view received, std::string& plain, std::string& to_send) override {
    ERR_clear_error();
    std::size_t size = 0;
    BIO_write_ex(in_, received.data(), received.size(), &size);
    std::array<char, kRecordBytes> record;  // NOLINT(cppcoreguidelines-pro-type-member-init)
    while (SSL_read_ex(ssl_.get(), record.data(), record.size(), &size) == 1) {
      plain.append(record.data(), size);
    }
    const bool goes_on = SSL_get_error(ssl_.get(), 0) == SSL_ERROR_WANT_READ;
    if (on_handshake) report_handshake(goes_on);
    take_output(to_send);
    if (goes_on && !early_.empty()) encrypt(std::exchange(early_, {}), to_send);
    return goes_on;
  }

  void encrypt(std::string_view plain, std::string& to_send) override {
    if (SSL_is_init_finished(ssl_.get()) != 1) {
      early_ += plain;
      return;
    }
    // Record by record, because a BIO keeps its largest size.
    for (std::size_t size = 0; !plain.empty(); plain.remove_prefix(size)) {
      if (SSL_write_ex(ssl_.get(), plain.data(), std::min(plain.size(), kRecordBytes), &size) != 1)
        return;
      take_output(to_send);
    }
  }

 private:
  static constexpr std::size_t kRecordBytes = 16u << 10;

  void report_handshake(bool goes_on) {
    if (SSL_is_init_finished(ssl_.get()) == 1) return std::exchange(on_handshake, nullptr)("");
    if (goes_on) return;
    const long verdict = SSL_get_verify_result(ssl_.get());
    const char* const reason = verdict != X509_V_OK ? X509_verify_cert_error_string(verdict)
                                                    : ERR_reason_error_string(ERR_get_error());
    std::exchange(on_handshake, nullptr)(reason != nullptr ? reason : "no reason is known");
  }

  void take_output(std::string& to_send) {
    const std::size_t begin = to_send.size();
    std::size_t size = BIO_ctrl_pending(out_);
    to_send.resize(begin + size);
    BIO_read_ex(out_, to_send.data() + begin, size, &size);
  }

  std::unique_ptr<SSL, decltype(&SSL_free)> ssl_;
  BIO *in_, *out_;  // `ssl_` owns them
  std::string early_;
};

class Certificates {
 public:
  using Warn = std::function<void(const std::string&)>;

  /// Throws Error.
  Certificates(std::string directory, bool verifies_clients, Warn warn)
      : directory_(std::move(directory)),
        verifies_clients_(verifies_clients),
        warn_(std::move(warn)),
        watch_({directory_ + kFiles[0], directory_ + kFiles[1], directory_ + kFiles[2]},
               [this] { return load(); }) {
    if (const auto started = watch_.start(); !started) throw Error(started.error());
  }

  void refresh() {
    if (watch_.check().has_other_problem && !watch_.problem().empty())
      warn_(watch_.problem() + "; Redis' clients get the old certificate");
  }
  [[nodiscard]] SSL_CTX& context() const { return *context_; }

 private:
  static constexpr std::array kFiles{"/tls.crt", "/tls.key", "/ca.crt"};

  [[nodiscard]] std::expected<void, std::string> load() {
    const std::shared_ptr<SSL_CTX> context(SSL_CTX_new(TLS_server_method()), SSL_CTX_free);
    SSL_CTX* const ssl = context.get();
    SLUICE_CHECK(ssl != nullptr);
    SSL_CTX_set_min_proto_version(ssl, TLS1_2_VERSION);
    SSL_CTX_set_options(ssl, SSL_OP_NO_RENEGOTIATION | SSL_OP_NO_TICKET);
    SSL_CTX_set_mode(ssl, SSL_MODE_RELEASE_BUFFERS);
    SSL_CTX_set_session_cache_mode(ssl, SSL_SESS_CACHE_OFF);
    SSL_CTX_set_num_tickets(ssl, 0);
    SSL_CTX_set_default_passwd_cb(ssl, [](char*, int, int, void*) { return -1; });
    const auto own =
        listeners::load_certificate(*ssl, directory_ + kFiles[0], directory_ + kFiles[1]);
    if (!own) return std::unexpected(own.error());
    if (verifies_clients_) {
      const auto trusted = listeners::load_authorities(*ssl, directory_ + kFiles[2], "");
      if (!trusted) return std::unexpected(trusted.error());
      SSL_CTX_set_verify(ssl, SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT, nullptr);
    }
    context_ = context;
    return {};
  }

  const std::string directory_;
  const bool verifies_clients_;
  const Warn warn_;
  listeners::CertificateWatch watch_;
  std::shared_ptr<SSL_CTX> context_;
};

}  // namespace

MakeCipher make_client_ciphers(const std::string& directory, bool verifies_clients,
                               std::function<void(const std::string&)> warn) {
  const auto certificates =
      std::make_shared<Certificates>(directory, verifies_clients, std::move(warn));
  return [certificates] {
    certificates->refresh();
    return std::make_unique<ClientCipher>(certificates->context());
  };
}

}  // namespace sluice::redis
