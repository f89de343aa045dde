#include "tools/objects/cipher.h"

#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <openssl/kdf.h>
#include <openssl/rand.h>

#include <algorithm>
#include <array>
#include <cstring>

#include "tools/cli/text.h"
#include "tools/objects/store.h"

namespace sluice::tools::objects {
namespace {

constexpr std::string_view kCipherMagic{"SLUE\1\0\0\0", 8};

void require_openssl(bool is_done) {
  if (!is_done) throw StoreFailure("OpenSSL cannot encrypt with AES-256-GCM and HKDF");
}

const unsigned char* octets(std::string_view text) {
  return reinterpret_cast<const unsigned char*>(as_bytes(text).data());
}

}  // namespace

std::string random_bytes(std::size_t count) {
  std::string bytes(count, 0);
  auto* const out = reinterpret_cast<unsigned char*>(bytes.data());
  require_openssl(RAND_bytes(out, static_cast<int>(count)) == 1);
  return bytes;
}

std::string new_cipher_header() {
  return std::string(kCipherMagic) + random_bytes(kCipherHeaderBytes - kCipherMagic.size());
}

bool looks_encrypted(std::string_view object) { return object.starts_with(kCipherMagic); }

std::uint64_t content_bytes_of(std::uint64_t object_bytes) {
  const std::uint64_t frames_bytes = object_bytes - std::min(object_bytes, kCipherHeaderBytes);
  const std::uint64_t last_bytes = frames_bytes % kSealedFrameBytes;
  return frames_bytes / kSealedFrameBytes * kFrameBytes + last_bytes -
         std::min(last_bytes, kTagBytes);
}

Cipher::Cipher(std::string_view key, std::string_view header, std::string_view name)
    : context_(EVP_CIPHER_CTX_new(), &EVP_CIPHER_CTX_free) {
  // An operator may put a copy in the place of its original.
  if (name.ends_with(".copy")) name = name.substr(0, name.rfind('.'));
  const std::unique_ptr<EVP_PKEY_CTX, decltype(&EVP_PKEY_CTX_free)> hkdf(
      EVP_PKEY_CTX_new_id(EVP_PKEY_HKDF, nullptr), &EVP_PKEY_CTX_free);
  std::array<unsigned char, 32> own{};
  std::size_t size = own.size();
  const auto size_of = [](std::string_view text) { return static_cast<int>(text.size()); };
  require_openssl(
      hkdf != nullptr && context_ != nullptr && EVP_PKEY_derive_init(hkdf.get()) == 1 &&
      EVP_PKEY_CTX_set_hkdf_md(hkdf.get(), EVP_sha256()) == 1 &&
      EVP_PKEY_CTX_set1_hkdf_key(hkdf.get(), octets(key), size_of(key)) == 1 &&
      EVP_PKEY_CTX_set1_hkdf_salt(hkdf.get(), octets(header), size_of(header)) == 1 &&
      EVP_PKEY_CTX_add1_hkdf_info(hkdf.get(), octets(name), size_of(name)) == 1 &&
      EVP_PKEY_derive(hkdf.get(), own.data(), &size) == 1 &&
      EVP_CipherInit_ex(context_.get(), EVP_aes_256_gcm(), nullptr, own.data(), nullptr, 1) == 1);
  OPENSSL_cleanse(own.data(), own.size());
}

/// The nonce ties a frame to its place. Only the last frame is short, so a cut shows.
void Cipher::run(std::uint64_t number, bool seals, std::span<const std::byte> in, void* out) {
  std::array<unsigned char, 12> nonce{};
  std::memcpy(nonce.data(), &number, sizeof number);
  require_openssl(
      EVP_CipherInit_ex(context_.get(), nullptr, nullptr, nullptr, nonce.data(), seals) == 1);
  int size = 0;
  require_openssl(in.empty() ||
                  EVP_CipherUpdate(context_.get(), static_cast<unsigned char*>(out), &size,
                                   reinterpret_cast<const unsigned char*>(in.data()),
                                   static_cast<int>(in.size())) == 1);
}

void Cipher::seal(std::uint64_t number, std::span<const std::byte> content, std::string& out) {
  const std::size_t at = out.size();
  out.resize(at + content.size() + kTagBytes);
  run(number, /*seals=*/true, content, &out[at]);
  std::array<unsigned char, kTagBytes> rest{};
  int size = 0;
  require_openssl(EVP_CipherFinal_ex(context_.get(), rest.data(), &size) == 1 &&
                  EVP_CIPHER_CTX_ctrl(context_.get(), EVP_CTRL_AEAD_GET_TAG, kTagBytes,
                                      &out[at + content.size()]) == 1);
}

bool Cipher::open(std::uint64_t number, std::span<const std::byte> frame,
                  std::span<std::byte> content) {
  if (frame.size() != content.size() + kTagBytes) return false;
  run(number, /*seals=*/false, frame.first(content.size()), content.data());
  std::array<unsigned char, kTagBytes> tag{};
  std::memcpy(tag.data(), frame.last(kTagBytes).data(), kTagBytes);
  int size = 0;
  return EVP_CIPHER_CTX_ctrl(context_.get(), EVP_CTRL_AEAD_SET_TAG, kTagBytes, tag.data()) == 1 &&
         EVP_CipherFinal_ex(context_.get(), tag.data(), &size) == 1;
}

std::string encrypt(std::string_view key, std::string_view name, std::string_view content) {
  std::string object = new_cipher_header();
  Cipher cipher(key, object, name);
  for (std::size_t at = 0; at <= content.size(); at += kFrameBytes)
    cipher.seal(at / kFrameBytes, as_bytes(content.substr(at, kFrameBytes)), object);
  return object;
}

std::optional<std::string> decrypt(std::string_view key, std::string_view name,
                                   std::string_view object) {
  if (object.size() < kCipherHeaderBytes) return std::nullopt;
  Cipher cipher(key, object.substr(0, kCipherHeaderBytes), name);
  std::string content(content_bytes_of(object.size()), 0);
  for (std::size_t number = 0; number * kFrameBytes <= content.size(); ++number) {
    const auto rest = std::as_writable_bytes(std::span(content)).subspan(number * kFrameBytes);
    const std::string_view frame =
        object.substr(kCipherHeaderBytes + number * kSealedFrameBytes, kSealedFrameBytes);
    if (!cipher.open(number, as_bytes(frame), rest.first(std::min(rest.size(), kFrameBytes))))
      return std::nullopt;
  }
  return content;
}

}  // namespace sluice::tools::objects
