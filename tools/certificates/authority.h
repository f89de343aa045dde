// The certificate authority of a cluster, without files. Keys are ECDSA P-256.
//
// A renewed authority also has a *bridge*: its own key, signed by its predecessor. New certificates
// carry the bridge, so who trusts only the predecessor accepts them. Who has the new files trusts
// both. So the machines may get their new files in any order.
//
// Further renewals without a retirement replace the authority too. The first renewed one stays as
// the *link*, and signs their bridges. So all certificates lead to the same predecessor, in at most
// two steps.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "engine/tls/openssl.h"

namespace sluice::tools {

/// All functions throw Failure.
class Authority {
 public:
  struct Issued {
    std::string chain, key;  // PEM
  };

  /// For a cluster with a new random id.
  [[nodiscard]] static Authority create();
  /// From pem().
  [[nodiscard]] static Authority parse(const std::string& pem);
  /// All of it, with the secret key.
  [[nodiscard]] std::string pem() const;

  [[nodiscard]] std::uint64_t origin() const { return origin_; }
  /// When it was made, in seconds since 1970.
  [[nodiscard]] std::uint64_t made_s() const;
  /// True if it is still valid after this number of days.
  [[nodiscard]] bool lasts(std::uint32_t days) const;
  /// The content of ca.crt.
  [[nodiscard]] std::string trusted() const;
  /// Precondition: is_plain_name(name). `more_names`: from alternative_names() of hosts.h.
  [[nodiscard]] Issued issue(bool is_node, const std::string& name, std::uint32_t days,
                             const std::string& more_names = {}) const;

  [[nodiscard]] Authority successor() const;
  [[nodiscard]] bool has_predecessor() const { return certificates_.size() > 1; }
  /// Also forgets the link.
  void forget_predecessor();
  /// True if the first certificate of the text has this authority's own signature.
  [[nodiscard]] bool has_signed(const std::string& chain) const;

 private:
  static constexpr std::size_t kOwn = 0, kBridge = 1, kPredecessor = 2, kLink = 3;

  [[nodiscard]] static Authority create(std::uint64_t origin);

  std::uint64_t origin_ = 0;
  tls::Owned<EVP_PKEY> key_;
  tls::Owned<EVP_PKEY> link_key_;  // nullptr: there is no link
  std::vector<tls::Owned<X509>> certificates_;
};

/// Returns the revocation lists of a PEM text, and nothing else of it. `path` is for messages.
/// Throws Failure if the text may have a list that cannot be read.
[[nodiscard]] std::string revocations_of(const std::string& pem, const std::string& path);

}  // namespace sluice::tools
