#include "tools/postgres/standby_names.h"

#include <algorithm>
#include <charconv>

#include "tools/system/text.h"

namespace sluice::postgres {
namespace {

/// Names, numbers, and the signs between them.
std::vector<std::string> words_of(std::string_view text) {
  constexpr std::string_view kSpaces = " \t\n\r\f\v";
  constexpr std::string_view kSigns = ",()";
  std::vector<std::string> words;
  while (true) {
    text.remove_prefix(std::min(text.find_first_not_of(kSpaces), text.size()));
    if (text.empty()) return words;
    std::string word;
    if (text.front() == '"') {
      std::size_t at = 1;
      // Two quotes are one of the name.
      for (; at < text.size() && (text[at] != '"' || text.substr(at + 1).starts_with('"')); ++at) {
        if (text[at] == '"') ++at;
        word += text[at];
      }
      text.remove_prefix(std::min(at + 1, text.size()));
    } else {
      const bool is_sign = kSigns.find(text.front()) != std::string_view::npos;
      word = text.substr(0, is_sign ? 1 : text.find_first_of(" \t\n\r\f\v,()\""));
      text.remove_prefix(word.size());
    }
    words.push_back(std::move(word));
  }
}

}  // namespace

StandbyNames StandbyNames::parse(std::string_view text) {
  std::vector<std::string> words = words_of(text);
  StandbyNames parsed;
  if (words.empty()) return parsed;
  parsed.count = 1;
  // FIRST 2 (a, b); ANY 2 (a, b); 2 (a, b)
  const auto open = std::ranges::find(words, "(");
  if (open != words.end() && open != words.begin()) {
    const std::string& count = *std::prev(open);
    std::from_chars(count.data(), count.data() + count.size(), parsed.count);
    words.erase(words.begin(), std::next(open));
  }
  for (std::string& word : words) {
    if (word != "," && word != ")") parsed.names.push_back(system::lower_case(word));
  }
  return parsed;
}

bool StandbyNames::matches(std::string_view standby) const {
  return std::ranges::any_of(names, [&](const std::string& name) {
    return name == "*" || name == system::lower_case(standby);
  });
}

bool StandbyNames::need(std::string_view ours, const std::vector<std::string>& others) const {
  if (count == 0 || !matches(ours) || std::ranges::find(names, "*") != names.end()) return false;
  std::vector<std::string> replacements;
  for (const std::string& other : others) {
    if (matches(other)) replacements.push_back(system::lower_case(other));
  }
  for (const std::string& name : names) {
    if (name != system::lower_case(ours) &&
        std::ranges::find(replacements, name) == replacements.end())
      replacements.push_back(name);
  }
  return replacements.size() < count;
}

}  // namespace sluice::postgres
