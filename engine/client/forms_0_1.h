// The forms of Sluice 0.1 that its programs use and that later versions write otherwise.
//
// Programs for 0.1 link the targets sluice_engine and sluice_client. CMake includes this file first
// into each of their files (cmake/public.cmake). Other programs do not see it.
#pragma once

#include <functional>
#include <optional>
#include <string_view>
#include <type_traits>

#include "wire/messages_generated.h"

#define SLUICE_FORMS_0_1

namespace sluice::client {

/// A value that is also a function: `counters.flushes` and `counters.flushes()`.
template <class T>
class Reported {
 public:
  constexpr Reported(T value = {}) : value_(value) {}     // NOLINT(google-explicit-constructor)
  constexpr operator T&() { return value_; }              // NOLINT(google-explicit-constructor)
  constexpr operator const T&() const { return value_; }  // NOLINT(google-explicit-constructor)
  /// A cast does not go through two conversions, so that of a stage to a number needs its own.
  template <class Number>
    requires(std::is_enum_v<T> && std::is_arithmetic_v<Number>)
  constexpr explicit operator Number() const {
    return static_cast<Number>(value_);
  }
  [[nodiscard]] constexpr auto operator()() const {
    if constexpr (std::is_enum_v<T>) {
      return static_cast<wire::Stage>(value_);
    } else {
      return value_;
    }
  }

 private:
  T value_;
};

}  // namespace sluice::client

// Every header of 0.1 reached these.
#include "engine/client/client.h"
#include "engine/io/io.h"

namespace sluice::client {

inline NodeCounters::operator wire::ShardCounters() const {
  return {chunks_written, flushes, bytes_written, batches_appended, entries_appended, memory_bytes};
}

inline StageBucket::operator wire::StageBucket() const { return {count, bucket, stage(), 0, 0}; }

}  // namespace sluice::client
