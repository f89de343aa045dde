#include "engine/session/tenures.h"

#include <algorithm>
#include <limits>
#include <string>
#include <utility>

#include "engine/admin/groups.h"
#include "wire/config_record.h"
#include "wire/writers.h"

namespace sluice::session {
namespace {

using TenureChange = client::TenureOptions::Change;

constexpr std::uint32_t kHeartbeatMsMax = 10'000;
constexpr std::uint32_t kLastReleaseMsMax = 2000;

std::uint32_t heartbeat_ms_for(const Claim& claim) {
  return std::min(claim.lease_ms / 3, kHeartbeatMsMax);
}

void begin_writing(Claim& claim, const client::LogEndOutcome& granted) {
  claim.state = Claim::State::kOpen;
  claim.end = granted.commit_index.next();
  claim.writer->adopt(granted.producer->epoch, claim.opening);
}

}  // namespace

Task<Tenures::Claimed> Tenures::open(GroupId group) {
  auto claim = std::make_shared<Claim>(cluster_, group);
  const Outcome<Index> end = co_await claim->writer->open();
  if (!end) co_return std::unexpected(end.error());
  claim->opening = claim->writer->opening();
  claim->end = *end;
  co_return claim;
}

Task<Tenures::Claimed> Tenures::acquire(GroupId group, client::AcquireOptions options,
                                        std::stop_token stop) {
  // Its start has no room for a tenure beside the catalogue.
  if (group == GroupId(0))
    co_return refusal(Errc::kInvalidRequest, "group 0 cannot be acquired: create another log");
  if (!is_tenure_owner(options.owner))
    co_return refusal(Errc::kInvalidRequest, "the name of an owner has 1 to 255 printable bytes");
  if (options.lease_ms < Tenure::kLeaseMsMin || options.lease_ms > Tenure::kLeaseMsMax)
    co_return refusal(Errc::kInvalidRequest, "a lease lasts from 100 ms to one hour");
  if (is_closing_) co_return refusal(Errc::kShuttingDown, "the session is closed");
  auto claim = std::make_shared<Claim>(cluster_, group);
  claim->opening = writer_token(cluster_.io().random());
  claim->lease_ms = options.lease_ms;
  claim->state = Claim::State::kAcquiring;
  hold(claim);
  const Outcome<void> granted = co_await await_grant(*claim, options, stop);
  if (granted) {
    // The first heartbeat may have come before the session knew any node.
    if (!std::exchange(has_acquired_, true)) cluster_.client().keep_alive(session_);
    co_return claim;
  }
  if (granted.error().code == Errc::kConflict && claim->token_min == 0) {
    claim->state = Claim::State::kOver;
  } else if (claim->state == Claim::State::kAcquiring) {
    release_later(claim);
  }
  co_return std::unexpected(granted.error());
}

/// The first try guesses that the log has given no token. Each answer names the last one.
Task<Outcome<void>> Tenures::await_grant(Claim& claim, client::AcquireOptions options,
                                         std::stop_token stop) {
  constexpr std::uint64_t kNeverMs = std::numeric_limits<std::uint64_t>::max() / 2;
  const std::uint64_t end_ms = options.wait_ms ? cluster_.now_ms() + *options.wait_ms : kNeverMs;
  client::TenureOptions request{.group = claim.group,
                                .opening = claim.opening,
                                .session = session_,
                                .owner = options.owner,
                                .lease_ms = options.lease_ms,
                                .force = options.force};
  for (bool has_waited = false;;) {
    if (stop.stop_requested())
      co_return refusal(Errc::kShuttingDown, "the acquisition is cancelled");
    const std::uint64_t asked_ms = cluster_.now_ms();
    // A leader whose machine fails is silent, like one that waits.
    request.wait_ms = static_cast<std::uint32_t>(
        std::min<std::uint64_t>(end_ms - std::min(end_ms, asked_ms), 3 * heartbeat_ms_for(claim)));
    const client::LogEndOutcome end = co_await cluster_.change_tenure(request);
    if (is_closing_ || cluster_.closing())
      co_return refusal(Errc::kShuttingDown, "the session is closed");
    const bool is_late = cluster_.now_ms() >= end_ms;
    if (end.code != Errc::kOk) {
      auto failed = cluster_.failure(claim.group, end.code, /*changes=*/true);
      if (!failed.error().is_temporary()) co_return failed;
      claim.token_min = request.last_token + 1;
      if (is_late || !has_waited) co_return failed;
      (void)co_await cluster_.sleep(kRetryMs);
      continue;
    }
    if (end.opening == claim.opening && end.tenure.token != 0 && end.producer) {
      claim.token = end.tenure.token;
      claim.token_min = 0;
      begin_writing(claim, end);
      co_return Outcome<void>();
    }
    const bool has_news = std::exchange(request.last_token, end.last_token) != end.last_token;
    if (has_news) claim.token_min = 0;
    if (!has_news && end.was_repeated) claim.token_min = request.last_token + 1;
    const bool is_taken = !options.force && end.tenure.lease_left_ms > 0;
    if (is_taken && is_late)
      co_return refusal(Errc::kConflict,
                        cluster_.name_of(claim.group) + " belongs to " + end.tenure.owner);
    if (cluster_.now_ms() >= end_ms + cluster_.timeout_ms())
      co_return refusal(Errc::kConflict,
                        cluster_.name_of(claim.group) + ": others keep acquiring it");
    has_waited |= is_taken;
    // The leader has too many that wait.
    if (is_taken && !has_news && cluster_.now_ms() < asked_ms + request.wait_ms / 2)
      (void)co_await cluster_.sleep(kRetryMs);
    if (is_closing_) co_return refusal(Errc::kShuttingDown, "the session is closed");
  }
}

/// All tries ask for the same successor, so one whose answer was lost does not fence the next.
Task<Tenures::Claimed> Tenures::reopen(std::shared_ptr<Claim> claim) {
  const auto ended = [&] {
    return refusal(Errc::kFenced, cluster_.name_of(claim->group) +
                                      ": this writer was released, or has been reopened");
  };
  (void)claim->writer->stop({Errc::kShuttingDown, "it is being reopened"});
  if (claim->successor == kNoWriter) claim->successor = writer_token(cluster_.io().random());
  const client::TenureOptions request{.change = TenureChange::kReopen,
                                      .group = claim->group,
                                      .opening = claim->successor,
                                      .previous = claim->opening};
  client::LogEndOutcome end;
  ++claim->reopenings;
  co_await await_appends(*claim);
  if (claim->state == Claim::State::kOpen) end = co_await cluster_.change_tenure(request);
  --claim->reopenings;
  claim->failed_ms = 0;
  if (claim->state != Claim::State::kOpen) co_return ended();
  if (end.code != Errc::kOk) co_return cluster_.failure(claim->group, end.code, /*changes=*/true);
  if (end.opening != claim->successor || !end.producer)
    co_return admin::fenced_out(cluster_, claim->group, claim->opening);
  claim->state = Claim::State::kOver;
  auto next = std::make_shared<Claim>(cluster_, claim->group);
  next->opening = claim->successor;
  next->token = claim->token;
  next->lease_ms = claim->lease_ms;
  begin_writing(*next, end);
  if (next->lease_ms != 0) hold(next);
  co_return next;
}

Task<Outcome<void>> Tenures::release(std::shared_ptr<Claim> claim) {
  if (claim->state == Claim::State::kOver) co_return Outcome<void>();
  claim->state = Claim::State::kReleasing;
  const Outcome<void> released = co_await ask_release(*claim);
  if (claim->state != Claim::State::kOver && claim->lease_ms != 0) release_later(claim);
  co_return released;
}

Task<Outcome<void>> Tenures::ask_release(Claim& claim) {
  (void)claim.writer->stop({Errc::kShuttingDown, "it was released"});
  co_await await_appends(claim);
  const client::TenureOptions request{.change = TenureChange::kRelease,
                                      .group = claim.group,
                                      .opening = claim.opening,
                                      .previous = claim.successor,
                                      .token_min = is_closing_ ? 0 : claim.token_min};
  const std::uint32_t timeout_ms =
      is_closing_ ? std::min(cluster_.timeout_ms(), kLastReleaseMsMax) : cluster_.timeout_ms();
  const client::LogEndOutcome end = co_await cluster_.change_tenure(request, timeout_ms);
  Outcome<void> outcome;
  if (end.code != Errc::kOk) outcome = cluster_.failure(claim.group, end.code, /*changes=*/true);
  if (outcome || !outcome.error().is_temporary()) claim.state = Claim::State::kOver;
  co_return outcome;
}

Task<> Tenures::await_appends(const Claim& claim) {
  for (bool goes_on = true; goes_on && !claim.writer->idle();) goes_on = co_await cluster_.sleep(1);
}

void Tenures::hold(std::shared_ptr<Claim> claim) {
  const std::uint32_t period_ms = heartbeat_ms_for(*claim);
  held_.push_back(std::move(claim));
  if (!heartbeat_.done() && period_ms >= period_ms_) return;
  period_ms_ = period_ms;
  heartbeat_ = beat();
}

void Tenures::drop(std::shared_ptr<Claim> claim) {
  if (claim->state == Claim::State::kOpen && claim->reopenings == 0)
    release_later(std::move(claim));
}

Chore Tenures::beat() {
  for (bool owns_some = true; !held_.empty() && !cluster_.closing();) {
    if (owns_some) cluster_.client().keep_alive(session_);
    const bool has_slept = co_await cluster_.sleep(period_ms_);
    if (!has_slept) co_return;
    std::erase_if(held_, [](const auto& claim) { return claim->state == Claim::State::kOver; });
    owns_some = false;
    period_ms_ = kHeartbeatMsMax;
    for (const std::shared_ptr<Claim>& claim : held_) {
      if (claim->state == Claim::State::kOpen && has_failed_for_good(*claim)) release_later(claim);
      if (claim->state >= Claim::State::kReleasing) continue;
      owns_some = true;
      period_ms_ = std::min(period_ms_, heartbeat_ms_for(*claim));
    }
  }
}

bool Tenures::has_failed_for_good(Claim& claim) const {
  if (!claim.writer->has_stopped() || claim.reopenings > 0) return false;
  if (claim.failed_ms == 0) claim.failed_ms = cluster_.now_ms();
  return cluster_.now_ms() >= claim.failed_ms + claim.lease_ms;
}

void Tenures::release_later(std::shared_ptr<Claim> claim) {
  claim->state = Claim::State::kReleasing;
  due_.push_back(std::move(claim));
  const auto free = std::ranges::find_if(releases_, &Chore::done);
  if (free != releases_.end()) *free = release_due();
}

Chore Tenures::release_due() {
  while (!due_.empty()) {
    const std::shared_ptr<Claim> claim = std::move(due_.front());
    due_.pop_front();
    if (claim->state != Claim::State::kOver) (void)co_await ask_release(*claim);
    if (claim->state == Claim::State::kOver) continue;
    if (is_closing_) co_return;
    due_.push_back(claim);
    const bool has_slept = co_await cluster_.sleep(kRetryMs);
    if (!has_slept) co_return;
  }
}

/// The leader answers an acquisition that waits when it gets its release. Releases that are under
/// way begin again, with less patience.
void Tenures::stop_acquiring() {
  is_closing_ = true;
  releases_ = {};
  due_.clear();
  for (const std::shared_ptr<Claim>& claim : held_) {
    if (claim->state == Claim::State::kAcquiring || claim->state == Claim::State::kReleasing)
      release_later(claim);
  }
}

void Tenures::release_all() {
  heartbeat_ = {};
  for (const std::shared_ptr<Claim>& claim : std::exchange(held_, {})) {
    if (claim->state == Claim::State::kOpen) release_later(claim);
  }
}

bool Tenures::idle() const { return std::ranges::all_of(releases_, &Chore::done); }

}  // namespace sluice::session
