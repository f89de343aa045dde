#include "engine/tls/base64.h"

#include <openssl/evp.h>

#include <climits>
#include <memory>

#include "wire/check.h"

namespace sluice::tls {

std::string base64_encode(std::string_view bytes) {
  SLUICE_CHECK(bytes.size() <= INT_MAX / 2);
  std::string text((bytes.size() + 2) / 3 * 4, '\0');
  EVP_EncodeBlock(reinterpret_cast<unsigned char*>(text.data()),
                  reinterpret_cast<const unsigned char*>(bytes.data()),
                  static_cast<int>(bytes.size()));
  return text;
}

std::optional<std::string> base64_decode(std::string_view text) {
  std::optional<std::string> bytes = base64_decode_lines(text);
  if (bytes && base64_encode(*bytes) != text) bytes.reset();
  return bytes;
}

std::optional<std::string> base64_decode_lines(std::string_view text) {
  const std::unique_ptr<EVP_ENCODE_CTX, void (*)(EVP_ENCODE_CTX*)> state(EVP_ENCODE_CTX_new(),
                                                                         EVP_ENCODE_CTX_free);
  if (!state || text.size() > INT_MAX / 2) return {};
  std::string bytes(text.size(), '\0');
  auto* const out = reinterpret_cast<unsigned char*>(bytes.data());
  int size = 0, rest = 0;
  EVP_DecodeInit(state.get());
  if (EVP_DecodeUpdate(state.get(), out, &size, reinterpret_cast<const unsigned char*>(text.data()),
                       static_cast<int>(text.size())) < 0 ||
      EVP_DecodeFinal(state.get(), out + size, &rest) != 1)
    return {};
  bytes.resize(static_cast<std::size_t>(size) + static_cast<std::size_t>(rest));
  return bytes;
}

}  // namespace sluice::tls
