#include "engine/tls/openssl.h"

#include <openssl/err.h>

#include <algorithm>
#include <array>
#include <ctime>

#include "wire/certificate_name.h"

namespace sluice::tls {
namespace {

std::uint64_t seconds_since_1970(const ASN1_TIME* time) {
  std::tm parts{};
  if (ASN1_TIME_to_tm(time, &parts) != 1) return 0;
  return static_cast<std::uint64_t>(std::max<std::time_t>(::timegm(&parts), 0));
}

}  // namespace

std::optional<Name> name_in(const X509& certificate) {
  const Owned<GENERAL_NAMES> names(static_cast<GENERAL_NAMES*>(
      X509_get_ext_d2i(&certificate, NID_subject_alt_name, nullptr, nullptr)));
  std::optional<Name> found;
  for (int i = 0; i < sk_GENERAL_NAME_num(names.get()); ++i) {
    const GENERAL_NAME* const each = sk_GENERAL_NAME_value(names.get(), i);
    if (each->type != GEN_URI) continue;
    const ASN1_IA5STRING* const uri = each->d.uniformResourceIdentifier;
    const auto name =
        parse_certificate_name({reinterpret_cast<const char*>(ASN1_STRING_get0_data(uri)),
                                static_cast<std::size_t>(ASN1_STRING_length(uri))});
    if (!name) continue;
    if (found) return std::nullopt;
    found = {name->origin, name->role == CertificateName::Role::kNode, std::string(name->name)};
  }
  return found;
}

std::uint64_t end_of(const X509& certificate) {
  return seconds_since_1970(X509_get0_notAfter(&certificate));
}

std::uint64_t issue_time_of(const X509& certificate) {
  std::array<char, 65> issuer{};
  X509_NAME_get_text_by_NID(X509_get_issuer_name(&certificate), NID_commonName, issuer.data(),
                            sizeof issuer);
  const bool is_backdated = std::string_view(issuer.data()).starts_with(kOwnAuthority);
  return seconds_since_1970(X509_get0_notBefore(&certificate)) +
         (is_backdated ? std::uint64_t{kBackdatedS} : 0);
}

std::string take_error() {
  const char* const reason = ERR_reason_error_string(ERR_get_error());
  ERR_clear_error();
  return reason != nullptr ? reason : "no reason is known";
}

}  // namespace sluice::tls
