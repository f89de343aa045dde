// The rights of a request's sender, as the coordinator asks for them.
#pragma once

#include <concepts>
#include <cstdint>
#include <functional>
#include <string>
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

  /// Without `on_group`, the answer for each group is kByTopics. Without `opens_group`, each topic
  /// that the sender may read counts for that.
  template <std::predicate<const Topic&> MayRead>
    requires(!std::is_same_v<MayRead, GroupRights>)
  GroupRights(MayRead may_read, std::function<OnGroup(std::string_view)> on_group = {},
              std::function<bool(const Topic&)> opens_group = {})
      : may_read_(std::move(may_read)),
        on_group_(std::move(on_group)),
        opens_group_(std::move(opens_group)) {}

  /// Returns true if the sender may read a topic.
  bool operator()(const Topic& topic) const { return may_read_(topic); }
  [[nodiscard]] OnGroup on_group(std::string_view name) const {
    return on_group_ ? on_group_(name) : OnGroup::kByTopics;
  }
  /// With kByTopics: returns true if a group's offsets for this topic do not keep the sender out.
  [[nodiscard]] bool opens_group(const Topic& topic) const {
    return opens_group_ ? opens_group_(topic) : may_read_(topic);
  }

  std::string user{};  // empty without a login

 private:
  std::function<bool(const Topic&)> may_read_;
  std::function<OnGroup(std::string_view)> on_group_;
  std::function<bool(const Topic&)> opens_group_;
};

}  // namespace sluice::kafka
