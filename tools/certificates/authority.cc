#include "tools/certificates/authority.h"

#include <fmt/format.h>
#include <openssl/pem.h>

#include <array>
#include <bit>
#include <charconv>
#include <ctime>
#include <utility>

#include "engine/tls/pem.h"
#include "engine/tls/scram.h"
#include "tools/cli/errors.h"
#include "wire/certificate_name.h"

namespace sluice::tools {
namespace {

using tls::Owned;
using Extensions = std::vector<std::pair<int, std::string>>;
constexpr std::uint32_t kAuthorityDays = 3'660;

void must(bool worked) {
  if (!worked) throw Failure("OpenSSL cannot make a certificate: " + tls::take_error());
}

/// Never 0.
std::uint64_t random_id() {
  std::array<std::uint8_t, 8> bytes{};
  while (std::bit_cast<std::uint64_t>(bytes) == 0) tls::fill_random(bytes);
  return std::bit_cast<std::uint64_t>(bytes);
}

Owned<EVP_PKEY> new_key() {
  Owned<EVP_PKEY> key(EVP_PKEY_Q_keygen(nullptr, nullptr, "EC", "P-256"));
  must(key != nullptr);
  return key;
}

std::string written_by(const auto& write) {
  const Owned<BIO> out(BIO_new(BIO_s_mem()));
  must(out && write(out.get()) == 1);
  char* text = nullptr;
  const long size = BIO_get_mem_data(out.get(), &text);
  return {text, static_cast<std::size_t>(size)};
}

std::string pem_of(const Owned<X509>& certificate) {
  return written_by([&](BIO* out) { return PEM_write_bio_X509(out, certificate.get()); });
}

std::string pem_of(const Owned<EVP_PKEY>& key) {
  return written_by([&](BIO* out) {
    return PEM_write_bio_PrivateKey(out, key.get(), nullptr, nullptr, 0, nullptr, nullptr);
  });
}

Owned<X509> draft(EVP_PKEY* key, std::uint64_t origin, const std::string& name,
                  std::uint32_t days) {
  Owned<X509> made(X509_new());
  must(made != nullptr);
  const auto add = [&](int field, const std::string& text) {
    return X509_NAME_add_entry_by_NID(X509_get_subject_name(made.get()), field, MBSTRING_ASC,
                                      reinterpret_cast<const unsigned char*>(text.c_str()), -1, -1,
                                      0) == 1;
  };
  must(X509_set_version(made.get(), X509_VERSION_3) == 1 && X509_set_pubkey(made.get(), key) == 1);
  must(ASN1_INTEGER_set_uint64(X509_get_serialNumber(made.get()), random_id()) == 1);
  must(X509_time_adj_ex(X509_getm_notBefore(made.get()), 0, -tls::kBackdatedS, nullptr) != nullptr);
  must(X509_time_adj_ex(X509_getm_notAfter(made.get()), static_cast<int>(days), 0, nullptr) !=
       nullptr);
  must(add(NID_organizationalUnitName, fmt::format("{:016x}", origin)) &&
       add(NID_commonName, name));
  return made;
}

void sign(X509* certificate, Extensions extensions, X509* issuer, EVP_PKEY* key) {
  must(X509_set_issuer_name(certificate, X509_get_subject_name(issuer)) == 1);
  X509V3_CTX context{};
  X509V3_set_ctx(&context, issuer, certificate, nullptr, nullptr, 0);
  extensions.emplace_back(NID_subject_key_identifier, "hash");
  extensions.emplace_back(NID_authority_key_identifier, "keyid:always");
  for (const auto& [kind, value] : extensions) {
    const Owned<X509_EXTENSION> made(X509V3_EXT_conf_nid(nullptr, &context, kind, value.c_str()));
    must(made && X509_add_ext(certificate, made.get(), -1) == 1);
  }
  must(X509_sign(certificate, key, EVP_sha256()) > 0);
}

Extensions of_authority() {
  return {{NID_basic_constraints, "critical,CA:TRUE"}, {NID_key_usage, "critical,keyCertSign"}};
}

std::string subject_field(const X509& certificate, int field) {
  std::array<char, 65> text{};
  X509_NAME_get_text_by_NID(X509_get_subject_name(&certificate), field, text.data(), sizeof text);
  return text.data();
}

}  // namespace

Authority Authority::create() { return create(random_id()); }

Authority Authority::create(std::uint64_t origin) {
  Authority made;
  made.origin_ = origin;
  made.key_ = new_key();
  auto own = draft(made.key_.get(), origin,
                   fmt::format("{}{:016x}", tls::kOwnAuthority, random_id()), kAuthorityDays);
  sign(own.get(), of_authority(), own.get(), made.key_.get());
  made.certificates_.push_back(std::move(own));
  return made;
}

Authority Authority::successor() const {
  Authority next = create(origin_);
  const std::string name = subject_field(*next.certificates_[kOwn], NID_commonName);
  auto bridge = draft(next.key_.get(), origin_, name, kAuthorityDays);
  const auto& signer = certificates_[link_key_ ? kLink : has_predecessor() ? kBridge : kOwn];
  EVP_PKEY* const signing_key = (link_key_ ? link_key_ : key_).get();
  sign(bridge.get(), of_authority(), signer.get(), signing_key);
  next.certificates_.push_back(std::move(bridge));
  const auto& predecessor = certificates_[has_predecessor() ? kPredecessor : kOwn];
  must(next.certificates_.emplace_back(X509_dup(predecessor.get())) != nullptr);
  if (has_predecessor()) {
    must(next.certificates_.emplace_back(X509_dup(signer.get())) != nullptr);
    must(EVP_PKEY_up_ref(signing_key) == 1);
    next.link_key_.reset(signing_key);
  }
  return next;
}

void Authority::forget_predecessor() {
  certificates_.resize(1);
  link_key_.reset();
}

Authority Authority::parse(const std::string& pem) {
  Authority found;
  tls::Pem file = tls::Pem::parse(pem, tls::Pem::Use::kOwn);
  file.warn_of_skipped("authority.pem");
  found.certificates_ = std::move(file.certificates);
  auto& keys = file.keys;
  const std::size_t count = found.certificates_.size();
  const auto fits = [&](std::size_t certificate, std::size_t key) {
    return X509_check_private_key(found.certificates_[certificate].get(), keys[key].get()) == 1;
  };
  const bool has_link = keys.size() == 2 && count == 4 && fits(kLink, 1);
  if ((has_link || (keys.size() == 1 && (count == 1 || count == 3))) && fits(kOwn, 0)) {
    found.key_ = std::move(keys[0]);
    if (has_link) found.link_key_ = std::move(keys[1]);
    const std::string id = subject_field(*found.certificates_[kOwn], NID_organizationalUnitName);
    std::from_chars(id.data(), id.data() + id.size(), found.origin_, 16);
  }
  if (found.origin_ == 0) throw Failure("authority.pem is damaged, or not from 'sluice tls init'");
  return found;
}

std::string Authority::pem() const {
  std::string text = pem_of(key_) + (link_key_ ? pem_of(link_key_) : "");
  for (const auto& each : certificates_) text += pem_of(each);
  return text;
}

std::uint64_t Authority::made_s() const {
  return tls::end_of(*certificates_[kOwn]) - std::uint64_t{kAuthorityDays} * 86'400;
}

bool Authority::lasts(std::uint32_t days) const {
  const auto now_s = static_cast<std::uint64_t>(std::time(nullptr));
  return tls::end_of(*certificates_[kOwn]) >= now_s + std::uint64_t{days} * 86'400;
}

std::string Authority::trusted() const {
  return pem_of(certificates_[kOwn]) +
         (has_predecessor() ? pem_of(certificates_[kPredecessor]) : "");
}

Authority::Issued Authority::issue(bool is_node, const std::string& name, std::uint32_t days,
                                   const std::string& more_names) const {
  const auto role = is_node ? CertificateName::Role::kNode : CertificateName::Role::kUser;
  const auto key = new_key();
  const auto made = draft(key.get(), origin_, name, days);
  sign(made.get(),
       {{NID_basic_constraints, "critical,CA:FALSE"},
        {NID_key_usage, "critical,digitalSignature"},
        {NID_ext_key_usage, is_node ? "serverAuth,clientAuth" : "clientAuth"},
        {NID_subject_alt_name, "URI:" + certificate_uri({origin_, role, name}) + more_names}},
       certificates_[kOwn].get(), key_.get());
  std::string chain = pem_of(made);
  if (has_predecessor()) chain += pem_of(certificates_[kBridge]);
  if (link_key_) chain += pem_of(certificates_[kLink]);
  return {chain, pem_of(key)};
}

bool Authority::has_signed(const std::string& chain) const {
  const auto all = tls::Pem::parse(chain, tls::Pem::Use::kOwn).certificates;
  return !all.empty() && X509_verify(all.front().get(), key_.get()) == 1;
}

std::string revocations_of(const std::string& pem, const std::string& path) {
  const tls::Pem file = tls::Pem::parse(pem, tls::Pem::Use::kAuthorities);
  if (const auto* const part = file.first_with(tls::Pem::Risk::kRevocation)) {
    throw Failure(
        fmt::format("{} has {}. Fix or remove it, and run this command again", path, part->what));
  }
  file.warn_of_skipped(path);
  std::string text;
  for (const auto& list : file.revocation_lists) {
    text += written_by([&](BIO* out) { return PEM_write_bio_X509_CRL(out, list.get()); });
  }
  return text;
}

}  // namespace sluice::tools
