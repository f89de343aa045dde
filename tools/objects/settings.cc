#include "tools/objects/settings.h"

#include <fmt/format.h>

#include <algorithm>
#include <cerrno>
#include <cstdlib>
#include <cstring>
#include <ranges>

#include "tools/cli/errors.h"
#include "tools/cli/files.h"
#include "tools/cli/text_decoder.h"

namespace sluice::tools::objects {

std::string environment_value(const char* name) {
  const char* const value = std::getenv(name);
  return std::string(without_outer_space(value != nullptr ? value : ""));
}

std::string_view without_outer_space(std::string_view text) {
  constexpr std::string_view kSpace = " \t\r\n";
  text.remove_prefix(std::min(text.find_first_not_of(kSpace), text.size()));
  return text.substr(0, text.find_last_not_of(kSpace) + 1);
}

std::vector<std::string> read_lines(const std::string& path) {
  const auto bytes = read_text_file(path);
  if (!bytes) throw Failure(fmt::format("cannot read {}: {}", path, std::strerror(errno)));
  std::string text;
  if (!TextDecoder().decode(*bytes, /*at_end=*/true, text))
    throw Failure(path + " is no text: save it as UTF-8");
  std::vector<std::string> lines;
  for (const auto line : std::views::split(text, '\n')) {
    if (const auto rest = without_outer_space(std::string_view(line)); !rest.empty())
      lines.emplace_back(rest);
  }
  return lines;
}

bool is_plain_text(std::string_view text) {
  return !text.empty() && std::ranges::all_of(text, [](char c) { return c >= ' ' && c <= '~'; });
}

}  // namespace sluice::tools::objects
