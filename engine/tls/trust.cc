#include "engine/tls/trust.h"

#include <openssl/err.h>
#include <openssl/pem.h>

#include <algorithm>
#include <utility>

#include "wire/printable.h"

namespace sluice::tls {
namespace {

struct BlockCounts {
  std::size_t certificates = 0, revocation_lists = 0;
};

/// OpenSSL skips unknown blocks, and stops silently at a damaged one. Either could hide a
/// restriction.
std::expected<BlockCounts, std::string> count_blocks(std::string_view pem) {
  BlockCounts counts;
  const Owned<BIO> text(BIO_new_mem_buf(pem.data(), static_cast<int>(pem.size())));
  char *label = nullptr, *header = nullptr;
  unsigned char* content = nullptr;
  long size = 0;
  ERR_clear_error();
  while (text && PEM_read_bio(text.get(), &label, &header, &content, &size) == 1) {
    const std::string kind = label;
    OPENSSL_free(label);
    OPENSSL_free(header);
    OPENSSL_free(content);
    if (kind == PEM_STRING_X509 || kind == PEM_STRING_X509_OLD) {
      ++counts.certificates;
    } else if (kind == PEM_STRING_X509_CRL) {
      ++counts.revocation_lists;
    } else if (!kind.ends_with("PRIVATE KEY") && !kind.ends_with("PARAMETERS")) {
      return std::unexpected("ca.crt has a block \"" + printable(kind, 64) +
                             "\", which is not supported: use only CERTIFICATE and X509 CRL");
    }
  }
  if (ERR_GET_REASON(ERR_peek_last_error()) != PEM_R_NO_START_LINE) {
    return std::unexpected("ca.crt has a damaged block: " + take_error());
  }
  ERR_clear_error();
  return counts;
}

bool has_issuer_among(X509& certificate, const std::vector<Owned<X509>>& all) {
  if (X509_self_signed(&certificate, /*verify_signature=*/0) == 1) return false;
  return std::ranges::any_of(all, [&](const Owned<X509>& other) {
    return X509_NAME_cmp(X509_get_subject_name(other.get()), X509_get_issuer_name(&certificate)) ==
               0 &&
           X509_verify(&certificate, X509_get0_pubkey(other.get())) == 1;
  });
}

constexpr const char* kBinaryData =
    "ca.crt has binary data: convert certificates and CRLs from DER to PEM";

/// These are tags of DER, and no text has them.
bool has_binary_data(std::string_view pem) {
  return std::ranges::any_of(pem, [](char c) { return c > 0 && c < '\t'; });
}

std::string without_indentation(std::string_view pem) {
  std::string text;
  for (const char c : pem) {
    const bool begins_line = text.empty() || text.back() == '\n';
    if (!begins_line || (c != ' ' && c != '\t')) text += c;
  }
  return text;
}

}  // namespace

std::expected<Trust, std::string> Trust::parse(std::string_view pem) {
  if (has_binary_data(pem)) return std::unexpected(kBinaryData);
  const auto counts = count_blocks(pem);
  if (!counts) return std::unexpected(counts.error());
  const auto certificates = certificates_in(pem);
  if (certificates.size() != counts->certificates) {
    return std::unexpected("ca.crt has a damaged CERTIFICATE");
  }
  if (certificates.empty()) return std::unexpected("ca.crt has no certificate");
  Trust trust;
  trust.revocations_ = revocation_lists_in(pem);
  if (trust.revocations_.size() != counts->revocation_lists ||
      trust.revocations_.size() != count_revocation_lists(pem)) {
    return std::unexpected("ca.crt has a damaged or indented X509 CRL");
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

std::expected<Trust, std::string> Trust::parse_revocations(std::string_view pem) {
  if (has_binary_data(pem)) return std::unexpected(kBinaryData);
  Trust trust;
  trust.revocations_ = revocation_lists_in(without_indentation(pem));
  if (trust.revocations_.size() != count_revocation_lists(pem)) {
    return std::unexpected("ca.crt has a damaged X509 CRL");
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
