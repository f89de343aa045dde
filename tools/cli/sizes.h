// Numbers and sizes as people write them.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace sluice::tools {

/// A whole number without sign: "1000". Nothing else may stand beside it.
[[nodiscard]] std::optional<std::uint64_t> parse_number(std::string_view text);

// These three take the forms of wire/units.h.
[[nodiscard]] std::optional<std::uint64_t> parse_size(std::string_view text);
/// Returns ns, up to an hour.
[[nodiscard]] std::optional<std::uint64_t> parse_duration(std::string_view text);
/// Returns ns, of whole seconds.
[[nodiscard]] std::optional<std::uint64_t> parse_age(std::string_view text);

/// The shortest way to write an age of whole seconds: "90s", "7d".
[[nodiscard]] std::string age_text(std::uint64_t ns);

/// The shortest exact way to write a size: "64KiB", "1MiB", "1000".
[[nodiscard]] std::string size_text(std::uint64_t bytes);

/// A size for people: "512 B", "1.5 GiB".
[[nodiscard]] std::string rounded_size(std::uint64_t bytes);

/// "1,234,567".
[[nodiscard]] std::string with_commas(double number);

/// "1 node", "3 nodes".
[[nodiscard]] std::string counted(std::uint64_t count, std::string_view what);

[[nodiscard]] constexpr double ms_of(std::uint64_t ns) { return static_cast<double>(ns) / 1e6; }

}  // namespace sluice::tools
