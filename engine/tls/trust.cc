#include "engine/tls/trust.h"

#include <openssl/err.h>

#include <algorithm>

namespace sluice::tls {
namespace {

bool has_issuer_among(X509& certificate, const std::vector<Owned<X509>>& all) {
  if (X509_self_signed(&certificate, /*verify_signature=*/0) == 1) return false;
  return std::ranges::any_of(all, [&](const Owned<X509>& other) {
    return X509_NAME_cmp(X509_get_subject_name(other.get()), X509_get_issuer_name(&certificate)) ==
               0 &&
           X509_verify(&certificate, X509_get0_pubkey(other.get())) == 1;
  });
}

}  // namespace

std::expected<Trust, std::string> Trust::parse(const Pem& pem) {
  if (const Pem::Skipped* const part = pem.first_with(Pem::Risk::kRestriction))
    return std::unexpected("ca.crt has " + part->what);
  const auto& certificates = pem.certificates;
  if (certificates.empty())
    return std::unexpected("ca.crt has no certificate" + pem.skipped_note());
  Trust trust;
  for (const auto& list : pem.revocation_lists) {
    X509_CRL_up_ref(list.get());
    trust.revocations_.emplace_back(list.get());
  }
  for (const auto& each : certificates) {
    if (X509_get_ext_by_NID(each.get(), NID_policy_constraints, -1) >= 0) {
      return std::unexpected("ca.crt has a certificate with policyConstraints: not supported");
    }
    X509_up_ref(each.get());
    (has_issuer_among(*each, certificates) ? trust.intermediates_ : trust.anchors_)
        .emplace_back(each.get());
  }
  ERR_clear_error();
  if (trust.anchors_.empty()) {
    return std::unexpected("the certificates of ca.crt only sign each other: add their root");
  }
  return trust;
}

bool Trust::add_anchors_to(X509_STORE& store) const {
  return X509_STORE_set_flags(&store, X509_V_FLAG_PARTIAL_CHAIN) == 1 &&
         std::ranges::all_of(anchors_, [&](const Owned<X509>& anchor) {
           return X509_STORE_add_cert(&store, anchor.get()) == 1;
         });
}

bool Trust::verify(X509_STORE_CTX& check) const {
  STACK_OF(X509)* const sent = X509_STORE_CTX_get0_untrusted(&check);
  STACK_OF(X509)* const candidates = sk_X509_new_null();
  bool is_valid = candidates != nullptr;
  for (const auto& each : intermediates_) {
    is_valid = is_valid && sk_X509_push(candidates, each.get()) > 0;
  }
  for (int i = 0; i < sk_X509_num(sent); ++i) {
    is_valid = is_valid && sk_X509_push(candidates, sk_X509_value(sent, i)) > 0;
  }
  if (!is_valid) X509_STORE_CTX_set_error(&check, X509_V_ERR_OUT_OF_MEM);
  X509_STORE_CTX_set0_untrusted(&check, candidates);
  is_valid = is_valid && X509_verify_cert(&check) == 1;
  X509_STORE_CTX_set0_untrusted(&check, sent);
  sk_X509_free(candidates);

  const STACK_OF(X509)* const chain = X509_STORE_CTX_get0_chain(&check);
  for (int i = 0; is_valid && i < sk_X509_num(chain); ++i) {
    if (!is_revoked(*sk_X509_value(chain, i))) continue;
    X509_STORE_CTX_set_error(&check, X509_V_ERR_CERT_REVOKED);
    (void)X509_STORE_CTX_get_verify_cb (&check)(0, &check);  // the session notes the reason
    is_valid = false;
  }
  return is_valid;
}

/// A list can only take trust away, and the file is trusted. So neither its signature nor its dates
/// are checked. OpenSSL's own check would refuse all certificates once a list is out of date.
bool Trust::is_revoked(X509& certificate) const {
  return std::ranges::any_of(revocations_, [&](const Owned<X509_CRL>& list) {
    X509_REVOKED* entry = nullptr;
    return X509_CRL_get0_by_cert(list.get(), &entry, &certificate) == 1;
  });
}

}  // namespace sluice::tls
