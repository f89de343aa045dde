#include "wire/group_names.h"

#include <algorithm>
#include <charconv>
#include <set>

namespace sluice {

namespace {

bool is_letter(char c) { return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z'); }
bool is_digit(char c) { return c >= '0' && c <= '9'; }

bool is_beginning_of_name(std::string_view text) {
  const auto is_allowed = [](char c) {
    return is_letter(c) || is_digit(c) || c == '.' || c == '_' || c == '-' || c == '/';
  };
  return !text.empty() && text.size() <= kGroupNameBytesMax &&
         (is_letter(text.front()) || (is_digit(text.front()) && text.contains('/'))) &&
         std::ranges::all_of(text, is_allowed);
}

}  // namespace

bool is_group_name(std::string_view name) {
  return is_beginning_of_name(name) && name.back() != '/';
}

bool is_short_name(std::string_view name) {
  constexpr std::size_t kShortNameBytesMax = 64;
  return name.size() <= kShortNameBytesMax && !name.contains('/') && is_group_name(name);
}

bool is_name_prefix(std::string_view prefix) {
  return prefix.empty() || (is_beginning_of_name(prefix) && prefix.back() == '/');
}

std::optional<GroupId> group_named(const GroupNames& names, std::string_view name) {
  const auto found = std::ranges::find(names, name, &GroupNames::value_type::second);
  return found == names.end() ? std::nullopt : std::optional(found->first);
}

std::string encode_names(const GroupNames& names) {
  std::string text;
  for (const auto& [group, name] : names)
    text.append(std::to_string(group.value())).append("=").append(name).append(",");
  return text;
}

std::optional<GroupNames> decode_names(std::string_view text) {
  GroupNames names;
  std::set<std::string_view> seen;
  while (!text.empty()) {
    const std::size_t equals = text.find('='), comma = text.find(',');
    if (comma == text.npos || equals > comma) return std::nullopt;
    const std::string_view name = text.substr(equals + 1, comma - equals - 1);
    std::uint32_t number = 0;
    const bool is_number =
        std::from_chars(text.data(), text.data() + equals, number).ptr == text.data() + equals;
    if (!is_number || number == 0 || number >= kGroupNumbersMax || !is_group_name(name) ||
        !seen.insert(name).second || !names.emplace(GroupId(number), name).second)
      return std::nullopt;
    text.remove_prefix(comma + 1);
  }
  return names;
}

}  // namespace sluice
