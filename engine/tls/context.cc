#include "engine/tls/context.h"

#include <fcntl.h>
#include <openssl/err.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstring>
#include <filesystem>

#include "engine/tls/expiry.h"
#include "engine/tls/openssl.h"
#include "engine/tls/pem.h"
#include "engine/tls/session.h"
#include "engine/tls/trust.h"

namespace sluice::tls {
namespace {

constexpr std::size_t kFileBytesMax = 1u << 20;
constexpr long kChainBytesMax = 16 << 10;  // that a stranger may send

/// Returns 0 or errno.
int read_file(const std::string& path, std::string& text) {
  const int file = ::open(path.c_str(), O_RDONLY | O_CLOEXEC | O_NONBLOCK);
  if (file < 0) return errno;
  std::array<char, 4096> block{};
  ssize_t got = 0;
  while (text.size() <= kFileBytesMax && (got = ::read(file, block.data(), block.size())) > 0) {
    text.append(block.data(), static_cast<std::size_t>(got));
  }
  const int error = got < 0 ? errno : text.size() > kFileBytesMax ? EFBIG : 0;
  ::close(file);
  return error;
}

int select_protocol(SSL* ssl, const unsigned char** name, unsigned char* name_size,
                    const unsigned char* list, unsigned list_size, void*) {
  const std::string* const chosen =
      static_cast<const Session*>(SSL_get_app_data(ssl))->choose_protocol({list, list_size});
  if (chosen == nullptr) return SSL_TLSEXT_ERR_NOACK;
  *name = reinterpret_cast<const unsigned char*>(chosen->data());
  *name_size = static_cast<unsigned char>(chosen->size());
  return SSL_TLSEXT_ERR_OK;
}

bool configure(SSL_CTX* ssl, Trust& trust) {
  SSL_CTX_set_alpn_select_cb(ssl, select_protocol, nullptr);
  SSL_CTX_set_cert_verify_callback(
      ssl,
      [](X509_STORE_CTX* check, void* by) {
        return static_cast<Trust*>(by)->verify(*check) ? 1 : 0;
      },
      &trust);
  SSL_CTX_set_verify(ssl, SSL_VERIFY_PEER, nullptr);
  SSL_CTX_set_max_cert_list(ssl, kChainBytesMax);
  SSL_CTX_set_mode(ssl, SSL_MODE_NO_AUTO_CHAIN);
  // Most clients list AES-256 first, which costs more. One that lists ChaCha20 first has no
  // instructions for AES.
  SSL_CTX_set_options(ssl, SSL_OP_CIPHER_SERVER_PREFERENCE | SSL_OP_PRIORITIZE_CHACHA);
  // No session is resumed: each connection shows a certificate that is valid now.
  SSL_CTX_set_session_cache_mode(ssl, SSL_SESS_CACHE_OFF);
  return trust.add_anchors_to(*SSL_CTX_get_cert_store(ssl)) &&
         SSL_CTX_set_num_tickets(ssl, 0) == 1 &&
         SSL_CTX_set_min_proto_version(ssl, TLS1_3_VERSION) == 1 &&
         SSL_CTX_set_ciphersuites(
             ssl, "TLS_AES_128_GCM_SHA256:TLS_AES_256_GCM_SHA384:TLS_CHACHA20_POLY1305_SHA256") ==
             1;
}

/// Judges the own certificate as the other side will. Returns the earliest end in its chain.
std::expected<std::uint64_t, std::string> verify_own(SSL_CTX* ssl, const Trust& trust, X509* own,
                                                     int purpose) {
  STACK_OF(X509)* between = nullptr;
  SSL_CTX_get0_chain_certs(ssl, &between);
  const Owned<X509_STORE_CTX> check(X509_STORE_CTX_new());
  if (!check || X509_STORE_CTX_init(check.get(), SSL_CTX_get_cert_store(ssl), own, between) != 1 ||
      X509_STORE_CTX_set_purpose(check.get(), purpose) != 1) {
    return std::unexpected(take_error());
  }
  if (!trust.verify(*check)) {
    return std::unexpected(X509_verify_cert_error_string(X509_STORE_CTX_get_error(check.get())));
  }
  std::uint64_t end_s = end_of(*own);
  const STACK_OF(X509)* const chain = X509_STORE_CTX_get0_chain(check.get());
  for (int i = 0; i < sk_X509_num(chain); ++i) {
    end_s = std::min(end_s, end_of(*sk_X509_value(chain, i)));
  }
  return end_s;
}

}  // namespace

std::expected<std::shared_ptr<Context>, std::string> Context::open(const std::string& directory) {
  // The program may change its working directory later.
  std::error_code unknown;
  const auto absolute = std::filesystem::absolute(directory, unknown);
  std::shared_ptr<Context> context(new Context(unknown ? directory : absolute.string()));
  auto done = context->refresh();
  if (!done) done = context->refresh();  // the files may have changed between two reads
  if (!done) return std::unexpected(done.error());
  return context;
}

std::expected<Context::Files, std::string> Context::read() const {
  Files files;
  const auto problem = [&](const char* name, int error) {
    return std::unexpected("cannot read " + directory_ + name + ": " + std::strerror(error));
  };
  if (const int error = read_file(directory_ + "/ca.crt", files.authorities)) {
    if (error == ENOENT && ::access((directory_ + "/authority.pem").c_str(), F_OK) == 0) {
      return std::unexpected(directory_ +
                             " holds the certificates of a whole cluster: name one of its "
                             "directories, such as node-1 or user-operator");
    }
    return problem("/ca.crt", error);
  }
  const int of_chain = read_file(directory_ + "/tls.crt", files.chain);
  const int of_keys = read_file(directory_ + "/tls.key", files.keys);
  if (of_chain == ENOENT && of_keys == ENOENT) return files;
  if (of_chain != 0) return problem("/tls.crt", of_chain);
  if (of_keys != 0) return problem("/tls.key", of_keys);
  return files;
}

std::expected<Context::Loaded, std::string> Context::load(const Files& files) {
  const Pem authorities = Pem::parse(files.authorities, Pem::Use::kAuthorities);
  auto parsed = Trust::parse(authorities);
  if (!parsed) return std::unexpected(parsed.error());
  const auto trust = std::make_shared<Trust>(std::move(*parsed));
  // The deleter keeps `trust` alive for OpenSSL.
  Loaded loaded{.ssl = {SSL_CTX_new(TLS_method()), [trust](SSL_CTX* old) { SSL_CTX_free(old); }}};
  SSL_CTX* const ssl = loaded.ssl.get();
  if (ssl == nullptr || !configure(ssl, *trust)) return std::unexpected("OpenSSL: " + take_error());
  if (files.chain.empty() && files.keys.empty()) return loaded;

  const Pem chain_file = Pem::parse(files.chain, Pem::Use::kOwn);
  const auto& chain = chain_file.certificates;
  if (chain.empty())
    return std::unexpected("tls.crt has no certificate" + chain_file.skipped_note());
  X509* const own = chain.front().get();
  loaded.name = name_in(*own);
  if (!loaded.name) {
    return std::unexpected("tls.crt needs one URI sluice://ID/node/NAME or sluice://ID/user/NAME" +
                           chain_file.skipped_note());
  }
  const Pem key_file = Pem::parse(files.keys, Pem::Use::kOwn);
  const auto& keys = key_file.keys;
  const auto key = std::ranges::find_if(
      keys, [&](const auto& each) { return X509_check_private_key(own, each.get()) == 1; });
  ERR_clear_error();
  if (key == keys.end()) {
    return std::unexpected("tls.key has no unencrypted key that fits tls.crt" +
                           key_file.skipped_note());
  }
  bool taken = SSL_CTX_use_cert_and_key(ssl, own, key->get(), nullptr, 1) == 1;
  for (std::size_t i = 1; i < chain.size(); ++i) {
    taken = taken && SSL_CTX_add1_chain_cert(ssl, chain[i].get()) == 1;
  }
  if (!taken) return std::unexpected("tls.crt cannot be used: " + take_error());
  auto end_s = verify_own(ssl, *trust, own, X509_PURPOSE_SSL_CLIENT);
  if (end_s && loaded.name->is_node) end_s = verify_own(ssl, *trust, own, X509_PURPOSE_SSL_SERVER);
  if (!end_s) {
    return std::unexpected("tls.crt" + chain_file.skipped_note() + " is not valid with ca.crt" +
                           authorities.skipped_note() + ": " + end_s.error());
  }
  loaded.expires_s = *end_s;
  loaded.warns_s = warning_time(chain, authorities.certificates, *end_s);
  return loaded;
}

std::expected<bool, std::string> Context::refresh() {
  const std::lock_guard one_at_a_time(refreshing_);
  auto files = read();
  if (!files) return std::unexpected(files.error());
  const auto before = loaded();
  if (before && *files == files_) return false;
  auto next = load(*files);
  if (!next) return std::unexpected(directory_ + ": " + next.error());
  if (before && before->name) {
    const bool is_alike = next->name && next->name->origin == before->name->origin &&
                          next->name->is_node == before->name->is_node;
    if (!is_alike) {
      return std::unexpected(directory_ + ": tls.crt is missing, or of another cluster or role");
    }
  }
  // Only files that are in use cause warnings. An error names its own cause.
  Pem::parse(files->authorities, Pem::Use::kAuthorities).warn_of_skipped(directory_ + "/ca.crt");
  Pem::parse(files->chain, Pem::Use::kOwn).warn_of_skipped(directory_ + "/tls.crt");
  Pem::parse(files->keys, Pem::Use::kOwn).warn_of_skipped(directory_ + "/tls.key");
  files_ = std::move(*files);
  const std::lock_guard lock(mutex_);
  loaded_ = std::make_shared<const Loaded>(std::move(*next));
  return true;
}

std::shared_ptr<const Context::Loaded> Context::loaded() const {
  const std::lock_guard lock(mutex_);
  return loaded_;
}

}  // namespace sluice::tls
