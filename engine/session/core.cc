#include "engine/session/core.h"

#include <algorithm>
#include <limits>
#include <utility>

namespace sluice::session {
namespace {

constexpr std::uint64_t kTickNs = 20'000'000;

}  // namespace

Outcome<void> Core::open(const client::SessionOptions& options) {
  Cluster::Options wanted{
      .client = options.client, .timeout_ms = options.timeout_ms, .data_path = &data_path()};
  // The session has the bound, and refuses a call before it has a sequence.
  wanted.client.inflight_bytes_max = std::numeric_limits<std::uint64_t>::max() / 2;
  auto opened = Cluster::open(std::move(wanted));
  if (!opened) return std::unexpected(std::move(opened.error()));
  cluster_ = std::move(*opened);
  waker_ = cluster_->io().make_waker();
  offsets_.emplace(*cluster_, options.offsets_group);
  expiry_.emplace(*cluster_, *offsets_);
  members_.emplace(*cluster_, *offsets_);
  tenures_.emplace(*cluster_);
  commit_waits_.emplace(*cluster_);
  return {};
}

void Core::step() {
  commit_waits_->step();
  for (const auto& [number, follower] : followers_) follower->step();
  members_->step();
  expiry_->step(members_->has_running());
  offsets_->step(members_->has_running());
  std::erase_if(busy_, [](Log* log) {
    log->writer.step();
    log->is_busy = !log->writer.idle();
    return !log->is_busy;
  });
  std::erase_if(busy_logs_, [](const auto& writer) {
    writer->is_watched = !writer->idle();
    return !writer->is_watched;
  });
  end_flushes();
  cluster_->client().flush();
}

void Core::turn(std::uint32_t wait_us_max) {
  io::Io& io = cluster_->io();
  if (!woken_.pending()) io.wait_for_wake(woken_, *waker_);
  if (!tick_.pending() && !idle()) io.timer(tick_, io.now_ns() + kTickNs);
  if (wait_us_max != 0 && !wait_ended_.pending()) {
    io.timer(wait_ended_, io.now_ns() + std::uint64_t{wait_us_max} * 1000);
  }
  io.run_once();
}

bool Core::idle() const {
  if (tasks_ > 0 || !busy_logs_.empty()) return false;
  return !members_->has_running() && busy_.empty() && offsets_->idle() && expiry_->idle();
}

void Core::close(const std::function<void()>& before_wait) {
  is_closing_ = true;
  members_->clear();
  tenures_->stop_acquiring();
  followers_.clear();
  commit_waits_->close();
  for (step(); !idle(); step()) {
    before_wait();
    turn();
  }
  tenures_->release_all();
  for (step(); !tenures_->idle(); step()) {
    before_wait();
    turn();
  }
  SLUICE_CHECK(flushes_.empty());
  cluster_->close();
  cluster_->io().cancel(woken_);
  cluster_->io().cancel(tick_);
  cluster_->io().cancel(wait_ended_);
  while (cluster_->io().pending() > 0) cluster_->io().run_once();
}

Writer& Core::writer(GroupId group) {
  Log& log = logs_.try_emplace(group.value(), *cluster_, group).first->second;
  if (!std::exchange(log.is_busy, true)) busy_.push_back(&log);
  return log.writer;
}

FencedWriter& Core::watch(const std::shared_ptr<FencedWriter>& writer) {
  if (!std::exchange(writer->is_watched, true)) busy_logs_.push_back(writer);
  return *writer;
}

std::size_t Core::appends_open() const {
  std::size_t count = 0;
  for (const auto& each : busy_logs_) count += each->sent() - each->finished();
  for (const Log* each : busy_) count += each->writer.calls_open();
  return count;
}

void Core::flush(Done<void> done) {
  Flush& added = flushes_.emplace_back(Flush{{}, {}, std::move(done)});
  for (const auto& each : busy_logs_) added.logs.emplace_back(each, each->sent());
  for (const Log* each : busy_) added.waits_for.emplace_back(&each->writer, each->writer.calls());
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

Task<Outcome<std::vector<Offset>>> Core::offsets(std::string name) {
  const Outcome<void> synced = co_await offsets_->synced();
  if (!synced) co_return std::unexpected(synced.error());
  std::vector<Offset> found;
  for (const auto& [group, place] : offsets_->ledger().team(name).places) {
    if (place.next != Index(0)) found.push_back({group, place.next, place.token});
  }
  co_return found;
}

Task<Outcome<std::map<GroupId, Index>>> Core::consumer_floors() {
  const Outcome<void> synced = co_await offsets_->synced();
  if (!synced) co_return std::unexpected(synced.error());
  std::map<GroupId, Index> floors;
  if (!offsets_->group()) {
    // The node that knew no offsets group may be behind. A question with a name goes to the leader.
    const client::MembersOptions question{.name = "any"};
    const client::MembersOutcome members = co_await cluster_->members(question);
    if (members.code == Errc::kOk && !members.offsets_group) co_return floors;
    co_return refusal(Errc::kUnreachable, "cannot find the default offsets group");
  }
  for (const auto& [name, team] : offsets_->ledger().teams()) {
    for (const auto& [group, place] : team.places) {
      if (place.next == Index(0) && place.owner == 0) continue;
      const Index next = std::max(place.next, Index(1));
      Index& floor = floors.try_emplace(group, next).first->second;
      floor = std::min(floor, next);
    }
  }
  co_return floors;
}

Task<Outcome<std::vector<std::string>>> Core::consumer_names() {
  const Outcome<void> synced = co_await offsets_->synced();
  if (!synced) co_return std::unexpected(synced.error());
  std::vector<std::string> found;
  for (const auto& [name, team] : offsets_->ledger().teams()) found.push_back(name);
  co_return found;
}

Task<Outcome<void>> Core::forget(std::string name) {
  return offsets_->written({.kind = Record::Kind::kForget, .name = std::move(name)});
}

}  // namespace sluice::session
