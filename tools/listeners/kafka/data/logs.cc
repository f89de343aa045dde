// Logs: the calls of this shard's LocalClient.
#include "tools/listeners/kafka/data/logs.h"

#include <utility>

namespace sluice::kafka {

Logs::Logs(Loop& loop, Shared& shared, std::size_t thread, LocalClient* client,
           std::function<void(GroupId)> on_change)
    : loop_(loop),
      shared_(shared),
      thread_(thread),
      shards_(shared.logs.size() - 1),
      client_(client),
      on_change_(std::move(on_change)),
      copies_([this](GroupId group, std::uint32_t count, std::function<void(Errc)> done) {
        log_end({.group = group, .copies = count},
                [to = std::move(done)](const client::LogEndOutcome& end) { to(end.code); });
      }),
      jobs_(shared.logs.size()) {
  shared_.logs[thread_] = this;
}

void Logs::submit(std::deque<Attempt>& queue, Attempt attempt) {
  if (!queue.empty() || !attempt()) queue.push_back(std::move(attempt));
}

bool Logs::settles_append(std::uint64_t tag, Errc code) {
  if (code == Errc::kOverloaded) return false;
  if (code == Errc::kOk) return true;
  loop_.mailbox()->post([this, tag, code] {
    on_append(tag, {.status = client::Status::kRefused, .code = code});
    retry();
  });
  return true;
}

void Logs::append(const LocalEpochAppend& where, Slice payload, std::uint32_t records,
                  OnAppend done) {
  const std::uint64_t tag = ++last_tag_;
  appends_.emplace(tag, Append{std::move(done)});
  const auto attempt = [this, tag, where, records](Slice bytes) {
    if (appending_bytes_ > 0 && appending_bytes_ + bytes.size() > shared_.appending_bytes_max)
      return false;
    if (!settles_append(tag, client_->append_atomic(tag, where, bytes, records))) return false;
    appending_bytes_ += appends_.at(tag).size_bytes = bytes.size();
    return true;
  };
  if (waiting_appends_.empty() && attempt(payload)) return;
  waiting_appends_.emplace_back(
      [attempt, copy = std::string(text_of(payload))] { return attempt(slice_of(copy)); });
}

void Logs::begin_epoch(const LocalEpoch& epoch, OnAppend done) {
  const std::uint64_t tag = ++last_tag_;
  appends_.emplace(tag, Append{std::move(done)});
  submit(waiting_appends_,
         [this, tag, epoch] { return settles_append(tag, client_->begin_epoch(tag, epoch)); });
}

void Logs::log_end_here(const LocalLogEnd& question, OnLogEnd done) {
  const std::uint64_t tag = ++last_tag_;
  log_ends_.emplace(tag, std::move(done));
  submit(waiting_questions_, [this, tag, question] {
    const Errc code = client_->log_end(tag, question);
    if (code != Errc::kOk && code != Errc::kOverloaded)
      loop_.mailbox()->post([this, tag, code] { on_log_end(tag, {.code = code}); });
    return code != Errc::kOverloaded;
  });
}

void Logs::read_here(LocalRead what, OnRead done) {
  what.may_be_stale = true;  // A fetch ends at the high watermark that its broker knows.
  const std::uint64_t tag = ++last_tag_;
  reads_.emplace(tag, std::move(done));
  submit(waiting_questions_, [this, tag, what] {
    const Errc code = client_->read(tag, what);
    if (code != Errc::kOk && code != Errc::kOverloaded)
      loop_.mailbox()->post([this, tag, code] { on_read(tag, {.code = code}); });
    return code != Errc::kOverloaded;
  });
}

void Logs::retry() {
  // Questions first: their buffers come back sooner.
  for (std::deque<Attempt>* const queue : {&waiting_questions_, &waiting_appends_})
    while (!queue->empty() && queue->front()()) queue->pop_front();
}

void Logs::on_append(std::uint64_t tag, const client::AppendOutcome& outcome) {
  Append append = std::move(appends_.extract(tag).mapped());
  appending_bytes_ -= append.size_bytes;
  append.done(outcome);
}

void Logs::on_log_end(std::uint64_t tag, const client::LogEndOutcome& outcome) {
  log_ends_.extract(tag).mapped()(outcome);
}

void Logs::on_read(std::uint64_t tag, LocalReadOutcome&& outcome) {
  reads_.extract(tag).mapped()(std::move(outcome));
}

}  // namespace sluice::kafka
