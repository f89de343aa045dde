#include "wire/standby.h"

#include <algorithm>
#include <cstring>
#include <utility>

#include "wire/check.h"
#include "wire/group_names.h"

namespace sluice {

std::vector<std::uint8_t> encode_standbys(std::span<const Standby> standbys) {
  std::vector<std::uint8_t> bytes;
  for (const Standby& standby : standbys) {
    bytes.resize(bytes.size() + sizeof standby.keep_bytes);
    std::memcpy(&bytes[bytes.size() - sizeof standby.keep_bytes], &standby.keep_bytes,
                sizeof standby.keep_bytes);
    for (const std::string* text : {&standby.prefix, &standby.name}) {
      SLUICE_CHECK(text->size() <= 0xFF);
      bytes.push_back(static_cast<std::uint8_t>(text->size()));
      bytes.insert(bytes.end(), text->begin(), text->end());
    }
  }
  return bytes;
}

std::optional<std::vector<Standby>> decode_standbys(std::span<const std::uint8_t> bytes) {
  std::vector<Standby> standbys;
  while (!bytes.empty()) {
    Standby standby;
    if (bytes.size() < sizeof standby.keep_bytes) return std::nullopt;
    std::memcpy(&standby.keep_bytes, bytes.data(), sizeof standby.keep_bytes);
    bytes = bytes.subspan(sizeof standby.keep_bytes);
    for (std::string* text : {&standby.prefix, &standby.name}) {
      if (bytes.empty() || bytes.front() >= bytes.size()) return std::nullopt;
      const auto letters = bytes.subspan(1, bytes.front());
      text->assign(letters.begin(), letters.end());
      bytes = bytes.subspan(1 + letters.size());
    }
    if (standby_problem(standby) != nullptr) return std::nullopt;
    standbys.push_back(std::move(standby));
  }
  return standbys;
}

const char* standby_problem(const Standby& standby) {
  const auto is_visible = [](char c) { return c > ' ' && c <= '~'; };
  if (!is_name_prefix(standby.prefix))
    return "a prefix is empty, or is the beginning of a name up to a '/'";
  if (standby.name.empty() || standby.name.size() > Standby::kNameBytesMax ||
      !std::ranges::all_of(standby.name, is_visible))
    return "the name of a standby has 1 to 64 characters of ASCII, without spaces";
  return nullptr;
}

}  // namespace sluice
