// Consumers that were members of a group in the cluster from which this one was restored.
//
// Such a consumer hears that its id is unknown, and joins again. Some clients first commit their
// old position without a generation, as an admin tool would. The restored log has other records
// before that position, so the group would skip them. Therefore the coordinator remembers who has
// been sent away, until as many new members have come.
//
// Under KIP-848 a client chooses its id, so the id does not tell its cluster. An unknown member
// counts as an old one, unless this coordinator has removed it.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <utility>

namespace sluice::kafka {

class OldMembers {
 public:
  /// The default of max.poll.interval.ms: a consumer joins at its next poll.
  static constexpr std::int64_t kAwaitedMs = 300'000;
  static constexpr std::size_t kCountMax = 32'768;

  /// `keeps_id`: the consumer uses KIP-848, so it joins again with this id.
  void add(const std::string& group, std::string_view member_id, std::int64_t now_ms,
           bool keeps_id) {
    if (now_ms >= next_expiry_ms_) expire(now_ms);
    if (count_ >= kCountMax || removed_.contains(key_of(group, member_id))) return;
    const std::size_t key = std::hash<std::string_view>()(member_id);
    count_ += groups_[group].insert_or_assign(key, Wait{now_ms + kAwaitedMs, keeps_id}).second;
  }

  /// The consumer was a member in this cluster. Only the newest kCountMax are remembered.
  void on_removed(std::string_view group, std::string_view member_id) {
    if (!removed_.insert(key_of(group, member_id)).second) return;
    removal_order_.push_back(key_of(group, member_id));
    if (removal_order_.size() <= kCountMax) return;
    removed_.erase(removal_order_.front());
    removal_order_.pop_front();
  }

  /// A classic consumer joins without an id, so it is not known which one it was.
  void on_new_member(std::string_view group) {
    const auto found = groups_.find(group);
    if (found == groups_.end()) return;
    const auto oldest = std::ranges::min_element(found->second, {}, [](const auto& wait) {
      return std::make_pair(wait.second.keeps_id, wait.second.ends_ms);
    });
    if (oldest->second.keeps_id) return;
    found->second.erase(oldest);
    --count_;
    if (found->second.empty()) groups_.erase(found);
  }

  /// Under KIP-848, a consumer joins again with its old id. Java's client does so in the
  /// background, and gives a late commit the new epoch. So it counts until it has fetched offsets.
  void remove(std::string_view group, std::string_view member_id) {
    const auto found = groups_.find(group);
    if (found == groups_.end()) return;
    count_ -= found->second.erase(std::hash<std::string_view>()(member_id));
    if (found->second.empty()) groups_.erase(found);
  }

  /// librdkafka fetches offsets without its id, on the connection of its heartbeats.
  void on_heartbeat(std::string_view group, std::string_view member_id, std::int64_t connection) {
    const auto found = groups_.find(group);
    if (found == groups_.end()) return;
    const auto wait = found->second.find(std::hash<std::string_view>()(member_id));
    if (wait != found->second.end()) wait->second.connection = connection;
  }
  void on_fetch(std::string_view group, std::int64_t connection) {
    const auto found = groups_.find(group);
    if (found == groups_.end() || connection == 0) return;
    count_ -= std::erase_if(found->second,
                            [&](const auto& wait) { return wait.second.connection == connection; });
    if (found->second.empty()) groups_.erase(found);
  }

  [[nodiscard]] bool awaits(std::string_view group, std::string_view member_id,
                            std::int64_t now_ms) const {
    const auto found = groups_.find(group);
    if (found == groups_.end()) return false;
    const auto end = found->second.find(std::hash<std::string_view>()(member_id));
    return end != found->second.end() && end->second.ends_ms > now_ms;
  }

  [[nodiscard]] bool awaits_any(std::string_view group, std::int64_t now_ms) const {
    const auto found = groups_.find(group);
    return found != groups_.end() && std::ranges::any_of(found->second, [&](const auto& end) {
             return end.second.ends_ms > now_ms;
           });
  }

 private:
  struct Wait {
    std::int64_t ends_ms = 0;
    bool keeps_id = false;
    std::int64_t connection = 0;  // of its last heartbeat since it has joined again
  };
  using Waits = std::map<std::size_t, Wait>;  // by the hash of the old id

  static std::size_t key_of(std::string_view group, std::string_view member_id) {
    return 31 * std::hash<std::string_view>()(group) + std::hash<std::string_view>()(member_id);
  }

  void expire(std::int64_t now_ms) {
    next_expiry_ms_ = now_ms + 1000;
    for (auto& [name, ends] : groups_)
      count_ -= std::erase_if(ends, [&](const auto& end) { return end.second.ends_ms <= now_ms; });
    std::erase_if(groups_, [](const auto& group) { return group.second.empty(); });
  }

  std::map<std::string, Waits, std::less<>> groups_;
  std::set<std::size_t> removed_;
  std::deque<std::size_t> removal_order_;
  std::size_t count_ = 0;
  std::int64_t next_expiry_ms_ = 0;
};

}  // namespace sluice::kafka
