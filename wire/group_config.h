// The properties of a group, and the service that it belongs to.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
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
    kDirectory = 8,     // the index of the names of groups
    kSpare = 9,         // it is empty, and waits to become a named group
  };
  static constexpr std::size_t kTextBytesMax = 255;  // of `name` and of `topic`

  Kind kind = Kind::kNone;
  std::string name{};           // kListener: "kafka", "etcd" or "redis". kBenchmark: names the run
  std::string topic{};          // kListener; empty: the group has the listener's own state
  std::uint32_t partition = 0;  // of `topic`
  /// An append is acknowledged only when so many voters have it, and at least a majority.
  std::uint8_t copies_min = 0;

  bool operator==(const GroupOwner&) const = default;
};

/// Who has acquired a log (Session::acquire()).
struct Tenure {
  static constexpr std::uint32_t kLeaseMsMin = 100, kLeaseMsMax = 3'600'000;

  std::string owner{};
  std::uint64_t token = 0;  // higher than that of each earlier tenure; 0: nobody owns the log
  std::uint32_t lease_ms = 0;
  std::uint32_t lease_left_ms = 0;  // unless the owner is heard again; 0: the log is free

  bool operator==(const Tenure&) const = default;
};

struct GroupConfig {
  GroupOwner owner{};
  Retention retention{};
  GroupOptions options{};
  std::string name{};              // empty: none, or `sluice upgrade` has not moved it here yet
  std::uint32_t name_version = 0;  // rises with each change of the name
  /// Archived entries beyond these limits leave the nodes' disks, and stay readable. Nothing: the
  /// log has never had any.
  std::optional<Retention> local{};

  bool operator==(const GroupConfig&) const = default;
};

}  // namespace sluice
#pragma GCC visibility pop
