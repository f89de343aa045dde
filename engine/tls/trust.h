// The content of ca.crt: authorities and revocation lists. For .cc files only.
//
// A certificate is an anchor unless its issuer is in the file too. So an intermediate authority
// works alone, and the limits of a root still apply to the intermediates beside it.
#pragma once

#include <expected>
#include <string>
#include <vector>

#include "engine/tls/openssl.h"
#include "engine/tls/pem.h"

namespace sluice::tls {

class Trust {
 public:
  /// Errors  one line for people: the file is damaged, or has a restriction that is not supported.
  [[nodiscard]] static std::expected<Trust, std::string> parse(const Pem& pem);

  [[nodiscard]] bool add_anchors_to(X509_STORE& store) const;
  /// Replaces X509_verify_cert(). Precondition: the store of `check` has the anchors. Any thread.
  [[nodiscard]] bool verify(X509_STORE_CTX& check) const;

 private:
  [[nodiscard]] bool is_revoked(X509& certificate) const;

  std::vector<Owned<X509>> anchors_, intermediates_;
  std::vector<Owned<X509_CRL>> revocations_;
};

}  // namespace sluice::tls
