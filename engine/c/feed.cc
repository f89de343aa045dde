// The feeds and the standbys of sluice.h.
#include <atomic>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <tuple>
#include <utility>
#include <vector>

#include "engine/c/session.h"
#include "engine/session/log_feed.h"

using namespace sluice;
using namespace sluice::c;

namespace sluice::c {

/// The session's thread fills it once. The handle may be freed before that.
class FeedSlot {
 public:
  void set(client::LogFeed feed) {
    feed_ = std::move(feed);
    is_set_.store(true, std::memory_order_release);
  }

  [[nodiscard]] const client::LogFeed& get() const {
    require(is_set_.load(std::memory_order_acquire),
            "the feed is not open: sluice_feed_open() has failed, or its event has not come");
    return *feed_;
  }

 private:
  std::optional<client::LogFeed> feed_;
  std::atomic<bool> is_set_ = false;
};

}  // namespace sluice::c

struct sluice_feed {
  std::shared_ptr<Queue> queue;
  std::shared_ptr<FeedSlot> slot;
};

namespace {

client::Checkpoint feed_checkpoint(const sluice_checkpoint& from) {
  return {Index(from.index), Term(from.term), Sequence(from.sequence)};
}

client::FollowOptions follow_options(const sluice_feed_options& from) {
  require(from.checkpoints != nullptr || from.checkpoint_count == 0,
          "the checkpoints are NULL, but their count is not 0");
  client::FollowOptions to;
  for (const sluice_log_checkpoint& each : std::span(from.checkpoints, from.checkpoint_count))
    to.checkpoints[&given(each.name)] = feed_checkpoint(each.checkpoint);
  if (from.name != nullptr) to.name = from.name;
  set_unless_zero(to.keep_bytes, from.keep_bytes);
  set_unless_zero(to.read_ahead_bytes, from.read_ahead_bytes);
  return to;
}

void fill_log_events(Event& event, client::Outcome<std::vector<client::LogEvent>> outcome) {
  static_assert(client::LogEvent::Kind{SLUICE_LOG_LOST} == client::LogEvent::Kind::kLost);
  if (!outcome) return event.fail(outcome.error());
  struct Kept {
    std::vector<client::LogEvent> from;
    std::vector<sluice_log_event> to;
  };
  const auto kept = std::make_shared<Kept>(*std::move(outcome));
  for (const client::LogEvent& each : kept->from) {
    for (const client::Entry& entry : each.batch.entries)
      add_entry(event.entry_list, entry).sequence = entry.sequence.value();
  }
  const sluice_entry* entries = event.entry_list.data();
  for (const client::LogEvent& each : kept->from) {
    sluice_log_event& added = kept->to.emplace_back();
    added.kind = static_cast<uint32_t>(each.kind);
    added.group = each.group.value();
    added.name = each.name.c_str();
    added.entry_count = each.batch.entries.size();
    added.entries = std::exchange(entries, entries + added.entry_count);
    added.next = each.batch.offset.next.value();
    added.owner = each.owner.c_str();
    added.token = each.token;
    added.code = each.error ? static_cast<int32_t>(each.error->code) : 0;
    added.message = each.error ? each.error->message.c_str() : "";
  }
  event.log_events = kept->to.data();
  event.log_event_count = kept->to.size();
  event.memory = kept;
}

void fill_standbys(Event& event, client::Outcome<std::vector<Standby>> outcome) {
  if (!outcome) return event.fail(outcome.error());
  struct Kept {
    std::vector<Standby> from;
    std::vector<sluice_standby> to;
  };
  const auto kept = std::make_shared<Kept>(*std::move(outcome));
  for (const Standby& each : kept->from)
    kept->to.push_back({each.prefix.c_str(), each.name.c_str(), each.keep_bytes});
  event.standbys = kept->to.data();
  event.standby_count = kept->to.size();
  event.memory = kept;
}

}  // namespace

int sluice_feed_open(sluice_session* session, uint64_t tag, const sluice_feed_options* options,
                     sluice_feed** feed) {
  std::unique_ptr<sluice_feed> made;
  int code = guarded([&] {
    given(feed) = nullptr;
    made.reset(new sluice_feed{given(session).queue, std::make_shared<FeedSlot>()});
  });
  if (code != SLUICE_OK) return code;
  // Another thread can take the event, and use the feed, before this function returns.
  *feed = made.get();
  const auto begin = [&] {
    const sluice_feed_options from = versioned(options);
    return session->object.follow(from.prefix != nullptr ? from.prefix : "", follow_options(from));
  };
  const auto fill = [slot = made->slot](Event& event, client::Outcome<client::LogFeed> opened) {
    if (!opened) return event.fail(opened.error());
    slot->set(*std::move(opened));
  };
  code = guarded([&] { session->queue->submit(tag, begin, fill); });
  if (code == SLUICE_OK) {
    std::ignore = made.release();
  } else {
    *feed = nullptr;
  }
  return code;
}

int sluice_feed_next(sluice_feed* feed, uint64_t tag, uint32_t wait_ms) {
  static_assert(SLUICE_FOREVER == client::LogFeed::kForever);
  const auto begin = [&] { return feed->slot->get().next(wait_ms); };
  return guarded([&] { given(feed).queue->submit(tag, begin, &fill_log_events); });
}

int sluice_feed_confirm(sluice_feed* feed, uint32_t group, uint64_t next) {
  return guarded(
      [&] { given(feed).slot->get().confirm(client::Offset{GroupId(group), Index(next)}); });
}

int sluice_feed_seek(sluice_feed* feed, const char* name, const sluice_checkpoint* after) {
  return guarded([&] {
    given(feed).slot->get().seek(&given(name),
                                 after != nullptr ? feed_checkpoint(*after) : client::Checkpoint{});
  });
}

void sluice_feed_free(sluice_feed* feed) { delete feed; }

int sluice_standbys(sluice_session* session, uint64_t tag) {
  const auto begin = [&] { return session->object.standbys(); };
  return guarded([&] { given(session).queue->submit(tag, begin, &fill_standbys); });
}

int sluice_standby_forget(sluice_session* session, uint64_t tag, const char* prefix,
                          const char* name) {
  const auto begin = [&] {
    return session->object.forget_standby(prefix != nullptr ? prefix : "", &given(name));
  };
  const auto fill = [](Event& event, const client::Outcome<void>& outcome) {
    if (!outcome) event.fail(outcome.error());
  };
  return guarded([&] { given(session).queue->submit(tag, begin, fill); });
}
