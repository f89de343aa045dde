// "HOST:PORT", as messages and options give it.
#pragma once

#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace sluice {

/// True for "host:port" with a port from 1 to 65,535, or from 0 if `port_may_be_zero`. A host with
/// colons (IPv6) stands in brackets.
[[nodiscard]] bool is_address(std::string_view text, bool port_may_be_zero = false);

/// Splits each list at its commas and spaces. A text without a comma stays as it is.
[[nodiscard]] std::vector<std::string> split_addresses(std::span<const std::string> lists);

}  // namespace sluice
