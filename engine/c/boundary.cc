#include "engine/c/boundary.h"

#include <algorithm>
#include <cstdio>
#include <cstring>
#include <string_view>

namespace sluice::c {
namespace {

constexpr std::size_t kStructBytesMax = 4096;
thread_local char last_error[1024];

int note(Errc code, const char* message) {
  std::snprintf(last_error, sizeof last_error, "%s", message);
  return static_cast<int>(code);
}

}  // namespace

void require(bool holds, const char* rule) {
  if (!holds) throw Failure(Errc::kInvalidRequest, rule);
}

int note_exception() noexcept {
  try {
    throw;
  } catch (const Failure& failure) {
    return note(failure.code, failure.what());
  } catch (const std::exception& other) {
    return note(Errc::kIo, other.what());
  }
}

void copy_versioned(const void* from, void* to, std::size_t own_bytes) {
  const std::size_t size = given(static_cast<const std::size_t*>(from));
  require(size >= sizeof size && size <= kStructBytesMax && size % sizeof size == 0,
          "set `size` of the struct to its sizeof");
  const auto newer = bytes_at(from, size).subspan(std::min(size, own_bytes));
  require(std::ranges::all_of(newer, [](std::byte byte) { return byte == std::byte{0}; }),
          "the struct sets a field that this version of libsluice does not have");
  std::memcpy(to, from, std::min(size, own_bytes));
}

std::span<const std::byte> bytes_at(const void* data, std::size_t size) {
  require(data != nullptr || size == 0, "the data is NULL, but its size is not 0");
  return {static_cast<const std::byte*>(data), size};
}

std::vector<std::string> split_list(const char* list) {
  std::vector<std::string> items;
  for (std::string_view rest = list == nullptr ? "" : list; !rest.empty();) {
    const std::string_view item = rest.substr(0, rest.find_first_of(", "));
    if (!item.empty()) items.emplace_back(item);
    rest.remove_prefix(std::min(item.size() + 1, rest.size()));
  }
  return items;
}

}  // namespace sluice::c

const char* sluice_version() { return SLUICE_VERSION; }

const char* sluice_code_name(int code) {
  // The names are literals, so they end with a zero.
  return sluice::code_name(static_cast<sluice::Errc>(code)).data();
}

const char* sluice_last_error() { return sluice::c::last_error; }
