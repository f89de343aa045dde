#include "engine/client/producer.h"

#include <limits>
#include <utility>

#include "wire/check.h"

namespace sluice::client {
namespace {

constexpr std::uint16_t kEpochMax = std::numeric_limits<std::uint16_t>::max();
/// A node that ends while it begins an epoch leaves that in doubt: the next number is tried.
constexpr std::uint32_t kFailuresMax = 10;

}  // namespace

Producer::Producer(const ProducerOptions& options, RandomId random)
    : options_(options), random_(std::move(random)) {
  draw_id();
}

void Producer::draw_id() {
  do {
    id_ = ProducerId(random_() & kProducerIdMax);
  } while (id_ == kNoProducer);
  epoch_ = kNoEpoch;
}

bool Producer::can_begin() const {
  return outstanding_ == 0 && (state_ == State::kIdle || state_ == State::kBroken);
}

void Producer::begin(Client& client, std::uint64_t tag) {
  SLUICE_CHECK(can_begin() || state_ == State::kFailed);
  epoch_ = ProducerEpoch(static_cast<std::uint16_t>(epoch_.value() + 1));
  next_ = Sequence(1);
  state_ = State::kBeginning;
  client.begin_epoch(tag, {.group = options_.group,
                           .producer = id_,
                           .epoch = epoch_,
                           .first = next_,
                           .timeout_ms = options_.timeout_ms});
}

void Producer::take_begin(const AppendOutcome& outcome) {
  SLUICE_CHECK(state_ == State::kBeginning);
  code_ = outcome.status == Status::kOk ? Errc::kOk : outcome.code;
  if (code_ == Errc::kOk) {
    failures_ = 0;
    // The last epoch of an id only ends the one before: nothing would end it.
    const bool id_used_up = epoch_.value() == kEpochMax;
    if (id_used_up) draw_id();
    state_ = id_used_up ? State::kIdle : State::kOpen;
    return;
  }
  // Another one drew the same id, or an attempt in doubt has landed.
  if (code_ == Errc::kFenced) draw_id();
  const bool in_doubt =
      code_ == Errc::kFenced || code_ == Errc::kConnectionLost || code_ == Errc::kLeadershipLost;
  state_ = in_doubt && ++failures_ < kFailuresMax ? State::kIdle : State::kFailed;
  if (state_ == State::kFailed) failures_ = 0;
}

void Producer::append(Client& client, std::uint64_t tag, std::span<const std::byte> data,
                      const Condition& condition) {
  client.append(tag, number(1, condition), data);
}

void Producer::append_atomic(Client& client, std::uint64_t tag, std::span<const std::byte> payload,
                             std::uint32_t records, Codec codec, const Condition& condition) {
  client.append_atomic(tag, number(records, condition), payload, records, codec);
}

/// Takes the next sequences for one append.
AppendOptions Producer::number(std::uint32_t count, const Condition& condition) {
  SLUICE_CHECK(state_ == State::kOpen);
  AppendOptions append;
  append.group = options_.group;
  append.producer = id_;
  append.sequence = next_;
  append.timeout_ms = options_.timeout_ms;
  append.epoch = epoch_;
  append.condition = condition;
  ++outstanding_;
  next_ = next_ + count;
  return append;
}

void Producer::take(const AppendOutcome& outcome) {
  SLUICE_CHECK(outstanding_ > 0);
  --outstanding_;
  if (outcome.status != Status::kOk && state_ == State::kOpen) state_ = State::kBroken;
}

}  // namespace sluice::client
