#include "tools/listeners/common/tls_client.h"

#include <openssl/ssl.h>
#include <openssl/x509v3.h>

#include "tools/listeners/common/certificates.h"
#include "wire/check.h"

namespace sluice::listeners {

std::expected<std::shared_ptr<SSL_CTX>, std::string> make_client_context(
    const std::string& authorities, const std::string& chain, const std::string& key) {
  std::shared_ptr<SSL_CTX> context(SSL_CTX_new(TLS_client_method()), SSL_CTX_free);
  if (!context) return std::unexpected("OpenSSL cannot set up TLS");
  SSL_CTX_set_min_proto_version(context.get(), TLS1_2_VERSION);
  SSL_CTX_set_options(context.get(), SSL_OP_IGNORE_UNEXPECTED_EOF);
  SSL_CTX_set_verify(context.get(), SSL_VERIFY_PEER, nullptr);
  if (authorities.empty()) {
    if (SSL_CTX_set_default_verify_paths(context.get()) != 1)
      return std::unexpected("cannot use the system's authorities");
  } else if (const auto loaded = load_authorities(*context, authorities, ""); !loaded) {
    return std::unexpected(loaded.error());
  }
  if (chain.empty()) return context;
  if (const auto loaded = load_certificate(*context, chain, key); !loaded)
    return std::unexpected(loaded.error());
  return context;
}

std::shared_ptr<SSL> make_client_connection(SSL_CTX& context, int socket, std::string host) {
  std::shared_ptr<SSL> tls(SSL_new(&context), SSL_free);
  SLUICE_CHECK(tls && SSL_set_fd(tls.get(), socket) == 1);
  if (host.starts_with('[') && host.ends_with(']')) host = host.substr(1, host.size() - 2);
  if (X509_VERIFY_PARAM_set1_ip_asc(SSL_get0_param(tls.get()), host.c_str()) == 1) return tls;
  SLUICE_CHECK(SSL_set1_host(tls.get(), host.c_str()) == 1);
  SSL_ctrl(tls.get(), SSL_CTRL_SET_TLSEXT_HOSTNAME, TLSEXT_NAMETYPE_host_name, host.data());
  return tls;
}

}  // namespace sluice::listeners
