#include "tools/listeners/kafka/data/fetcher.h"

#include <algorithm>
#include <deque>
#include <random>
#include <utility>

#include "tools/listeners/kafka/data/partitions.h"
#include "tools/listeners/kafka/data/record_set.h"
#include "tools/listeners/kafka/quotas.h"

namespace sluice::kafka {
namespace {

/// Of an answer while the memory is tight. The kernel's buffers take that much.
constexpr std::size_t kTightBytesMax = 128u << 10;
constexpr std::size_t kShareBytesMin = 4096;
/// A partition whose consumer lags gets so many batches, because fewer and larger reads cost less.
/// But an answer keeps room for so many partitions.
constexpr std::size_t kBacklogBatches = 8, kBacklogPartitions = 32;
/// A longer poll gets an empty answer, and its client asks again.
constexpr std::size_t kWaitMsMax = 60'000;
/// So often, a long poll looks whether its client is still there.
constexpr std::uint64_t kSleepNsMax = 1000 * kMsNs;
constexpr std::uint64_t kExpiryEveryNs = 5000 * kMsNs;
/// Each answer of a session repeats its unknown and forbidden partitions, however small the request
/// is. A session ends if they take more bytes than this. One of them takes about the second size.
constexpr std::size_t kRefusedBytesMax = 256u << 10, kRefusedPartitionBytes = 64;
/// Clients with a later version of Fetch, or with a session, leave a follower by themselves.
constexpr std::int16_t kFetchOfOldLibrdkafka = 11;

std::size_t size_of(std::int32_t bytes) { return static_cast<std::size_t>(std::max(bytes, 0)); }

}  // namespace

struct Fetcher::Part {
  enum class State : std::uint8_t {
    kOpen,     // read it if it has new records
    kHasMore,  // it has more records than its share took
    kAtEnd,    // of the log, when it was read
    kDone,     // it takes no more, or has an error
  };
  FetchResponse::Partition* result = nullptr;
  Partition partition{};
  std::int64_t next_offset = 0;
  std::size_t room_bytes = 0;
  State state = State::kOpen;
  /// The first batch of an answer may be of any size. Otherwise a consumer could be stuck.
  bool comes_first = false;
  bool asks_for_all = false;  // its read may take all the room, not only a share
  std::size_t asked_bytes = 0;
  bool is_in_base = false;
  bool is_at_follower = false;  // at the last look
  AbortedList aborted{};

  void fail(ErrorCode error) {
    state = State::kDone;
    // The client gets the error with its next request.
    if (!result->records.slices.empty()) return;
    result->error_code = error;
    // The leader may have the records. librdkafka ignores an error if it is at the named end.
    if (is_at_follower) *result = {result->index, ErrorCode::kNotLeaderOrFollower};
  }
};

struct Fetcher::Fetch {
  Fetch(Call its_call, const std::shared_ptr<Memory>& memory, std::int32_t epoch)
      : call(std::move(its_call)),
        leader_epoch(epoch),
        records(std::make_shared<RecordSet>(memory, epoch)),
        reserved(memory) {}

  Call call;
  const std::int32_t leader_epoch;
  FetchResponse response;
  std::vector<Part> parts;  // it grows only while nothing is pending
  std::shared_ptr<RecordSet> records;
  Hold reserved;  // for the reads of this round

  std::uint64_t deadline_ns = 0;
  std::size_t min_bytes = 0, room_bytes = 0, taken_bytes = 0;
  std::size_t pending = 0;  // reads and questions
  bool hurries = false;     // it has an error, or more records than fit
  bool is_full = false;
  bool reads_committed = false;
  bool is_from_own_zone = false;  // so a follower serves it too
  bool may_be_stuck = false;      // see stuck_consumers.h

  bool sleeps = false, is_woken = false;
  Loop::Timer timer{};

  // With a session, the results are here until the answer, and not in `response`.
  struct Result {
    FetchSession::Entry* entry = nullptr;
    FetchResponse::Partition partition{};
  };
  FetchSession* session = nullptr;
  std::deque<Result> results;
  std::unordered_map<const FetchSession::Entry*, std::size_t> part_of;  // made by add_changed()

  [[nodiscard]] std::int64_t end_of(const Part& part) const {
    return reads_committed ? part.result->last_stable_offset : part.result->high_watermark;
  }

