// Finds the topics of subscriptions. Regular expressions have the syntax of RE2, as in Kafka, and
// must match a whole name.
#pragma once

#include <cstddef>
#include <map>
#include <string>
#include <vector>

#include "tools/listeners/kafka/state/members.h"
#include "tools/listeners/kafka/state/view.h"

namespace sluice::kafka {

class TopicMatcher {
 public:
  static constexpr std::size_t kPatternBytesMax = 16 << 10;
  /// Of a compiled expression. A character of a name costs at most so many steps.
  static constexpr int kInstructionsMax = 10'000;

  /// Returns why a regular expression is refused, or an empty text.
  [[nodiscard]] static std::string problem_of(const std::string& pattern);

  /// `view` must not change while the matcher lives.
  explicit TopicMatcher(const View& view) : view_(view) {}

  /// Returns the topics that exist, sorted by name.
  [[nodiscard]] std::vector<const Topic*> topics_of(const TopicSubscription& subscription);

 private:
  const View& view_;
  std::map<std::string, std::vector<const Topic*>> matches_;  // by pattern
};

}  // namespace sluice::kafka
