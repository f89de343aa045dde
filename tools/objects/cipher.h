// The format of an encrypted object (README.md, "Encryption"). No IO.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>

struct evp_cipher_ctx_st;

namespace sluice::tools::objects {

inline constexpr std::size_t kCipherHeaderBytes = 40, kFrameBytes = 64u << 10, kTagBytes = 16;
inline constexpr std::size_t kSealedFrameBytes = kFrameBytes + kTagBytes;

[[nodiscard]] std::string random_bytes(std::size_t count);
/// Returns a header with a random salt.
[[nodiscard]] std::string new_cipher_header();
[[nodiscard]] bool looks_encrypted(std::string_view object);
/// Returns the size of the content of an object with this size.
[[nodiscard]] std::uint64_t content_bytes_of(std::uint64_t object_bytes);

/// The frames of one object. Each has kFrameBytes, except the last one, which has fewer.
class Cipher {
 public:
  Cipher(std::string_view key, std::string_view header, std::string_view name);

  /// Appends the frame to `out`.
  void seal(std::uint64_t number, std::span<const std::byte> content, std::string& out);
  /// `content` has the size of the frame without its tag. Returns false for a damaged frame.
  [[nodiscard]] bool open(std::uint64_t number, std::span<const std::byte> frame,
                          std::span<std::byte> content);

 private:
  void run(std::uint64_t number, bool seals, std::span<const std::byte> in, void* out);

  std::unique_ptr<evp_cipher_ctx_st, void (*)(evp_cipher_ctx_st*)> context_;
};

[[nodiscard]] std::string encrypt(std::string_view key, std::string_view name,
                                  std::string_view content);
/// Returns nothing if the object is damaged, or has another key or name.
[[nodiscard]] std::optional<std::string> decrypt(std::string_view key, std::string_view name,
                                                 std::string_view object);

}  // namespace sluice::tools::objects
