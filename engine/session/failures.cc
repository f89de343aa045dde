#include "engine/session/failures.h"

#include <algorithm>
#include <utility>

namespace sluice::session {
namespace {

std::atomic<std::uint64_t> signature_count = 0;

/// True if only the session has the receipt, so nobody can sign it but through a flush.
bool has_no_future(const std::shared_ptr<Failures::Failure>& failure) {
  return failure.use_count() == 1;
}

}  // namespace

void Moment::set() {
  std::uint64_t unset = 0;
  time_.compare_exchange_strong(unset, ++signature_count);
}

/// One failure stops a log until the caller has seen it, or has seen one of the appends that it has
/// stopped. If the caller had to see all of these, one with appends in flight could never go on.
struct Failures::Stop {
  explicit Stop(Error why) : error(std::move(why)) {}
  const Error error;
  std::uint64_t call = 0;
  std::uint64_t calls_end = 0;  // the calls between `call` and this one were made before it failed
  Moment ended;
};

class Failures::Signatures final : public Receipt {
 public:
  void sign() override {
    for (const auto& failure : failures) failure->sign();
    for (const auto& stop : stops) stop->ended.set();
  }
  std::vector<std::shared_ptr<Failure>> failures;
  std::vector<std::shared_ptr<Stop>> stops;
};

void Failures::Failure::sign() {
  seen.set();
  if (stop) stop->ended.set();
}

std::uint64_t Failures::now() { return signature_count; }

std::shared_ptr<Failures::Failure> Failures::refusal_of(Error error) {
  auto stop = std::make_shared<Stop>(error);
  return std::make_shared<Failure>(std::move(error), std::move(stop));
}

bool Failures::stops(GroupId group, const Call& call) const {
  const auto found = logs_.find(group);
  if (found == logs_.end()) return false;
  const Stop& stop = *found->second.stop;
  return stop.call < call.number && !stop.ended.is_by(call.made_at);
}

std::shared_ptr<Receipt> Failures::add(GroupId group, const Call& call, Error& error,
                                       bool has_condition) {
  const bool is_stopped = stops(group, call);
  Log& log = logs_[group];
  std::shared_ptr<Stop> stop = is_stopped ? log.stop : nullptr;
  if (log.cause && log.cause->call < call.number && call.number < log.cause->calls_end)
    stop = log.cause;
  if (!stop) {
    stop = log.stop = log.cause = std::make_shared<Stop>(error);
    stop->call = call.number;
    stop->calls_end = calls_;
  } else if (error.code == Errc::kSequenceGap) {
    error.message = "not appended, because an earlier append has failed (" + stop->error.message +
                    "). Handle each append's error, or call flush(), and then append again";
    // Threads that compete through one session handle the loss of a race in one way.
    if (has_condition && stop->error.code == Errc::kConflict) error.code = Errc::kConflict;
  }
  const auto failure = std::make_shared<Failure>(error, std::move(stop));
  failure->call = call.number;
  keep(failure);
  return failure;
}

void Failures::add(GroupId group, const Call& call, std::shared_ptr<Failure> refusal) {
  refusal->call = refusal->stop->call = call.number;
  if (!stops(group, call)) logs_[group].stop = refusal->stop;
  keep(std::move(refusal));
}

std::shared_ptr<Receipt> Failures::add(std::weak_ptr<Failure>& last, const Call& call,
                                       const Error& error) {
  std::shared_ptr<Failure> failure = last.lock();
  if (failure && !failure->seen.is_by(call.made_at)) return failure;
  last = failure = std::make_shared<Failure>(error, nullptr);
  failure->call = call.number;
  keep(failure);
  return failure;
}

void Failures::keep(std::shared_ptr<Failure> failure) {
  if (kept_.size() >= prune_at_) prune();
  kept_.push_back(std::move(failure));
}

/// Of the failures without a future, the first one is reported. The last one stays for a flush that
/// follows another one. So the memory is bounded by the futures that the caller holds.
void Failures::prune() {
  std::erase_if(kept_, [time = now()](const auto& failure) { return failure->seen.is_by(time); });
  std::uint64_t first = calls_, last = 0;
  for (const auto& failure : kept_) {
    if (!has_no_future(failure)) continue;
    first = std::min(first, failure->call);
    last = std::max(last, failure->call);
  }
  std::erase_if(kept_, [&](const auto& failure) {
    return has_no_future(failure) && failure->call > first && failure->call < last;
  });
  prune_at_ = std::max(prune_at_, 2 * kept_.size());
}

std::optional<Failures::Report> Failures::report(const Call& flush) const {
  if (kept_.empty()) return std::nullopt;
  const auto all = std::make_shared<Signatures>();
  for (const auto& failure : kept_) {
    if (failure->call < flush.number && !failure->seen.is_by(flush.made_at))
      all->failures.push_back(failure);
  }
  if (all->failures.empty()) return std::nullopt;
  for (const auto& [group, log] : logs_) {
    if (log.stop->call < flush.number) all->stops.push_back(log.stop);
  }
  return Report{std::ranges::min(all->failures, {}, &Failure::call)->error, all};
}

std::optional<Error> Failures::first(Which which) const {
  const Failure* found = nullptr;
  for (const auto& failure : kept_) {
    if (failure->seen.is_by(now()) || (which == Which::kWithoutFuture && !has_no_future(failure)))
      continue;
    if (found == nullptr || failure->call < found->call) found = failure.get();
  }
  return found == nullptr ? std::nullopt : std::optional(found->error);
}

}  // namespace sluice::session
