#include "tools/listeners/redis/child/secrets.h"

#include <fmt/format.h>
#include <openssl/sha.h>
#include <unistd.h>

#include <array>

#include "tools/listeners/redis/log/fields.h"
#include "wire/check.h"

namespace sluice::redis {

std::uint64_t random_id() {
  std::uint64_t id = 0;
  while (id == 0) SLUICE_CHECK(::getentropy(&id, sizeof id) == 0);
  return id;
}

std::string random_text() {
  return fmt::format("{:016x}{:016x}{:08x}", random_id(), random_id(), random_id() >> 32);
}

std::uint64_t salted_digest(std::uint64_t salt, std::string_view text) {
  std::string input;
  put_number(input, salt);
  input += text;
  std::array<unsigned char, SHA256_DIGEST_LENGTH> digest{};
  ::SHA256(reinterpret_cast<const unsigned char*>(input.data()), input.size(), digest.data());
  std::uint64_t front = 0;
  std::memcpy(&front, digest.data(), sizeof front);
  return front;
}

}  // namespace sluice::redis
