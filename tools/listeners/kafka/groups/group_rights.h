// The rights of a request's sender, as the coordinator asks for them.
#pragma once

#include <concepts>
#include <cstdint>
#include <functional>
#include <string_view>
#include <type_traits>
#include <utility>

#include "tools/listeners/kafka/state/view.h"

namespace sluice::kafka {

class GroupRights {
 public:
  enum class OnGroup : std::uint8_t {
    kNone,
    kByTopics,  // the sender needs `read` on all topics of which the group has offsets
    kByName,
  };

  /// Without `on_group`, the answer for each group is kByTopics.
  template <std::predicate<const Topic&> MayRead>
    requires(!std::is_same_v<MayRead, GroupRights>)
  GroupRights(MayRead may_read, std::function<OnGroup(std::string_view)> on_group = {})
      : may_read_(std::move(may_read)), on_group_(std::move(on_group)) {}

  /// Returns true if the sender may read a topic.
  bool operator()(const Topic& topic) const { return may_read_(topic); }
  [[nodiscard]] OnGroup on_group(std::string_view name) const {
    return on_group_ ? on_group_(name) : OnGroup::kByTopics;
  }

 private:
  std::function<bool(const Topic&)> may_read_;
  std::function<OnGroup(std::string_view)> on_group_;
};

}  // namespace sluice::kafka
