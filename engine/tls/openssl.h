// Owners for the objects of OpenSSL, and what Sluice reads from certificates. For .cc files only.
#pragma once

#include <openssl/ssl.h>
#include <openssl/x509v3.h>

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "engine/tls/context.h"

namespace sluice::tls {

struct Free {
  void operator()(BIO* object) const { BIO_free(object); }
  void operator()(EVP_PKEY* object) const { EVP_PKEY_free(object); }
  void operator()(GENERAL_NAMES* object) const { GENERAL_NAMES_free(object); }
  void operator()(X509* object) const { X509_free(object); }
  void operator()(X509_CRL* object) const { X509_CRL_free(object); }
  void operator()(X509_EXTENSION* object) const { X509_EXTENSION_free(object); }
  void operator()(X509_STORE_CTX* object) const { X509_STORE_CTX_free(object); }
};
template <class T>
using Owned = std::unique_ptr<T, Free>;

/// Nothing, unless the certificate has exactly one name of Sluice (wire/certificate_name.h).
[[nodiscard]] std::optional<Name> name_in(const X509& certificate);
/// The end of its validity, in seconds since 1970.
[[nodiscard]] std::uint64_t end_of(const X509& certificate);

/// An authority of `sluice tls` has a common name that begins like this. Its certificates are valid
/// from a day before their issue, for machines whose clocks are behind.
inline constexpr std::string_view kOwnAuthority = "Sluice authority ";
inline constexpr long kBackdatedS = 86'400;
/// In seconds since 1970. For another authority it is the start of the validity.
[[nodiscard]] std::uint64_t issue_time_of(const X509& certificate);

/// Empties this thread's errors of OpenSSL, and returns the first one, for people.
[[nodiscard]] std::string take_error();

}  // namespace sluice::tls
