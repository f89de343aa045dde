// What users put into small files and into the environment.
#pragma once

#include <string>
#include <string_view>
#include <vector>

namespace sluice::tools::objects {

/// Returns an empty string if it is not set.
[[nodiscard]] std::string environment_value(const char* name);

[[nodiscard]] std::string_view without_outer_space(std::string_view text);

/// Returns the lines that are not empty, without the space around them. Throws Failure.
[[nodiscard]] std::vector<std::string> read_lines(const std::string& path);

/// True if it is not empty, and has only printable ASCII.
[[nodiscard]] bool is_plain_text(std::string_view text);

}  // namespace sluice::tools::objects
