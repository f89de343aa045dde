#include "engine/tls/digest.h"

#include <openssl/evp.h>

#include <array>
#include <cstring>

#include "wire/check.h"

namespace sluice::tls {

std::uint64_t short_digest(std::string_view text) {
  std::array<unsigned char, EVP_MAX_MD_SIZE> all{};
  SLUICE_CHECK(EVP_Digest(text.data(), text.size(), all.data(), nullptr, EVP_sha256(), nullptr) ==
               1);
  std::uint64_t first = 0;
  std::memcpy(&first, all.data(), sizeof first);
  return first;
}

}  // namespace sluice::tls
