#include "engine/tls/openssl.h"

#include <openssl/err.h>

#include <algorithm>
#include <ctime>

#include "wire/certificate_name.h"

namespace sluice::tls {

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
  std::tm end{};
  if (ASN1_TIME_to_tm(X509_get0_notAfter(&certificate), &end) != 1) return 0;
  return static_cast<std::uint64_t>(std::max<std::time_t>(::timegm(&end), 0));
}

std::string take_error() {
  const char* const reason = ERR_reason_error_string(ERR_get_error());
  ERR_clear_error();
  return reason != nullptr ? reason : "no reason is known";
}

}  // namespace sluice::tls
