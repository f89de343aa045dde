#include "tools/listeners/etcd/server/options.h"

#include <algorithm>
#include <cctype>
#include <charconv>

namespace sluice::etcd::server {

std::optional<Url> Url::parse(std::string_view text) {
  constexpr std::size_t kHostBytesMax = 253;
  Url url;
  url.has_tls = text.starts_with("https://");
  if (!url.has_tls && !text.starts_with("http://")) return std::nullopt;
  text.remove_prefix(text.find("//") + 2);
  const std::size_t colon = text.rfind(':');
  if (colon == 0 || colon > kHostBytesMax) return std::nullopt;
  const std::string_view port = text.substr(colon + 1);
  const auto [end, error] = std::from_chars(port.data(), port.data() + port.size(), url.port);
  if (error != std::errc{} || end != port.data() + port.size()) return std::nullopt;

  url.host = text.substr(0, colon);
  const bool is_v6 = colon > 2 && url.host.starts_with('[') && url.host.ends_with(']');
  const auto is_allowed = [is_v6](char letter) {
    return std::isalnum(static_cast<unsigned char>(letter)) != 0 || letter == '.' ||
           letter == '-' || letter == '_' || (is_v6 && (letter == ':' || letter == '%'));
  };
  if (!std::ranges::all_of(is_v6 ? text.substr(1, colon - 2) : text.substr(0, colon), is_allowed))
    return std::nullopt;
  return url;
}

}  // namespace sluice::etcd::server
