// Logs: views, reads and questions between the threads.
#include <optional>
#include <utility>

#include "tools/listeners/kafka/data/logs.h"

namespace sluice::kafka {
namespace {

/// More new entries wait for the reader's request: its wake-ups then matter little.
constexpr std::uint32_t kPushedBytesMax = 256u << 10;

bool reaches_end(const LocalReadOutcome& outcome) {
  return !outcome.entries.empty() && outcome.entries.back().next() > outcome.view.data_index;
}

bool begin_alike(const LocalRead& one, const LocalRead& other) {
  if (other.base) return false;
  return one.from_count == other.from_count && (one.from_count || one.from == other.from);
}

}  // namespace

void Logs::post(std::size_t thread, listeners::Job job) {
  if (jobs_[thread].empty()) addressed_.push_back(thread);
  jobs_[thread].push_back(std::move(job));
}

void Logs::flush() {
  for (const std::size_t thread : addressed_)
    shared_.logs[thread]->loop_.mailbox()->post_all(jobs_[thread]);
  addressed_.clear();
}

// --- views ---------------------------------------------------------------------------------------

Logs::Known& Logs::known(GroupId group) const {
  std::unique_ptr<Known>& copy = known_[group];
  if (copy == nullptr) copy = std::make_unique<Known>(&shared_.board.slot(group));
  return *copy;
}

const GroupView* Logs::look(GroupId group, bool watch) const {
  if (shard_of(group) == thread_) return client_->view(group);
  Known& copy = known(group);
  if (copy.version != copy.slot->version() || (watch && !copy.is_watched)) {
    const ViewBoard::Watcher watcher{thread_, copy.reads_at_end, copy.reads_by_count};
    copy.version = copy.slot->read(copy.view, watch ? std::optional(watcher) : std::nullopt);
    copy.is_watched = watch;
  }
  return copy.version != 0 ? &copy.view : nullptr;
}

void Logs::on_group(const GroupView& view) {
  const ViewBoard::DataEnd old_end = known(view.group).slot->write(view, watchers_, waiters_);
  for (const auto& waiter : waiters_)
    if (waiter->claim()) waiter->resume(thread_);
  if (view.deleted) watchers_.push_back({.thread = shards_});
  for (const ViewBoard::Watcher& watcher : watchers_) tell(watcher, view, old_end);
  on_change_(view.group);
}

/// The change is in the watcher's mailbox before any acknowledgement of it leaves, so the watcher
/// knows it before a later request. The wake-up comes with the new entries. So a long poll on
/// another shard costs one wake-up, not three.
void Logs::tell(const ViewBoard::Watcher& watcher, const GroupView& view,
                ViewBoard::DataEnd old_end) {
  Logs& to = *shared_.logs[watcher.thread];
  to.loop_.mailbox()->post_quietly([&to, group = view.group] { to.on_change_(group); });
  if (!watcher.wants_entries || !view.leads || view.data_index <= old_end.index)
    return post(watcher.thread, [] {});
  LocalRead what{view.group, old_end.index.next(), kPushedBytesMax, /*at_least_one=*/false};
  if (watcher.reads_by_count) what.from_count = old_end.count;
  read_here(what, [this, &to, what](LocalReadOutcome&& outcome) {
    post(to.thread_, [&to, what, entries = std::move(outcome)]() mutable {
      if (reaches_end(entries)) to.pushed_[what.group] = {what, std::move(entries)};
    });
  });
}

// --- reads and questions -------------------------------------------------------------------------

void Logs::log_end(const LocalLogEnd& question, OnLogEnd done) {
  Logs& home = *shared_.logs[shard_of(question.group)];
  if (&home == this) return log_end_here(question, std::move(done));
  auto reply = [this, &home, to = std::move(done)](const client::LogEndOutcome& outcome) mutable {
    home.post(thread_, [finish = std::move(to), outcome]() mutable { finish(outcome); });
  };
  post(home.thread_, [&home, question, back = std::move(reply)]() mutable {
    home.log_end_here(question, std::move(back));
  });
}

void Logs::read(const LocalRead& what, OnRead done, bool watches) {
  Logs& home = *shared_.logs[shard_of(what.group)];
  if (&home == this) return read_here(what, std::move(done));
  if (!what.base) known(what.group).reads_by_count = what.from_count.has_value();
  auto job_for = [this, group = what.group, watches,
                  to = std::move(done)](LocalReadOutcome&& read) mutable {
    return [this, group, watches, finish = std::move(to), outcome = std::move(read)]() mutable {
      end_read(group, watches, finish, std::move(outcome));
    };
  };
  if (const auto found = pushed_.find(what.group);
      found != pushed_.end() && begin_alike(found->second.what, what) &&
      found->second.outcome.size_bytes + 4 * found->second.outcome.entries.size() <=
          what.bytes_max) {
    return loop_.mailbox()->post(job_for(std::move(pushed_.extract(found).mapped().outcome)));
  }
  auto reply = [this, &home, job = std::move(job_for)](LocalReadOutcome&& outcome) mutable {
    home.post(thread_, job(std::move(outcome)));
  };
  post(home.thread_,
       [&home, what, back = std::move(reply)]() mutable { home.read_here(what, std::move(back)); });
}

/// A change during the read has used up the watch, while the reader was not waiting for it.
void Logs::end_read(GroupId group, bool watch, OnRead& done, LocalReadOutcome&& outcome) {
  if (!watches()) return done(std::move(outcome));
  Known& copy = known(group);
  const bool is_at_end = reaches_end(outcome);
  if (std::exchange(copy.reads_at_end, is_at_end) != is_at_end) copy.is_watched = false;
  const GroupView* const now = look(group, watch);
  const bool has_changed = now != nullptr && *now != outcome.view;
  done(std::move(outcome));
  if (has_changed) on_change_(group);
}

}  // namespace sluice::kafka