  /// Returns kNone if this node may serve the group's records to the consumer. `group` may be null.
  [[nodiscard]] ErrorCode error_at(const GroupView* group, const Logs& logs) const {
    if (!may_follow(group)) return reading_error(group);
    const bool serves = !group->lacks_base &&
                        logs.slot(group->group).follower.use() == FollowerSlot::Status::kInSync;
    return serves ? ErrorCode::kNone : ErrorCode::kNotLeaderOrFollower;
  }
  [[nodiscard]] bool may_follow(const GroupView* group) const {
    return is_from_own_zone && group != nullptr && !group->leads && !group->deleted &&
           !group->elsewhere;
  }
  /// Lets a partition pass that this node may serve as a follower. `epoch`: the consumer's.
  [[nodiscard]] RequestedTopic::Found admit(RequestedTopic::Found found, std::int32_t epoch) const {
    if (found.error == ErrorCode::kNotLeaderOrFollower && may_follow(found.group))
      found.error = ErrorCode::kNone;
    if (found.error == ErrorCode::kNone && is_fenced(epoch, leader_epoch))
      found.error = ErrorCode::kFencedLeaderEpoch;
    return found;
  }
  void describe(Part& part, const GroupView& group, const Logs& logs) const {
    const std::int64_t end = high_watermark(part.partition, group);
    part.is_at_follower = is_from_own_zone && !group.leads;
    part.result->high_watermark = end;
    part.result->last_stable_offset = part.is_at_follower
                                          ? stable_offset_at_follower(part.partition, group, logs)
                                          : last_stable_offset(part.partition, group, end, logs);
    part.result->log_start_offset = log_start(part.partition, group);
  }

