#include "engine/session/core.h"

#include <algorithm>
#include <utility>

namespace sluice::session {
namespace {

constexpr std::uint64_t kTickNs = 20'000'000;

}  // namespace

Outcome<void> Core::open(const client::SessionOptions& options) {
  if (auto opened = calls_.open(options.client, options.timeout_ms); !opened) return opened;
  waker_ = calls_.io().make_waker();
  offsets_.emplace(calls_, options.offsets_group);
  expiry_.emplace(calls_, *offsets_);
  return {};
}

void Core::step() {
  has_members_ = false;
  for (auto& [number, each] : members_) {
    each.step();
    has_members_ |= !each.has_ended();
  }
  expiry_->step(has_members_);
  offsets_->step(has_members_);
  std::erase_if(busy_, [](Writer* writer) {
    writer->step();
    return writer->idle();
  });
  std::erase_if(busy_logs_, [](const auto& writer) { return writer->idle(); });
  end_flushes();
  names_.step();
  admin_.step();
  calls_.client().flush();
}

void Core::turn(std::uint32_t wait_us_max) {
  io::Io& io = calls_.io();
  if (!woken_.pending()) io.wait_for_wake(woken_, *waker_);
  if (!tick_.pending() && !idle()) io.timer(tick_, io.now_ns() + kTickNs);
  if (wait_us_max != 0 && !wait_ended_.pending()) {
    io.timer(wait_ended_, io.now_ns() + std::uint64_t{wait_us_max} * 1000);
  }
  io.run_once();
}

bool Core::idle() const {
  if (!admin_.idle() || !names_.idle() || !busy_logs_.empty()) return false;
  return !has_members_ && busy_.empty() && requests_ == 0 && offsets_->idle() && expiry_->idle();
}

void Core::close() {
  is_closing_ = true;
  while (!members_.empty()) remove_member(members_.begin()->first);
  for (step(); !idle(); step()) turn();
  calls_.client().close();
  calls_.io().cancel(woken_);
  calls_.io().cancel(tick_);
  calls_.io().cancel(wait_ended_);
  while (calls_.io().pending() > 0) calls_.io().run_once();
}

Writer& Core::writer(GroupId group) {
  Writer& own = writers_.try_emplace(group, calls_, group).first->second;
  busy_.insert(&own);
  return own;
}

std::shared_ptr<FencedWriter> Core::make_log_writer(GroupId group) {
  return *busy_logs_.insert(std::make_shared<FencedWriter>(calls_, group)).first;
}

FencedWriter& Core::watch(const std::shared_ptr<FencedWriter>& writer) {
  if (writer->idle()) busy_logs_.insert(writer);
  return *writer;
}

std::size_t Core::appends_open() const {
  std::size_t count = 0;
  for (const auto& each : busy_logs_) count += each->sent() - each->finished();
  for (const Writer* each : busy_) count += each->calls_open();
  return count;
}

void Core::flush(Done<void> done) {
  Flush& added = flushes_.emplace_back(Flush{{}, {}, std::move(done)});
  for (const auto& each : busy_logs_) added.logs.emplace_back(each, each->sent());
  for (const Writer* each : busy_) added.waits_for.emplace_back(each, each->calls());
}

void Core::end_flushes() {
  for (; !flushes_.empty(); flushes_.pop_front()) {
    auto& open = flushes_.front().waits_for;
    while (!open.empty() && open.back().first->has_finished(open.back().second)) open.pop_back();
    auto& logs = flushes_.front().logs;
    while (!logs.empty() && logs.back().first->finished() >= logs.back().second) logs.pop_back();
    if (!open.empty() || !logs.empty()) return;
    flushes_.front().done({});
  }
}

void Core::last(GroupId group, Done<client::LastEntry> done) {
  ++requests_;
  calls_.log_end(group, [this, group, reply = std::move(done)](const auto& outcome) mutable {
    --requests_;
    if (outcome.code != Errc::kOk) return reply(calls_.explain(group, outcome.code));
    reply(client::LastEntry{outcome.data_index, outcome.data_term});
  });
}

void Core::read(GroupId group, Index from, std::uint32_t count_max, Done<Batch> done) {
  const client::CursorOptions options{.group = group,
                                      .from = from,
                                      .count_max = count_max,
                                      .timeout_ms = calls_.timeout_ms(),
                                      .level = client::ReadLevel::kLinearizable,
                                      .fail_if_trimmed = true};
  auto finish = [this, group, from, count_max,
                 reply = std::move(done)](Outcome<Batch> batch) mutable {
    // A trim has overtaken the cursor, which had passed only entries of the cluster.
    if (from == Index(0) && !batch && batch.error().code == Errc::kTrimmed)
      return read(group, from, count_max, std::move(reply));
    reply(std::move(batch));
  };
  read_on(group, std::make_unique<client::Cursor>(options), std::move(finish));
}

/// Reads until an answer has data, or the log ends.
void Core::read_on(GroupId group, std::unique_ptr<client::Cursor> cursor, Done<Batch> done) {
  using State = client::Cursor::State;
  client::Cursor& asker = *cursor;
  auto take = [this, group, at = std::move(cursor),
               reply = std::move(done)](const client::ReadOutcome& outcome) mutable {
    --requests_;
    const auto entries = at->take(outcome);
    if (at->state() == State::kFailed) return reply(failure_of(*at, group, calls_));
    Batch batch = copy_entries(entries, {group, at->next()});
    if (!batch.entries.empty() || at->state() == State::kEnd) return reply(std::move(batch));
    read_on(group, std::move(at), std::move(reply));
  };
  ++requests_;
  asker.ask(calls_.client(), Calls::tag<client::ReadOutcome>(std::move(take)));
}

void Core::replay(const Replay::Request& request, Done<Batch> done) {
  ++requests_;
  Replay::start(calls_, request, is_closing_,
                [this, reply = std::move(done)](Outcome<Batch> batch) mutable {
                  --requests_;
                  reply(std::move(batch));
                });
}

void Core::end(GroupId group, Done<Index> done) {
  ++requests_;
  calls_.log_end(group, [this, group, reply = std::move(done)](const auto& outcome) mutable {
    --requests_;
    if (outcome.code != Errc::kOk) return reply(calls_.explain(group, outcome.code));
    reply(outcome.commit_index.next());
  });
}

void Core::trim(GroupId group, Index first, Done<Index> done) {
  auto take = [this, group, reply = std::move(done)](const client::TrimOutcome& outcome) mutable {
    --requests_;
    if (outcome.code == Errc::kOk) return reply(outcome.first_index);
    // The client sends a trim again, and reports only what the last try met.
    const bool unknown = calls_.explain(group, outcome.code).error().is_temporary();
    reply(calls_.explain(group, outcome.code, unknown));
  };
  ++requests_;
  calls_.client().trim(Calls::tag<client::TrimOutcome>(std::move(take)), group, first,
                       calls_.timeout_ms());
}

void Core::offsets(std::string name, Done<std::vector<Offset>> done) {
  offsets_->sync([this, of = std::move(name), reply = std::move(done)](const auto& synced) mutable {
    if (!synced) return reply(std::unexpected(synced.error()));
    std::vector<Offset> found;
    for (const auto& [group, place] : offsets_->ledger().team(of).places) {
      if (place.next != Index(0)) found.push_back({group, place.next, place.token});
    }
    reply(std::move(found));
  });
}

void Core::consumer_floors(Done<std::map<GroupId, Index>> done) {
  offsets_->sync([this, reply = std::move(done)](const auto& synced) mutable {
    if (!synced) return reply(std::unexpected(synced.error()));
    if (!offsets_->group()) return confirm_no_offsets(std::move(reply));
    std::map<GroupId, Index> floors;
    for (const auto& [name, team] : offsets_->ledger().teams()) {
      for (const auto& [group, place] : team.places) {
        if (place.next == Index(0) && place.owner == 0) continue;
        const Index next = std::max(place.next, Index(1));
        Index& floor = floors.try_emplace(group, next).first->second;
        floor = std::min(floor, next);
      }
    }
    reply(std::move(floors));
  });
}

/// The node that knew no offsets group may be behind. A question with a name goes to the leader.
void Core::confirm_no_offsets(Done<std::map<GroupId, Index>> done) {
  auto take = [this, reply = std::move(done)](const client::MembersOutcome& members) mutable {
    --requests_;
    if (members.code == Errc::kOk && !members.offsets_group) return reply({});
    reply(refusal(Errc::kUnreachable, "cannot find the default offsets group"));
  };
  ++requests_;
  calls_.client().members(Calls::tag<client::MembersOutcome>(std::move(take)),
                          {.timeout_ms = calls_.timeout_ms(), .name = "any"});
}

void Core::consumer_names(Done<std::vector<std::string>> done) {
  offsets_->sync([this, reply = std::move(done)](const auto& synced) mutable {
    if (!synced) return reply(std::unexpected(synced.error()));
    std::vector<std::string> found;
    for (const auto& [name, team] : offsets_->ledger().teams()) found.push_back(name);
    reply(std::move(found));
  });
}

void Core::forget(std::string name, Done<void> done) {
  offsets_->write({.kind = Record::Kind::kForget, .name = std::move(name)}, std::move(done));
}

void Core::add_member(std::uint64_t number, std::vector<GroupId> groups,
                      client::ConsumerOptions options, bool alone,
                      std::shared_ptr<LossCount> losses) {
  if (options.on_lost == client::ConsumerOptions::OnLost::kRewind) {
    calls_.client().accept_restored_cluster();
  }
  members_.try_emplace(number, calls_, *offsets_, std::move(groups), std::move(options), alone,
                       std::move(losses));
}

Member* Core::member(std::uint64_t number) {
  const auto found = members_.find(number);
  return found == members_.end() ? nullptr : &found->second;
}

void Core::remove_member(std::uint64_t number) {
  if (auto gone = members_.extract(number)) {
    gone.mapped().end({Errc::kShuttingDown, "the consumer is closed"});
  }
}

}  // namespace sluice::session
