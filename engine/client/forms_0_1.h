// The forms of Sluice 0.1 that its programs use and that later versions write otherwise.
//
// Programs for 0.1 link the targets sluice_engine and sluice_client. CMake includes this file first
// into each of their files (cmake/public.cmake). Other programs do not see it.
#pragma once

#include <functional>
#include <optional>
#include <string_view>
#include <type_traits>

// In 0.1, NodeStatus had these two structs of the schema. Their names stand for today's types (see
// below), so the schema's structs get other names here.
#define ShardCounters SentShardCounters
#define StageBucket SentStageBucket
#include "wire/messages_generated.h"
#undef ShardCounters
#undef StageBucket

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

inline StageBucket::StageBucket(std::uint64_t values, std::uint16_t number, wire::Stage of,
                                std::uint8_t, std::uint32_t)
    : stage(static_cast<Stage>(of)), bucket(number), count(values) {}

}  // namespace sluice::client

namespace sluice::wire {
using ShardCounters = client::NodeCounters;
using StageBucket = client::StageBucket;
}  // namespace sluice::wire
