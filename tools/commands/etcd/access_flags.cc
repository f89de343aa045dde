#include "tools/commands/etcd/access_flags.h"

#include "tools/cli/errors.h"
#include "wire/access.h"
#include "wire/certificate_name.h"

namespace sluice::tools {

void AccessFlags::declare(OptionSet& options) {
  options.text("cert-file", auth_.files.chain, "FILE",
               "certificate of the https URLs, in place of that in --tls-dir. This file and the "
               "next three are read again when they change");
  options.text("key-file", auth_.files.key, "FILE", "key of --cert-file");
  options.text(
      "trusted-ca-file", auth_.files.authorities, "FILE",
      "CA certificates of etcd clients. Each client then needs a certificate, and a password "
      "unless its name is in --client-cert-user");
  options.text("client-crl-file", auth_.files.revocations, "FILE",
               "revoked certificates of these CAs, in PEM or DER");
  options.pairs(
      "client-cert-user", users_, "NAME=USER,...",
      "the user for each common name of such a certificate. The empty name stands for certificates "
      "without exactly one, and can only have the user anonymous");
  options.number("auth-token-ttl", auth_.token_ttl_s, {1, 31'536'000},
                 "seconds after which an unused token ends");
  options.flag("allow-passwords-without-tls", auth_.takes_passwords_without_tls,
               "take passwords and tokens at http URLs too, where the network can read them. "
               "It implies the next option");
  options.flag("allow-discovery-without-login", auth_.allows_discovery,
               "show the version and the members to clients that have not logged in yet, as etcd "
               "does. Patroni with a password needs it");
}

void AccessFlags::add_user(const std::string& pair) {
  const std::size_t sign = pair.rfind('=');
  const std::string name = pair.substr(0, sign), user = pair.substr(sign + 1);
  if (sign == std::string::npos || !is_plain_name(user)) {
    throw UsageError("--client-cert-user: \"" + pair +
                     "\" is not NAME=USER, such as kube-apiserver-etcd-client=apiserver");
  }
  if (name.empty() && user != kAnonymous) {
    throw UsageError("--client-cert-user: \"" + pair +
                     "\" lacks the common name. Certificates without one can only be =anonymous");
  }
  if (auth_.users.emplace(name, user).first->second != user)
    throw UsageError("--client-cert-user has two users for \"" + name + "\"");
}

void AccessFlags::prepare(etcd::server::Options& server) {
  for (const std::string& pair : users_) add_user(pair);
  const etcd::auth::CertificateFiles& files = auth_.files;
  if (files.chain.empty() != files.key.empty())
    throw UsageError("give --cert-file and --key-file together");
  if (files.authorities.empty()) {
    if (!files.revocations.empty() || !users_.empty())
      throw UsageError("--client-crl-file and --client-cert-user need --trusted-ca-file");
    if (!files.chain.empty() && server.needs_certificate)
      throw UsageError("--client-cert-auth with --cert-file needs --trusted-ca-file");
  } else {
    if (files.chain.empty()) throw UsageError("--trusted-ca-file needs --cert-file and --key-file");
    server.needs_certificate = true;  // as in etcd
  }
  auth_.allows_discovery |= auth_.takes_passwords_without_tls;
  server.auth = auth_;
}

}  // namespace sluice::tools