  /// `group` may be null.
  void add(FetchSession::Entry& entry, ErrorCode error, const GroupView* group, const Logs& logs) {
    FetchResponse::Partition& result = results.emplace_back(&entry).partition;
    result.index = entry.index;
    result.error_code = error;
    Part& part =
        parts.emplace_back(&result, entry.partition, entry.fetch_offset, size_of(entry.max_bytes));
    if (error == ErrorCode::kNone) return describe(part, *group, logs);
    part.state = Part::State::kDone;
  }
};

std::shared_ptr<FetchSessionPool> Fetcher::make_session_pool(const Memory& memory) {
  return std::make_shared<FetchSessionPool>(memory.bytes_max() / 4, std::random_device()());
}

void Fetcher::fetch(FetchRequest request, const Call& call,
                    const std::shared_ptr<const View>& view) {
  const auto [error, session] = sessions_.begin(request, call.caller().user());
  // The second case: the request has emptied its session.
  if (error != ErrorCode::kNone ||
      (session == nullptr && request.session_id != 0 && request.session_epoch > 0))
    return call.answer(FetchResponse{.error_code = error});
  const auto fetch = std::make_shared<Fetch>(
      call, memory_, view != nullptr ? view->leader_epoch() : kNoLeaderEpoch);
  const std::uint64_t wait_ns = std::min(size_of(request.max_wait_ms), kWaitMsMax) * kMsNs;
  fetch->deadline_ns = loop_.now_ns() + wait_ns - std::min(wait_ns, call.waited_ns());
  fetch->room_bytes =
      within_quota(call.caller(), std::min(size_of(request.max_bytes), kAnswerBytesMax));
  fetch->min_bytes = std::min(size_of(request.min_bytes), kAnswerBytesMax);
  fetch->reads_committed = request.isolation_level == kReadCommitted;
  const Racks::Route route = racks_.route(request.rack_id, view.get());
  fetch->is_from_own_zone = route.is_own;
  if (session == nullptr) {
    fetch->may_be_stuck =
        (route.is_own || route.replicas != nullptr) && call.version() == kFetchOfOldLibrdkafka;
    add_requested(*fetch, request, view.get());
  } else {
    session->look_with(view, call.shared_caller());
    fetch->session = session;
    add_due(*fetch, view.get());
    expire_sessions_later();
  }
  for (Part& part : fetch->parts) {
    if (part.state == Part::State::kOpen) prepare(fetch, part, route);
  }
  if (fetch->pending == 0) advance(fetch);
}

void Fetcher::add_requested(Fetch& fetch, FetchRequest& request, const View* view) {
  fetch.response.topics.reserve(request.topics.size());  // the parts point into it
  Repeats repeats;
  for (FetchRequest::Topic& asked : request.topics) {
    const RequestedTopic topic(view, asked.name, fetch.call, Grant::kRead, "kafka_fetch");
    auto& results = fetch.response.topics.emplace_back(std::move(asked.name)).partitions;
    results.reserve(asked.partitions.size());
    for (const FetchRequest::Partition& wanted : asked.partitions) {
      const RequestedTopic::Found found = fetch.admit(
          topic.find(wanted.index, logs_, /*watches=*/false), wanted.current_leader_epoch);
      if (results.emplace_back(wanted.index, repeats.check(found)).error_code != ErrorCode::kNone) {
        fetch.hurries = true;
        if (fetch.may_be_stuck && found.partition != nullptr)
          send_back(fetch, found.partition->group, results.back());
        continue;
      }
      fetch.parts.push_back(
          {&results.back(), *found.partition, wanted.fetch_offset, size_of(wanted.max_bytes)});
      fetch.describe(fetch.parts.back(), *found.group, logs_);
    }
  }
}

void Fetcher::add_due(Fetch& fetch, const View* view) {
  std::unordered_map<const std::string*, RequestedTopic> topics;
  std::size_t refused_bytes = 0;
  for (FetchSession::Entry* const entry : fetch.session->take_due()) {
    const auto [topic, is_new] = topics.try_emplace(entry->topic, view, *entry->topic, fetch.call,
                                                    Grant::kRead, "kafka_fetch");
    const RequestedTopic::Found found =
        fetch.admit(topic->second.find(entry->index, logs_), entry->leader_epoch);
    if (found.error == ErrorCode::kNone) fetch.session->watch(*entry, *found.partition);
    if (found.partition == nullptr)
      refused_bytes += kRefusedPartitionBytes + (is_new ? entry->topic->size() : 0);
    fetch.add(*entry, found.error, found.group, logs_);
  }
  // It lives until this fetch has its answer.
  if (refused_bytes > kRefusedBytesMax) sessions_.close(*fetch.session);
}

/// Adds the partitions whose groups have changed during the fetch. They were watched, so their
/// topics and the user's rights are checked.
void Fetcher::add_changed(Fetch& fetch) {
  if (!fetch.session->has_due()) return;
  // Each result has the part with the same position.
  for (std::size_t i = fetch.part_of.size(); i < fetch.results.size(); ++i)
    fetch.part_of.emplace(fetch.results[i].entry, i);
  for (FetchSession::Entry* const entry : fetch.session->take_due()) {
    fetch.session->watch(*entry, entry->partition);
    const auto known = fetch.part_of.find(entry);
    if (known == fetch.part_of.end()) {
      const GroupView* const group = logs_.view(entry->partition.group);
      fetch.add(*entry, fetch.error_at(group, logs_), group, logs_);
    } else if (Part& part = fetch.parts[known->second]; part.state == Part::State::kAtEnd) {
      part.state = Part::State::kOpen;
    }
  }
}

void Fetcher::answer(Fetch& fetch) {
  if (fetch.session != nullptr) {
    auto& topics = fetch.response.topics;
    std::unordered_map<const std::string*, std::size_t> positions;
    for (auto& [entry, result] : fetch.results) {
      if (!fetch.session->report(*entry, result)) continue;
      const auto [position, is_new] = positions.try_emplace(entry->topic, topics.size());
      if (is_new) topics.emplace_back(*entry->topic);
      topics[position->second].partitions.push_back(std::move(result));
    }
    fetch.response.session_id = sessions_.end(*fetch.session, loop_.now_ns());
  } else if (fetch.may_be_stuck) {
    for (const Part& part : fetch.parts) send_back(fetch, part.partition.group, *part.result);
  }
  throttle(fetch.response, fetch.call.caller());
  fetch.call.answer(fetch.response, fetch.records);
}

/// Names another node to a consumer that keeps asking this one in vain.
void Fetcher::send_back(const Fetch& fetch, GroupId log, FetchResponse::Partition& result) {
  if (result.error_code != ErrorCode::kNotLeaderOrFollower) return;
  const GroupView* const group = logs_.peek(log);
  if (group == nullptr || !stuck_.is_stuck(fetch.call.connection(), log, loop_.now_ns())) return;
  const NodeId node = racks_.toward_leader(*group, loop_.now_ns());
  if (node != kNoNode) result.preferred_read_replica = static_cast<std::int32_t>(node.value());
}

void Fetcher::expire_sessions_later() {
  if (sessions_.empty() || std::exchange(expires_, true)) return;
  loop_.at(loop_.now_ns() + kExpiryEveryNs, [this] {
    expires_ = false;
    sessions_.expire(loop_.now_ns());
    expire_sessions_later();
  });
}

/// Asks the questions that must have their answers before the first read.
void Fetcher::prepare(const FetchPtr& fetch, Part& part, const Racks::Route& route) {
  const std::int64_t offset = part.next_offset, end = part.result->high_watermark;
  if (part.is_at_follower) return check_copy(fetch, part);
  if (offset > end) return confirm_end(fetch, part);
  if (route.brokers.empty() || offset < part.result->log_start_offset) return;
  const GroupView* const group = logs_.peek(part.partition.group);
  if (reading_error(group) != ErrorCode::kNone) return;
  const NodeId follower =
      racks_.redirect(route, fetch->call, *group, offset, offset < end, loop_.now_ns());
  if (follower != kNoNode) redirect(fetch, part, follower);
}

/// A log of the new format that only native clients have used is not counted yet, and its copies
/// can differ in their offsets. The read proposes the count, and the question waits for its commit.
void Fetcher::redirect(const FetchPtr& fetch, Part& part, NodeId follower) {
  ++fetch->pending;
  auto send = [this, fetch, &part, follower](const client::LogEndOutcome& outcome) {
    if (outcome.code == Errc::kOk) {
      part.result->preferred_read_replica = static_cast<std::int32_t>(follower.value());
      part.state = Part::State::kDone;
    }
    if (--fetch->pending == 0) advance(fetch);
  };
  LocalRead nothing = read_from(part.partition, part.result->high_watermark);
  nothing.bytes_max = 1;
  nothing.at_least_one = false;
  logs_.read(nothing, [this, log = nothing.group, send](LocalReadOutcome&&) {
    logs_.log_end({.group = log}, send);
  });
}

/// A consumer that comes from the leader can be a moment ahead of this copy.
void Fetcher::check_copy(const FetchPtr& fetch, Part& part) {
  const GroupId log = part.partition.group;
  FollowerSlot& slot = logs_.slot(log).follower;
  const bool wants_stable = fetch->reads_committed && part.partition.format == TopicFormat::kNew;
  const FollowerSlot::Status status = slot.use();
  const bool is_ready =
      part.next_offset <= part.result->high_watermark && (!wants_stable || slot.follows_stable);
  if (status == FollowerSlot::Status::kBehind) return part.fail(ErrorCode::kNotLeaderOrFollower);
  if (status == FollowerSlot::Status::kInSync && is_ready) return;
  ++fetch->pending;
  follower_.check(log, wants_stable, [this, fetch, &part, log] {
    if (part.next_offset > high_watermark(part.partition, *logs_.peek(log)))
      part.fail(ErrorCode::kNotLeaderOrFollower);
    if (--fetch->pending == 0) advance(fetch);
  });
}

/// A leader that was replaced knows a lower end. Its "out of range" would reset the consumer.
void Fetcher::confirm_end(const FetchPtr& fetch, Part& part) {
  ++fetch->pending;
  logs_.log_end({.group = part.partition.group},
                [this, fetch, &part](const client::LogEndOutcome& outcome) {
                  if (outcome.code != Errc::kOk) {
                    part.fail(retry_error(outcome.code));
                  } else if (part.next_offset > end_offset(part.partition.format, outcome)) {
                    part.fail(ErrorCode::kOffsetOutOfRange);
                  }
                  if (--fetch->pending == 0) advance(fetch);
                });
}

std::vector<Fetcher::Part*> Fetcher::find_readable(Fetch& fetch) const {
  std::vector<Part*> readable;
  for (Part& part : fetch.parts) {
    if (part.state == Part::State::kOpen) {
      const GroupId id = part.partition.group;
      const GroupView* const group = fetch.session != nullptr ? logs_.view(id) : logs_.peek(id);
      if (const ErrorCode error = fetch.error_at(group, logs_); error != ErrorCode::kNone) {
        part.fail(error);
      } else if (part.next_offset <=
                 high_watermark(part.partition, *group)) {  // else the view is not there yet
        fetch.describe(part, *group, logs_);
        part.is_in_base = is_in_base(part.partition.format, *group, part.next_offset);
        if (part.next_offset < part.result->log_start_offset)
          part.fail(ErrorCode::kOffsetOutOfRange);
      }
      if (part.state == Part::State::kOpen && part.next_offset >= fetch.end_of(part))
        part.state = Part::State::kAtEnd;
    }
    if (part.state == Part::State::kDone) {
      fetch.hurries = true;
    } else if (part.state != Part::State::kAtEnd && !fetch.is_full) {
      readable.push_back(&part);
    }
  }
  return readable;
}

void Fetcher::advance(const FetchPtr& fetch) {
  fetch->reserved.set(0);
  if (fetch->call.abandoned()) {
    if (fetch->session == nullptr) return;
    sessions_.close(*fetch->session);
    sessions_.end(*fetch->session, loop_.now_ns());
    return;
  }
  if (memory_->is_tight()) {
    fetch->room_bytes = std::min(fetch->room_bytes, kTightBytesMax);
    fetch->min_bytes = std::min<std::size_t>(fetch->min_bytes, 1);
  }
  if (fetch->taken_bytes > 0 && fetch->room_bytes == 0) fetch->is_full = true;
  std::vector<Part*> readable = find_readable(*fetch);
  // The rest is not worth another round, which may wait for the disk.
  if (!readable.empty() && fetch->room_bytes < fetch->taken_bytes / 4) return answer(*fetch);
  if (!readable.empty() && !memory_->is_full()) return read(fetch, readable);
  if (fetch->hurries || fetch->is_full || fetch->taken_bytes >= fetch->min_bytes ||
      loop_.now_ns() >= fetch->deadline_ns) {
    return answer(*fetch);
  }
  if (fetch->session != nullptr && fetch->session->has_due()) {
    add_changed(*fetch);
    return advance(fetch);
  }
  if (!readable.empty()) starved_.push_back(fetch);
  sleep(fetch);
}

void Fetcher::read(const FetchPtr& fetch, std::vector<Part*>& parts) {
  // Those that the last round did not reach come first.
  if (fetch->taken_bytes > 0)
    std::ranges::stable_partition(
        parts, [](const Part* part) { return part->result->records.slices.empty(); });
  const std::size_t share_bytes = std::max(fetch->room_bytes / parts.size(), kShareBytesMin);
  const std::size_t backlog_bytes_max =
      (fetch->room_bytes + fetch->taken_bytes) / kBacklogPartitions;
  std::size_t left_bytes = fetch->room_bytes;
  for (Part* const part : parts) {
    const bool is_first = fetch->pending == 0;
    const std::size_t all_bytes = std::min(part->room_bytes, fetch->room_bytes);
    const Share& last = share_of(part->partition.group);
    const std::size_t backlog_bytes = std::min(last.backlog_bytes, backlog_bytes_max);
    const std::size_t base_bytes = part->is_in_base ? BaseReader::kReadBytesMin : 0;
    const std::size_t size_bytes =
        std::min(all_bytes, std::max({share_bytes, last.bytes_min, backlog_bytes, base_bytes}));
    if (size_bytes > left_bytes) break;
    left_bytes -= size_bytes;
    ++fetch->pending;
    part->comes_first = is_first && fetch->taken_bytes == 0;
    part->asks_for_all = size_bytes == all_bytes;
    part->asked_bytes = size_bytes;
    read(fetch, *part);
  }
  fetch->reserved.set(fetch->room_bytes - left_bytes);
}

void Fetcher::read(const FetchPtr& fetch, Part& part) {
  auto done = [this, fetch, &part](LocalReadOutcome&& outcome) {
    take(*fetch, part, std::move(outcome));
    if (--fetch->pending == 0) advance(fetch);
  };
  const auto bytes_max = static_cast<std::uint32_t>(part.asked_bytes);
  const bool watches = fetch->session != nullptr;
  if (part.is_in_base) {
    const GroupView* const group = logs_.peek(part.partition.group);
    if (group != nullptr && is_in_base(part.partition.format, *group, part.next_offset))
      return bases_.read(
          {part.partition, group->base, part.next_offset, bytes_max, part.comes_first, watches},
          std::move(done));
  }
  LocalRead what = read_from(part.partition, part.next_offset);
  what.bytes_max = bytes_max;
  what.at_least_one = part.comes_first;
  what.may_borrow = true;
  logs_.read(what, std::move(done), watches);
}

Fetcher::Share& Fetcher::share_of(GroupId group) { return shares_[group]; }

void Fetcher::take(Fetch& fetch, Part& part, LocalReadOutcome&& outcome) {
  const TopicFormat format = part.partition.format;
  const std::int64_t end = fetch.end_of(part);  // before the read
  if (outcome.code == Errc::kOk || outcome.code == Errc::kTrimmed)
    fetch.describe(part, outcome.view, logs_);
  if (outcome.code == Errc::kTrimmed) {
    part.state = Part::State::kOpen;  // the records may be in a new base
    if (part.next_offset < part.result->log_start_offset) part.fail(ErrorCode::kOffsetOutOfRange);
    return;
  }
  if (outcome.code != Errc::kOk) return part.fail(retry_error(outcome.code));
  part.state = part.asks_for_all ? Part::State::kDone : Part::State::kHasMore;
  Share& share = share_of(part.partition.group);
  if (outcome.entries.empty()) {
    if (part.comes_first) return pass_gap(fetch, part, end);
    share.bytes_min = std::max(share.bytes_min, 2 * part.asked_bytes);
    // The batches of other partitions will hardly fit either.
    if (part.asks_for_all && fetch.room_bytes < part.room_bytes) fetch.is_full = true;
    return;
  }
  // The entries of a native client do not show where its batches begin.
  const LocalEntry& last = outcome.entries.back();
  const std::size_t batch_bytes = last.records == 0 ? outcome.size_bytes : last.data.size();
  const bool lags = next_offset_of(format, last) < part.result->high_watermark;
  share = {batch_bytes + batch_bytes / 8,
           lags ? kBacklogBatches * batch_bytes + batch_bytes / 8 : 0};
  // The first batch was larger than its share. It stays, and other records give way.
  if (outcome.size_bytes > fetch.room_bytes && fetch.taken_bytes > 0) {
    fetch.is_full = true;
    if (!part.comes_first) return;
    for (Part& other : fetch.parts) {
      other.result->records = {};
      other.result->aborted_transactions.clear();
    }
  }
  if (fetch.reads_committed && format == TopicFormat::kNew) {
    keep_committed(fetch, part, outcome.entries);
    if (outcome.entries.empty()) return;
  }
  part.next_offset = next_offset_of(format, outcome.entries.back());
  if (part.next_offset >= fetch.end_of(part)) part.state = Part::State::kAtEnd;
  const std::size_t size_bytes =
      fetch.records->add(format, std::move(outcome), part.result->records);
  fetch.taken_bytes += size_bytes;
  fetch.room_bytes -= std::min(fetch.room_bytes, size_bytes);
  part.room_bytes -= std::min(part.room_bytes, size_bytes);
}

/// Cuts the entries at the last stable offset, and lists the aborted transactions among the rest.
/// If none is left, it gives the part its next state.
void Fetcher::keep_committed(Fetch& fetch, Part& part, std::vector<LocalEntry>& entries) const {
  const std::int64_t end = fetch.end_of(part);
  if (part.next_offset >= end) entries.clear();
  while (!entries.empty() && base_offset_of(TopicFormat::kNew, entries.back()) >= end)
    entries.pop_back();
  if (entries.empty()) return pass_gap(fetch, part, end);

  std::shared_ptr<const PartitionTransactions> known;
  for (auto entry = entries.begin(); entry != entries.end(); ++entry) {
    const std::optional<RecordBatch> batch = stored_batch(entry->data, entry->records);
    if (!batch || !batch->is_transactional()) continue;
    if (batch->is_control()) {
      part.aborted.add_marker(batch->producer_id, marker_commits(*batch) != false);
      continue;
    }
    if (known == nullptr) known = logs_.slot(part.partition.group).transactions.known();
    const std::int64_t offset = base_offset_of(TopicFormat::kNew, *entry);
    const bool is_deleted = offset + batch->offsets() <= known->deleted_end;
    // The state no longer knows whether it is aborted. A newer base will.
    const bool is_forgotten = is_deleted || offset < known->cleaned_end;
    if (!is_forgotten && part.aborted.add_batch(known->aborted, batch->producer_id, offset))
      continue;
    part.state = Part::State::kDone;
    entries.erase(entry, entries.end());
    if (entries.empty())
      part.fail(is_deleted ? ErrorCode::kOffsetOutOfRange : ErrorCode::kNotLeaderOrFollower);
    break;
  }
  auto& listed = part.result->aborted_transactions;
  for (const auto& [producer, first] : std::span(part.aborted.entries()).subspan(listed.size()))
    listed.push_back({producer, first});
}

/// After `sluice salvage` or compaction, the offsets before `end` can be without records. Consumers
/// must pass them to reach it.
void Fetcher::pass_gap(Fetch& fetch, Part& part, std::int64_t end) {
  part.state = Part::State::kAtEnd;
  if (part.next_offset >= end) return;
  fetch.taken_bytes += fetch.records->add_gap(part.next_offset, end, part.result->records);
  part.next_offset = end;
  part.state = Part::State::kDone;
}

void Fetcher::sleep(const FetchPtr& fetch) {
  fetch->sleeps = true;
  if (fetch->session != nullptr) {
    fetch->session->on_due = [this, fetch] { wake(fetch); };
  } else {
    // The watches begin only now, because each costs a wake-up. So a change may be missed already.
    for (Part& part : fetch->parts) {
      sleepers_[part.partition.group].fetches.push_back(fetch);
      const GroupView* const group = logs_.view(part.partition.group);
      if (part.state != Part::State::kAtEnd) continue;
      const bool serves = fetch->error_at(group, logs_) == ErrorCode::kNone;
      if (serves && part.next_offset < high_watermark(part.partition, *group))
        fetch->describe(part, *group, logs_);
      if (!serves || part.next_offset < fetch->end_of(part)) wake(fetch);
    }
  }
  fetch->timer = loop_.at(std::min(fetch->deadline_ns, loop_.now_ns() + kSleepNsMax),
                          [this, fetch] { wake(fetch); });
}

void Fetcher::wake(const FetchPtr& fetch) {
  if (fetch->sleeps && !std::exchange(fetch->is_woken, true)) woken_.push_back(fetch);
}

void Fetcher::stop_sleeping(Fetch& fetch) {
  fetch.sleeps = fetch.is_woken = false;
  loop_.cancel(fetch.timer);
  if (fetch.session != nullptr) {
    fetch.session->on_due = nullptr;
    return add_changed(fetch);
  }
  for (Part& part : fetch.parts)
    if (part.state == Part::State::kAtEnd) part.state = Part::State::kOpen;
}

void Fetcher::on_change(GroupId group) {
  sessions_.on_change(group);
  if (const auto found = sleepers_.find(group); found != sleepers_.end())
    for (const FetchPtr& fetch : found->second.fetches) wake(fetch);
}

bool Fetcher::settle() {
  if (!starved_.empty() && !memory_->is_full())
    for (const FetchPtr& fetch : starved_) wake(fetch);
  if (woken_.empty()) return false;
  const std::vector<FetchPtr> woken = std::exchange(woken_, {});
  const auto is_woken = [](const FetchPtr& fetch) { return fetch->is_woken; };
  std::erase_if(starved_, is_woken);
  // Each list is cleaned once, however many fetches it has.
  ++round_;
  for (const FetchPtr& fetch : woken) {
    if (fetch->session != nullptr) continue;
    for (const Part& part : fetch->parts) {
      Sleepers& sleepers = sleepers_[part.partition.group];
      if (std::exchange(sleepers.cleaned_in, round_) != round_)
        std::erase_if(sleepers.fetches, is_woken);
    }
  }
  for (const FetchPtr& fetch : woken) {
    stop_sleeping(*fetch);
    advance(fetch);
  }
  return true;
}

}  // namespace sluice::kafka
