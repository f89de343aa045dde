#include "engine/session/failures.h"

#include <algorithm>
#include <cstdio>
#include <iterator>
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
  [[nodiscard]] bool covers(const Call& other) const {
    return call < other.number && !ended.is_by(other.made_at);
  }

  const Error error;
  std::uint64_t call = 0;
  std::uint64_t calls_end = 0;  // the calls between `call` and this one were made before it failed
  Moment ended;
};

struct Failures::Hold : Stop {
  using Stop::Stop;
  std::weak_ptr<const void> writer;  // the last LogWriter that has failed under it
  std::weak_ptr<Failure> of_writer;
};

class Failures::Signatures final : public Receipt {
 public:
  void sign() override {
    for (const auto& failure : failures) failure->seen.set();
    for (const auto& stop : stops) stop->ended.set();
  }
  std::vector<std::shared_ptr<Failure>> failures;
  std::vector<std::shared_ptr<Stop>> stops;
};

Failures::Failure::~Failure() {
  if (!is_printed || seen.is_by(now()) || is_printed->exchange(true)) return;
  std::fprintf(stderr, "sluice: a session has ended, and nobody saw that an append failed: %s\n",
               error.message.c_str());
}

void Failures::Failure::sign() {
  seen.set();
  hold->ended.set();
  if (stop) stop->ended.set();
}

std::uint64_t Failures::now() { return signature_count; }

std::shared_ptr<Failures::Failure> Failures::refusal_of(Error error) {
  return std::make_shared<Failure>(error, std::make_shared<Stop>(error),
                                   std::make_shared<Hold>(error));
}

std::shared_ptr<Failures::Hold> Failures::hold_of(const Holds& holds, const Call& call) {
  for (auto [each, end] = holds.equal_range(call.caller); each != end; ++each) {
    if (each->second->covers(call)) return each->second;
  }
  return nullptr;
}

void Failures::hold(Holds& holds, const Call& call, std::shared_ptr<Hold> added) {
  for (auto [each, end] = holds.equal_range(call.caller); each != end;)
    each = each->second->ended.is_by(call.made_at) ? holds.erase(each) : std::next(each);
  added->call = call.number;
  holds.emplace(call.caller, std::move(added));
}

bool Failures::stops(GroupId group, const Call& call) const {
  const auto found = logs_.find(group);
  if (found == logs_.end()) return false;
  return found->second.stop->covers(call) || hold_of(found->second.holds, call) != nullptr;
}

std::shared_ptr<Receipt> Failures::add(GroupId group, const Call& call, Error& error,
                                       bool has_condition) {
  Log& log = logs_[group];
  std::shared_ptr<Hold> own = hold_of(log.holds, call);
  std::shared_ptr<Stop> stop = log.stop && log.stop->covers(call) ? log.stop : nullptr;
  if (log.cause && log.cause->call < call.number && call.number < log.cause->calls_end)
    stop = log.cause;
  if (!stop && !(own && error.code == Errc::kSequenceGap)) {
    stop = log.stop = log.cause = std::make_shared<Stop>(error);
    stop->call = call.number;
    stop->calls_end = calls_;
  }
  const Error& cause = stop ? stop->error : own->error;
  if (error.code == Errc::kSequenceGap && (!stop || stop->call != call.number)) {
    error.message = "not appended, because an earlier append has failed (" + cause.message +
                    "). Handle each append's error, or call flush() on this thread, and then "
                    "append again";
    // Threads that compete through one session handle the loss of a race in one way.
    if (has_condition && cause.code == Errc::kConflict) error.code = Errc::kConflict;
  }
  if (!own) {
    own = std::make_shared<Hold>(cause);
    hold(log.holds, call, own);
  }
  const auto failure = std::make_shared<Failure>(error, std::move(stop), std::move(own));
  failure->call = call.number;
  keep(failure);
  return failure;
}

void Failures::add(GroupId group, const Call& call, std::shared_ptr<Failure> refusal) {
  refusal->call = refusal->stop->call = call.number;
  Log& log = logs_[group];
  if (!log.stop || !log.stop->covers(call)) log.stop = refusal->stop;
  if (!hold_of(log.holds, call)) hold(log.holds, call, refusal->hold);
  keep(std::move(refusal));
}

std::shared_ptr<Receipt> Failures::add(const std::shared_ptr<const void>& writer, const Call& call,
                                       const Error& error) {
  std::shared_ptr<Hold> own = hold_of(of_writers_, call);
  if (!own) {
    own = std::make_shared<Hold>(error);
    hold(of_writers_, call, own);
  }
  std::shared_ptr<Failure> failure = own->writer.lock() == writer ? own->of_writer.lock() : nullptr;
  if (failure && !failure->seen.is_by(call.made_at)) return failure;
  own->writer = writer;
  own->of_writer = failure = std::make_shared<Failure>(error, nullptr, own);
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
  const auto has_ended = [](const auto& held) { return held.first.expired(); };
  std::erase_if(of_writers_, has_ended);
  for (auto& [group, log] : logs_) std::erase_if(log.holds, has_ended);
  prune_at_ = std::max(prune_at_, 2 * kept_.size() + logs_.size());
}

std::optional<Failures::Report> Failures::report(const Call& flush) const {
  if (logs_.empty() && of_writers_.empty() && kept_.empty()) return std::nullopt;
  const auto all = std::make_shared<Signatures>();
  for (const auto& failure : kept_) {
    if (failure->call < flush.number && !failure->seen.is_by(flush.made_at))
      all->failures.push_back(failure);
  }
  // Another thread's flush may have taken the failures of this thread.
  const auto add_own = [&](const Holds& holds) {
    for (auto [each, end] = holds.equal_range(flush.caller); each != end; ++each) {
      if (each->second->covers(flush)) all->stops.push_back(each->second);
    }
  };
  add_own(of_writers_);
  for (const auto& [group, log] : logs_) add_own(log.holds);
  if (all->failures.empty() && all->stops.empty()) return std::nullopt;
  Error error = all->failures.empty() ? std::ranges::min(all->stops, {}, &Stop::call)->error
                                      : std::ranges::min(all->failures, {}, &Failure::call)->error;
  for (const auto& [group, log] : logs_) {
    if (log.stop->call < flush.number) all->stops.push_back(log.stop);
  }
  return Report{std::move(error), all};
}

std::optional<Error> Failures::first() const {
  const Failure* found = nullptr;
  for (const auto& failure : kept_) {
    if (failure->seen.is_by(now())) continue;
    if (found == nullptr || failure->call < found->call) found = failure.get();
  }
  return found == nullptr ? std::nullopt : std::optional(found->error);
}

void Failures::abandon() {
  const auto is_printed = std::make_shared<std::atomic<bool>>(false);
  std::ranges::sort(kept_, {}, &Failure::call);
  for (auto& failure : kept_) {
    failure->is_printed = is_printed;
    failure.reset();
  }
  kept_.clear();
}

}  // namespace sluice::session
