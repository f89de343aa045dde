// The one reader of certificates, keys and revocation lists. For .cc files only.
//
// OpenSSL's own readers silently skip what they do not recognise, which could be a revocation. This
// one names each part that it skips, except comments and the keys beside certificates. Each part of
// a file may be in UTF-8 or UTF-16, with a byte order mark, and with LF, CRLF or CR.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "engine/tls/openssl.h"

namespace sluice::tls {

struct Pem {
  enum class Use : std::uint8_t {
    kAuthorities,  // certificates and revocation lists
    kRevocations,  // only lists, also in DER
    kOwn,          // a chain, its keys, or both
  };
  /// What a skipped part could hide, from the least to the worst.
  enum class Risk : std::uint8_t { kNone, kRestriction, kRevocation };
  struct Skipped {
    std::string what;  // "a damaged X509 CRL in line 14"
    Risk risk = Risk::kNone;
  };

  /// It cannot fail. The caller refuses the file, or calls warn_of_skipped().
  [[nodiscard]] static Pem parse(std::string_view bytes, Use use);

  /// Returns the first skipped part with at least this risk, or nullptr.
  [[nodiscard]] const Skipped* first_with(Risk risk) const;
  /// Returns " (skipped: ...)" for the end of an error, or nothing.
  [[nodiscard]] std::string skipped_note() const;
  /// Passes a line to pem_warnings.h, if a part was skipped.
  void warn_of_skipped(const std::string& path) const;

  Use use = Use::kOwn;
  // All are in the order of the file.
  std::vector<Owned<X509>> certificates{};
  std::vector<Owned<X509_CRL>> revocation_lists{};
  std::vector<Owned<EVP_PKEY>> keys{};
  std::string encrypted_keys{};  // as plain PEM
  std::vector<Skipped> skipped{};
};

}  // namespace sluice::tls
