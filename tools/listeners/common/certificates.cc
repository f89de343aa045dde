#include "tools/listeners/common/certificates.h"

#include <openssl/err.h>
#include <openssl/pem.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstdio>
#include <iterator>
#include <memory>
#include <system_error>
#include <utility>

#include "engine/tls/trust.h"

namespace sluice::listeners {
namespace {

using tls::Pem;

std::unexpected<std::string> unreadable(const std::string& path, int error) {
  return std::unexpected("cannot read " + path + ": " + std::generic_category().message(error));
}

std::unexpected<std::string> unusable(const std::string& path, const std::string& why) {
  return std::unexpected("cannot use " + path + ": " + why);
}

std::expected<std::string, std::string> read_bytes(const std::string& path) {
  constexpr std::size_t kFileBytesMax = 256u << 20;
  const std::unique_ptr<std::FILE, int (*)(std::FILE*)> file(std::fopen(path.c_str(), "re"),
                                                             std::fclose);
  if (!file) return unreadable(path, errno);
  std::string text;
  std::array<char, 4096> block{};
  while (const std::size_t size = std::fread(block.data(), 1, block.size(), file.get())) {
    if (text.append(block.data(), size).size() > kFileBytesMax) return unreadable(path, EFBIG);
  }
  if (std::ferror(file.get()) != 0) return unreadable(path, errno);
  return text;
}

std::expected<Pem, std::string> read_pem(const std::string& path, Pem::Use use) {
  const auto bytes = read_bytes(path);
  if (!bytes) return std::unexpected(bytes.error());
  return Pem::parse(*bytes, use);
}

/// Returns false if there is no certificate.
bool add_certificates(const Pem& pem, X509_STORE& store) {
  bool has_added = false;
  for (const auto& each : pem.certificates)
    has_added |= X509_STORE_add_cert(&store, each.get()) == 1;
  ERR_clear_error();
  return has_added;
}

/// The context owns `trust`, because a connection can outlive the caller's pointer to the context.
bool verify_with(SSL_CTX& context, tls::Trust trust) {
  static const int index = SSL_CTX_get_ex_new_index(
      0, nullptr, nullptr, nullptr, [](void*, void* owned, CRYPTO_EX_DATA*, int, long, void*) {
        delete static_cast<tls::Trust*>(owned);
      });
  auto owned = std::make_unique<tls::Trust>(std::move(trust));
  if (SSL_CTX_set_ex_data(&context, index, owned.get()) != 1) return false;
  SSL_CTX_set_cert_verify_callback(
      &context,
      [](X509_STORE_CTX* check, void* by) {
        return static_cast<tls::Trust*>(by)->verify(*check) ? 1 : 0;
      },
      owned.release());
  return true;
}

/// OpenSSL completes the own chain from a store. That of the anchors lacks the intermediates.
void complete_chain_from(SSL_CTX& context, const Pem& pem) {
  X509_STORE* const all = X509_STORE_new();
  if (all != nullptr && add_certificates(pem, *all)) SSL_CTX_set1_chain_cert_store(&context, all);
  X509_STORE_free(all);
}

std::expected<Pem, std::string> read_revocations(const std::string& path) {
  auto pem = read_pem(path, Pem::Use::kRevocations);
  if (!pem) return pem;
  if (pem->revocation_lists.empty() || pem->first_with(Pem::Risk::kRevocation) != nullptr)
    return unusable(path, "it has no revocation list, or a damaged one" + pem->skipped_note());
  pem->warn_of_skipped(path);
  return pem;
}

std::expected<void, std::string> load_chain(SSL_CTX& context, const std::string& path) {
  const auto pem = read_pem(path, Pem::Use::kOwn);
  if (!pem) return std::unexpected(pem.error());
  if (const Pem::Skipped* const part = pem->first_with(Pem::Risk::kRestriction))
    return unusable(path, "it has " + part->what);
  const auto& chain = pem->certificates;
  if (chain.empty()) return unusable(path, "it has no certificate" + pem->skipped_note());
  pem->warn_of_skipped(path);
  bool is_taken = SSL_CTX_use_certificate(&context, chain.front().get()) == 1;
  for (std::size_t i = 1; i < chain.size(); ++i)
    is_taken = is_taken && SSL_CTX_add1_chain_cert(&context, chain[i].get()) == 1;
  if (!is_taken) return unusable(path, tls::take_error());
  return {};
}

/// Returns nullptr if there is no such key, or if the passphrase is wrong.
tls::Owned<EVP_PKEY> decrypt_key(SSL_CTX& context, const std::string& pem) {
  const tls::Owned<BIO> text(BIO_new_mem_buf(pem.data(), static_cast<int>(pem.size())));
  if (pem.empty() || !text) return nullptr;
  return tls::Owned<EVP_PKEY>(
      PEM_read_bio_PrivateKey(text.get(), nullptr, SSL_CTX_get_default_passwd_cb(&context),
                              SSL_CTX_get_default_passwd_cb_userdata(&context)));
}

}  // namespace

std::expected<void, std::string> load_authorities(ssl_ctx_st& context, const std::string& path,
                                                  const std::string& revocations_path) {
  auto pem = read_pem(path, Pem::Use::kAuthorities);
  if (!pem) return std::unexpected(pem.error());
  if (!revocations_path.empty()) {
    auto more = read_revocations(revocations_path);
    if (!more) return std::unexpected(more.error());
    std::ranges::move(more->revocation_lists, std::back_inserter(pem->revocation_lists));
  }
  auto trust = tls::Trust::parse(*pem);
  if (!trust) return unusable(path, trust.error());
  if (!trust->add_anchors_to(*SSL_CTX_get_cert_store(&context)) ||
      !verify_with(context, std::move(*trust)))
    return unusable(path, tls::take_error());
  pem->warn_of_skipped(path);
  complete_chain_from(context, *pem);
  return {};
}

std::expected<void, std::string> load_certificate(ssl_ctx_st& context,
                                                  const std::string& chain_path,
                                                  const std::string& key_path) {
  if (auto chain = load_chain(context, chain_path); !chain) return chain;
  auto pem = read_pem(key_path, Pem::Use::kOwn);
  if (!pem) return std::unexpected(pem.error());
  const auto fits = [&context](const tls::Owned<EVP_PKEY>& key) {
    return key && X509_check_private_key(SSL_CTX_get0_certificate(&context), key.get()) == 1;
  };
  const auto plain = std::ranges::find_if(pem->keys, fits);
  const auto key =
      plain != pem->keys.end() ? std::move(*plain) : decrypt_key(context, pem->encrypted_keys);
  const bool is_found = fits(key);
  ERR_clear_error();
  if (!is_found)
    return unusable(key_path,
                    "it has no readable key that fits " + chain_path + pem->skipped_note());
  if (SSL_CTX_use_PrivateKey(&context, key.get()) != 1)
    return unusable(key_path, tls::take_error());
  pem->warn_of_skipped(key_path);
  return {};
}

}  // namespace sluice::listeners
