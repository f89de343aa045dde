// What each function of sluice.h does with its arguments and errors. Inside this folder a failure
// is an exception, and guarded() turns it into a code.
#pragma once

#include <cstddef>
#include <span>
#include <stdexcept>
#include <string>
#include <vector>

#include "engine/c/sluice.h"
#include "wire/result.h"

namespace sluice::c {

struct Failure : std::runtime_error {
  Failure(Errc why, const std::string& message) : std::runtime_error(message), code(why) {}
  Errc code;
};

/// Throws kInvalidRequest with `rule` unless it holds.
void require(bool holds, const char* rule);

/// Sets sluice_last_error() from the exception that is being handled, and returns its code.
[[nodiscard]] int note_exception() noexcept;

template <class Body>
[[nodiscard]] int guarded(Body body) noexcept {
  try {
    body();
    return SLUICE_OK;
  } catch (...) {
    return note_exception();
  }
}

template <class T>
[[nodiscard]] T& given(T* pointer) {
  require(pointer != nullptr, "an argument is NULL");
  return *pointer;
}

/// Copies a struct that begins with its size. Fields that it lacks stay as they are.
void copy_versioned(const void* from, void* to, std::size_t own_bytes);

template <class Struct>
[[nodiscard]] Struct versioned(const Struct* from) {
  Struct own{};
  copy_versioned(from, &own, sizeof own);
  return own;
}

template <class Field, class Value>
void set_unless_zero(Field& field, Value value) {
  if (value != Value{}) field = value;
}

[[nodiscard]] std::span<const std::byte> bytes_at(const void* data, std::size_t size);
/// Splits "a, b". NULL is an empty list.
[[nodiscard]] std::vector<std::string> split_list(const char* list);

/// It writes in place: the copy of a temporary waits for the stores of its fields.
template <class Entry>
sluice_entry& add_entry(std::vector<sluice_entry>& list, const Entry& entry) {
  sluice_entry& added = list.emplace_back();
  added.index = entry.index.value();
  added.term = entry.term.value();
  added.time_ns = entry.time_ns;
  added.data = entry.data.data();
  added.size = entry.data.size();
  added.records = entry.records;
  added.codec = static_cast<uint32_t>(entry.codec);
  return added;
}

}  // namespace sluice::c
