// The certificate authority of a cluster, without files. Keys are ECDSA P-256.
//
// A renewed authority also has a *bridge*: its own key, signed by its predecessor. New certificates
// carry the bridge, so who trusts only the predecessor accepts them. Who has the new files trusts
// both. So the machines may get their new files in any order.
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
  /// The content of ca.crt.
  [[nodiscard]] std::string trusted() const;
  /// Precondition: is_plain_name(name).
  [[nodiscard]] Issued issue(bool is_node, const std::string& name, std::uint32_t days) const;

  [[nodiscard]] Authority successor() const;
  [[nodiscard]] bool has_predecessor() const { return certificates_.size() > 1; }
  void forget_predecessor() { certificates_.resize(1); }
  /// True if the first certificate of the text has this authority's own signature.
  [[nodiscard]] bool has_signed(const std::string& chain) const;

 private:
  static constexpr std::size_t kOwn = 0, kBridge = 1, kPredecessor = 2;

  [[nodiscard]] static Authority create(std::uint64_t origin);

  std::uint64_t origin_ = 0;
  tls::Owned<EVP_PKEY> key_;
  std::vector<tls::Owned<X509>> certificates_;
};

}  // namespace sluice::tools
