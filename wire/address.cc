#include "wire/address.h"

#include <algorithm>
#include <charconv>
#include <cstdint>
#include <system_error>

namespace sluice {

bool is_address(std::string_view text, bool port_may_be_zero) {
  const std::size_t colon = text.rfind(':');
  if (colon == std::string_view::npos || colon == 0) return false;
  const std::string_view host = text.substr(0, colon);
  const bool bracketed = host.front() == '[' && host.back() == ']' && host.size() > 2;
  if (!bracketed && host.find_first_of(":[]") != std::string_view::npos) return false;
  const std::string_view port = text.substr(colon + 1);
  std::uint32_t number = 0;
  const auto [end, error] = std::from_chars(port.data(), port.data() + port.size(), number);
  if (error != std::errc() || end != port.data() + port.size()) return false;
  return number <= 65'535 && (number > 0 || port_may_be_zero);
}

std::vector<std::string> split_addresses(std::span<const std::string> lists) {
  std::vector<std::string> addresses;
  for (std::string_view rest : lists) {
    if (rest.find(',') == rest.npos) {
      addresses.emplace_back(rest);
      continue;
    }
    while (!rest.empty()) {
      const std::string_view address = rest.substr(0, rest.find_first_of(", "));
      if (!address.empty()) addresses.emplace_back(address);
      rest.remove_prefix(std::min(address.size() + 1, rest.size()));
    }
  }
  return addresses;
}

}  // namespace sluice
