// Base64 as in RFC 4648, section 4, with padding.
#pragma once

#include <optional>
#include <string>
#include <string_view>

namespace sluice::tls {

[[nodiscard]] std::string base64_encode(std::string_view bytes);

/// Returns nothing unless `text` is exactly what base64_encode() writes.
[[nodiscard]] std::optional<std::string> base64_decode(std::string_view text);

/// Decodes as OpenSSL reads PEM, with any white space. Returns nothing if the text is damaged.
[[nodiscard]] std::optional<std::string> base64_decode_lines(std::string_view text);

}  // namespace sluice::tls
