// What a listener tells the monitors of its node: `sluice health`, the status page and the metrics.
// engine/listener/README.md, "Conditions", has the rules.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#pragma GCC visibility push(default)

namespace sluice {

/// A state that stops or endangers the service.
struct ListenerCondition {
  /// Frames contain the numbers, so never change them.
  enum class Severity : std::uint8_t {
    kDegraded = 1,    // the listener serves
    kNotServing = 2,  // this listener does not serve, but those of other nodes may
    kOutage = 3,      // clients fail, whichever node they use
  };

  std::string name{};  // for programs: "no_primary"
  Severity severity = Severity::kDegraded;
  std::string text{};  // for people: the problem and the way out. Monitors add the node
  /// The node shows the condition when all reports have had its name for this time.
  std::uint32_t patience_ms = 0;
  /// The time since the first of these reports. The node sets it.
  std::uint64_t age_ms = 0;

  bool operator==(const ListenerCondition&) const = default;
};

struct ListenerReport {
  /// Frames contain the numbers, so never change them.
  enum class Role : std::uint8_t {
    kServer = 0,   // it serves its own clients
    kPrimary = 1,  // the clients of other nodes need it too
    kStandby = 2,  // it only passes its clients to a primary
  };

  /// Names have the characters a-z, 0-9 and _. Any other becomes _.
  static constexpr std::size_t kNameBytesMax = 32;
  static constexpr std::size_t kTextBytesMax = 300;
  /// Of one listener, and of one node. The worst ones are kept.
  static constexpr std::size_t kConditionsMax = 16, kListenersMax = 8;

  std::string listener{};  // "kafka"; the same on each node of one service
  Role role = Role::kServer;
  std::vector<ListenerCondition> conditions{};  // the node puts the worst first
  /// Without a further report in this time, the node shows the condition "hangs".
  std::uint32_t valid_ms = 10'000;

  void add_if(bool holds, std::string_view name, ListenerCondition::Severity severity,
              std::string_view text, std::uint32_t patience_ms = 0) {
    if (holds) conditions.push_back({std::string(name), severity, std::string(text), patience_ms});
  }

  /// Returns false if a condition is worse than kDegraded.
  [[nodiscard]] bool serves() const {
    for (const ListenerCondition& condition : conditions) {
      if (condition.severity != ListenerCondition::Severity::kDegraded) return false;
    }
    return true;
  }

  bool operator==(const ListenerReport&) const = default;
};

}  // namespace sluice

#pragma GCC visibility pop
