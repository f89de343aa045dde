#include "tools/listeners/kafka/groups/topic_matcher.h"

#include <re2/re2.h>

#include <algorithm>
#include <iterator>

namespace sluice::kafka {
namespace {

RE2::Options pattern_options() {
  RE2::Options options;
  options.set_log_errors(false);
  options.set_never_capture(true);
  options.set_max_mem(2 << 20);
  return options;
}

}  // namespace

std::string TopicMatcher::problem_of(const std::string& pattern) {
  if (pattern.size() > kPatternBytesMax)
    return "it has more than " + std::to_string(kPatternBytesMax) + " bytes";
  const RE2 compiled(pattern, pattern_options());
  if (!compiled.ok()) return compiled.error();
  if (compiled.ProgramSize() > kInstructionsMax)
    return "it compiles to more than " + std::to_string(kInstructionsMax) + " instructions";
  return "";
}

std::vector<const Topic*> TopicMatcher::topics_of(const TopicSubscription& subscription) {
  std::vector<const Topic*> named, all;
  for (const std::string& name : subscription.topics) {
    if (const Topic* const topic = view_.find(name)) named.push_back(topic);
  }
  if (subscription.pattern.empty()) return named;
  const auto [matches, is_new] = matches_.try_emplace(subscription.pattern);
  if (is_new) {
    const RE2 compiled(subscription.pattern, pattern_options());
    for (const auto& [name, topic] : view_.topics) {
      if (RE2::FullMatch(name, compiled)) matches->second.push_back(topic.get());
    }
  }
  std::ranges::set_union(named, matches->second, std::back_inserter(all), {}, &Topic::name,
                         &Topic::name);
  return all;
}

}  // namespace sluice::kafka
