#include "tools/listeners/kafka/data/fetch_session.h"

#include <algorithm>
#include <utility>

namespace sluice::kafka {
namespace {

constexpr std::int32_t kOpeningEpoch = 0, kClosingEpoch = -1;
/// About their memory, with the nodes of the maps and the places in the lists.
constexpr std::size_t kSessionBytes = 512, kSessionTopicBytes = 128, kSessionEntryBytes = 160;

/// A weak pointer keeps the address of its object from being used again.
bool is_same(const std::weak_ptr<const void>& old, const std::shared_ptr<const void>& now) {
  return !old.owner_before(now) && !now.owner_before(old);
}

}  // namespace

std::int32_t FetchSessionPool::next_id() {
  return static_cast<std::int32_t>(ids_.fetch_add(1, std::memory_order_relaxed) % INT32_MAX) + 1;
}

void FetchSession::Entry::move_to(Entries* list) {
  if (list == list_) return;
  if (list_ != nullptr) {
    list_->back()->position_ = position_;
    (*list_)[position_] = list_->back();
    list_->pop_back();
  }
  list_ = list;
  if (list == nullptr) return;
  position_ = list->size();
  list->push_back(this);
}

FetchSession::~FetchSession() {
  for (auto& [name, entries] : topics_)
    for (auto& [index, entry] : entries) entry.move_to(nullptr);
}

void FetchSession::update(const FetchRequest& request) {
  for (const FetchRequest::Topic& asked : request.topics) {
    if (asked.partitions.empty()) continue;
    const auto [topic, is_new_topic] = topics_.try_emplace(asked.name);
    if (is_new_topic) size_bytes_ += kSessionTopicBytes + asked.name.size();
    for (const FetchRequest::Partition& wanted : asked.partitions) {
      const auto [place, is_new] = topic->second.try_emplace(wanted.index);
      Entry& entry = place->second;
      if (is_new) {
        entry.topic = &topic->first;
        entry.index = wanted.index;
        entry.session_ = this;
        entry.turn_ = ++turns_;
        size_bytes_ += kSessionEntryBytes;
      }
      entry.fetch_offset = wanted.fetch_offset;
      entry.max_bytes = wanted.max_bytes;
      entry.leader_epoch = wanted.current_leader_epoch;
      entry.move_to(&due_);
    }
  }
  for (const FetchRequest::Forgotten& forgotten : request.forgotten_topics) forget(forgotten);
  hold_.set(kSessionBytes + size_bytes_);
}

void FetchSession::forget(const FetchRequest::Forgotten& forgotten) {
  const auto topic = topics_.find(forgotten.name);
  if (topic == topics_.end()) return;
  for (const std::int32_t index : forgotten.partitions) {
    const auto place = topic->second.find(index);
    if (place == topic->second.end()) continue;
    place->second.move_to(nullptr);
    topic->second.erase(place);
    size_bytes_ -= kSessionEntryBytes;
  }
  if (!topic->second.empty()) return;
  size_bytes_ -= kSessionTopicBytes + forgotten.name.size();
  topics_.erase(topic);
}

void FetchSession::look_with(const std::shared_ptr<const void>& view,
                             const std::shared_ptr<const void>& caller) {
  if (is_same(view_, view) && is_same(caller_, caller)) return;
  view_ = view;
  caller_ = caller;
  for (auto& [name, entries] : topics_)
    for (auto& [index, entry] : entries) entry.move_to(&due_);
}

FetchSession::Entries FetchSession::take_due() {
  Entries due = std::exchange(due_, {});
  for (Entry* const entry : due) entry->list_ = nullptr;
  std::ranges::sort(due, {}, &Entry::turn_);
  return due;
}

void FetchSession::watch(Entry& entry, const Partition& partition) {
  // The topic was created again.
  if (partition.group != entry.partition.group) entry.high_watermark_ = -1;
  entry.partition = partition;
  entry.move_to(&watched_[partition.group]);
}

bool FetchSession::report(Entry& entry, const FetchResponse::Partition& result) {
  // A redirect is like an error: the consumer must hear of it, and may not follow it.
  const bool fails = result.error_code != ErrorCode::kNone || result.preferred_read_replica >= 0;
  const bool has_records = !result.records.slices.empty();
  const bool has_moved = result.high_watermark != entry.high_watermark_ ||
                         result.last_stable_offset != entry.last_stable_offset_ ||
                         result.log_start_offset != entry.log_start_offset_;
  // The consumer hears of the end of an error, too.
  entry.high_watermark_ = fails ? -1 : result.high_watermark;
  entry.last_stable_offset_ = result.last_stable_offset;
  entry.log_start_offset_ = result.log_start_offset;
  // Otherwise the first partitions would take each answer's bytes.
  if (has_records) entry.turn_ = ++turns_;
  if (fails || entry.fetch_offset != result.high_watermark) entry.move_to(&due_);
  return fails || has_records || has_moved;
}

FetchSessions::Begun FetchSessions::begin(const FetchRequest& request, std::string_view user) {
  const auto found = sessions_.find(request.session_id);
  const bool is_own =
      found != sessions_.end() && !found->second.is_closed_ && found->second.user_ == user;
  FetchSession* const session = is_own ? &found->second : nullptr;
  if (request.session_epoch == kOpeningEpoch || request.session_epoch == kClosingEpoch) {
    if (session != nullptr) close(*session);
    return {.session = request.session_epoch == kOpeningEpoch ? open(request, user) : nullptr};
  }
  if (request.session_id == 0) return {};
  if (session == nullptr) return {ErrorCode::kFetchSessionIdNotFound};
  // A client that has not seen the last answer does not know what the next one leaves out.
  if (request.session_epoch != session->epoch_ || session->is_busy_)
    return {ErrorCode::kInvalidFetchSessionEpoch};
  if (request.has_ids == session->has_ids_ && apply(*session, request)) return {.session = session};
  const bool is_empty = session->topics_.empty();
  close(*session);
  return {is_empty ? ErrorCode::kNone : ErrorCode::kFetchSessionIdNotFound};
}

FetchSession* FetchSessions::open(const FetchRequest& request, std::string_view user) {
  // The answer to a full fetch has all partitions that it names.
  if (!request.forgotten_topics.empty()) return nullptr;
  // Clients without a session ask for one with each request, so this refusal must be cheap.
  std::size_t size_bytes = kSessionBytes;
  for (const FetchRequest::Topic& asked : request.topics)
    size_bytes +=
        kSessionTopicBytes + asked.name.size() + kSessionEntryBytes * asked.partitions.size();
  const std::shared_ptr<Memory>& memory = pool_->memory();
  if (memory->used_bytes() + size_bytes >= memory->bytes_max()) return nullptr;
  std::int32_t id = pool_->next_id();
  while (sessions_.contains(id)) id = pool_->next_id();
  FetchSession& session = sessions_.try_emplace(id, user, watched_, memory).first->second;
  session.id_ = id;
  session.has_ids_ = request.has_ids;
  if (apply(session, request)) return &session;
  close(session);
  return nullptr;
}

/// Returns false if the session is empty now, or has outgrown the pool.
bool FetchSessions::apply(FetchSession& session, const FetchRequest& request) {
  const std::size_t old_bytes = session.size_bytes_;
  session.update(request);
  session.epoch_ = next_fetch_epoch(session.epoch_);
  const bool fits = session.size_bytes_ <= old_bytes || !pool_->memory()->is_full();
  session.is_busy_ = fits && !session.topics_.empty();
  return session.is_busy_;
}

std::int32_t FetchSessions::end(FetchSession& session, std::uint64_t now_ns) {
  session.is_busy_ = false;
  session.used_ns_ = now_ns;
  if (!session.is_closed_) return session.id_;
  close(session);
  return 0;
}

void FetchSessions::close(FetchSession& session) {
  session.is_closed_ = true;
  if (!session.is_busy_) sessions_.erase(sessions_.find(session.id_));
}

void FetchSessions::on_change(GroupId group) {
  const auto found = watched_.find(group);
  if (found == watched_.end()) return;
  // Due entries are not watched, so a session that nobody polls costs a busy group nothing.
  while (!found->second.empty()) {
    FetchSession::Entry& entry = *found->second.back();
    FetchSession& session = *entry.session_;
    entry.move_to(&session.due_);
    if (session.on_due) session.on_due();
  }
}

void FetchSessions::expire(std::uint64_t now_ns) {
  const std::uint64_t unused_ns_max = pool_->memory()->is_tight() ? kCrowdedNsMax : kUnusedNsMax;
  std::erase_if(sessions_, [&](const auto& each) {
    return !each.second.is_busy_ && now_ns - each.second.used_ns_ >= unused_ns_max;
  });
  // No entry points to an empty list.
  std::erase_if(watched_, [](const auto& each) { return each.second.empty(); });
}

}  // namespace sluice::kafka
