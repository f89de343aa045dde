// The properties of a group, and the service that it belongs to.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>

#include "wire/group_options.h"
#include "wire/retention.h"

#pragma GCC visibility push(default)
namespace sluice {

/// The service that a group belongs to.
struct GroupOwner {
  /// Logs store these numbers. A later release can send one that is not listed.
  enum class Kind : std::uint8_t {
    kNone = 0,          // an ordinary log
    kWriter = 1,        // a LogWriter has opened it
    kPostgres = 2,      // the WAL of `sluice postgres`
    kOffsets = 3,       // the offsets of consumers
    kStateMachine = 4,  // the commands of an application's state machine
    kListener = 5,      // a listener's state, or a partition of one of its topics
    kBenchmark = 6,     // a scratch group of `bench` or `tune`
    kCopy = 7,          // the target of `sluice copy`, until it is handed over
  };
  static constexpr std::size_t kTextBytesMax = 255;  // of `name` and of `topic`

  Kind kind = Kind::kNone;
  std::string name{};           // kListener: "kafka", "etcd" or "redis". kBenchmark: names the run
  std::string topic{};          // kListener; empty: the group has the listener's own state
  std::uint32_t partition = 0;  // of `topic`

  bool operator==(const GroupOwner&) const = default;
};

struct GroupConfig {
  GroupOwner owner{};
  Retention retention{};
  GroupOptions options{};

  bool operator==(const GroupConfig&) const = default;
};

}  // namespace sluice
#pragma GCC visibility pop
