// Which credentials the ports for etcd's clients take (docs/etcd/access.md).
#pragma once

#include <cstdint>
#include <map>
#include <string>

namespace sluice::etcd::auth {

struct CertificateFiles {
  std::string chain, key;   // empty: the ports use the node's certificates
  std::string authorities;  // empty: clients are asked for no certificate
  std::string revocations;  // may be empty
};

struct Options {
  CertificateFiles files{};
  /// The users for the common names of certificates below `files.authorities`. The empty name
  /// stands for certificates with none, or with several.
  std::map<std::string, std::string> users{};
  /// A node refuses a token that is so old, and that it has not seen for so long.
  std::uint64_t token_ttl_s = 300;
  bool takes_passwords_without_tls = false;
  /// A client without a login gets the version and the members, and etcd's error for other calls.
  bool allows_discovery = false;
};

}  // namespace sluice::etcd::auth
