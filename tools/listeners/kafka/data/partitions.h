// From a topic and a number to a group that this node leads, and from its indexes to offsets.
#pragma once

#include <algorithm>
#include <cstdint>
#include <string_view>
#include <unordered_set>

#include "tools/listeners/kafka/call.h"
#include "tools/listeners/kafka/data/logs.h"
#include "tools/listeners/kafka/protocol/topic_key.h"
#include "tools/listeners/kafka/rights.h"
#include "tools/listeners/kafka/state/offset_numbers.h"

namespace sluice::kafka {

[[nodiscard]] inline std::int64_t high_watermark(const Partition& partition,
                                                 const GroupView& group) {
  return end_offset(partition.format, group);
}

/// The offset after the last deleted record.
[[nodiscard]] inline std::int64_t log_start(const Partition& partition, const GroupView& group) {
  return std::max(std::min(partition.start_offset, high_watermark(partition, group)),
                  first_offset(partition.format, group));
}

/// The value of `isolation_level` with which a consumer stops at the last stable offset.
inline constexpr std::int8_t kReadCommitted = 1;

/// Returns the offset up to `end` below which no transaction is open. -1: this node has just become
/// the leader, and does not know it yet.
[[nodiscard]] inline std::int64_t last_stable_offset(const Partition& partition,
                                                     const GroupView& group, std::int64_t end,
                                                     const Logs& logs) {
  if (partition.format == TopicFormat::kOld) return end;
  const auto stable = logs.slot(partition.group).transactions.stable_offset(group.term, end);
  return stable ? std::max(*stable, log_start(partition, group)) : -1;
}

/// The same at a node that need not lead. It can be lower than the leader's.
[[nodiscard]] inline std::int64_t stable_offset_at_follower(const Partition& partition,
                                                            const GroupView& group,
                                                            const Logs& logs) {
  const std::int64_t end = high_watermark(partition, group);
  if (partition.format == TopicFormat::kOld) return end;
  const std::int64_t stable = logs.slot(partition.group).follower.stable_offset;
  return std::max(std::min(stable, end), log_start(partition, group));
}

/// Returns kNone if this node leads the group. `group` may be null.
[[nodiscard]] inline ErrorCode leadership_error(const GroupView* group) {
  if (group != nullptr && group->deleted) return ErrorCode::kUnknownTopicOrPartition;
  return group != nullptr && group->leads ? ErrorCode::kNone : ErrorCode::kNotLeaderOrFollower;
}

/// The same for a reader. A leader without the base must not call its offsets out of range.
[[nodiscard]] inline ErrorCode reading_error(const GroupView* group) {
  const ErrorCode error = leadership_error(group);
  return error == ErrorCode::kNone && group->lacks_base ? ErrorCode::kNotLeaderOrFollower : error;
}

/// Returns true if a consumer must check its position before it reads on: the cluster was restored
/// or recovered since it got its metadata.
[[nodiscard]] inline bool is_fenced(std::int32_t epoch_of_client, std::int32_t leader_epoch) {
  return epoch_of_client >= kFirstLeaderEpoch && epoch_of_client < leader_epoch;
}

/// For a read or a question that failed. Clients ask for metadata, and try again.
[[nodiscard]] inline ErrorCode retry_error(Errc code) {
  return code == Errc::kUnknownGroup ? ErrorCode::kUnknownTopicOrPartition
                                     : ErrorCode::kNotLeaderOrFollower;
}

/// `key`: a name or an id (topic_key.h). Returns nullptr if there is no such topic.
[[nodiscard]] inline const Topic* topic_by_key(const View& view, std::string_view key) {
  const std::optional<Uuid> id = id_in(key);
  return id ? view.find_by_id(*id) : view.find(key);
}

/// A topic of a request, with the caller's right on it.
class RequestedTopic {
 public:
  /// `view` may be null, and must outlive this. `act` names the request in the audit log.
  RequestedTopic(const View* view, std::string_view key, const Call& call, std::uint32_t rights,
                 std::string_view act) {
    if (view == nullptr) return;
    topic_ = topic_by_key(*view, key);
    error_ = topic_ != nullptr ? ErrorCode::kNone
             : id_in(key)      ? ErrorCode::kUnknownTopicId
                               : ErrorCode::kUnknownTopicOrPartition;
    if (topic_ == nullptr || may_on_topic(call.caller(), rights, *topic_)) return;
    call.caller().note_refusal({act, topic_->name, topic_->partitions.front().group});
    error_ = ErrorCode::kTopicAuthorizationFailed;
  }

  struct Found {
    ErrorCode error = ErrorCode::kNone;
    const Partition* partition = nullptr;  // also if another node leads it
    const GroupView* group = nullptr;      // with kNone; as Logs::view()
  };
  /// `watches`: the caller may wait for a change of the group (Logs::view()).
  [[nodiscard]] Found find(std::int32_t index, const Logs& logs, bool watches = true) const {
    if (error_ != ErrorCode::kNone) return {error_};
    const Partition* const partition = topic_->find(index);
    if (partition == nullptr) return {ErrorCode::kUnknownTopicOrPartition};
    const GroupView* const group =
        watches ? logs.view(partition->group) : logs.peek(partition->group);
    return {leadership_error(group), partition, group};
  }
  /// Precondition: find() has returned a partition.
  [[nodiscard]] const Topic& topic() const { return *topic_; }

 private:
  const Topic* topic_ = nullptr;
  ErrorCode error_ = ErrorCode::kNotLeaderOrFollower;
};

/// The partitions of one request. Repeated ones are refused: they would multiply its work.
class Repeats {
 public:
  /// Returns the error of `found`, or that for a repeat.
  [[nodiscard]] ErrorCode check(const RequestedTopic::Found& found) {
    if (found.error != ErrorCode::kNone) return found.error;
    return seen_.insert(found.partition->group).second ? found.error : ErrorCode::kInvalidRequest;
  }

 private:
  std::unordered_set<GroupId> seen_;
};

}  // namespace sluice::kafka
