#include "tests/sim/writer.h"

#include <utility>

#include "engine/simulator/payload.h"

namespace sluice::sim {

using client::Condition;
using client::Status;

Writer::Writer(World& world, ShadowLog& shadow, std::string name, std::uint64_t number,
               GroupId group, ProducerId id)
    : world_(world),
      shadow_(shadow),
      name_(std::move(name)),
      number_(number),
      group_(group),
      id_(id),
      random_(world.random_for("writer", number << 8 | id.value())) {}

void Writer::step(client::Client& client, bool draining) {
  if (draining && state_ == State::kWriting) state_ = State::kResting;
  if (state_ == State::kWriting) return append(client);
  if (state_ == State::kTold) {
    state_ = State::kBeginning;
    client.begin_epoch(kTagBit | id_.value(), {.group = group_,
                                               .producer = id_,
                                               .epoch = epoch_,
                                               .first = next_,
                                               .fence = true,
                                               .timeout_ms = 2000});
    return;
  }
  if (draining || state_ != State::kResting || !in_flight_.empty()) return;
  if (random_.below(8) != 0) return;
  state_ = State::kAsking;
  acknowledged_before_ = shadow_.acknowledged_to(group_);
  client.log_end(kTagBit | id_.value(),
                 {.group = group_, .producer = id_, .with_epochs = true, .timeout_ms = 2000});
}

void Writer::on_log_end(const client::LogEndOutcome& outcome) {
  state_ = State::kResting;
  if (outcome.code != Errc::kOk) return;
  if (outcome.commit_index < acknowledged_before_) {
    world_.report(name_ + ": was told that the log ends at " +
                  std::to_string(outcome.commit_index.value()) + ", but " +
                  std::to_string(acknowledged_before_.value()) +
                  " was acknowledged before it asked");
  }
  end_ = outcome;
  const std::uint16_t newest = outcome.producer ? outcome.producer->epoch.value() : 0;
  epoch_ = ProducerEpoch(static_cast<std::uint16_t>(newest + 1));
  next_ = Sequence(random_.below(3));
  state_ = State::kTold;
}

void Writer::append(client::Client& client) {
  for (std::uint64_t left = random_.below(4); left > 0; --left) {
    const Uid uid = number_ << 48 | std::uint64_t{1} << 47 | id_.value() << 40 | next_uid_++;
    const std::uint64_t tag = kTagBit | uid;
    client::AppendOptions options{
        .group = group_, .producer = id_, .sequence = next_, .timeout_ms = 2000, .epoch = epoch_};
    if (conditional_) {
      options.condition = std::exchange(first_, false)
                              ? Condition{Condition::Kind::kLastIs, end_.data_index, end_.data_term}
                              : Condition{.kind = Condition::Kind::kLastIsMine};
      shadow_.expect_behind(uid, options.condition);
    }
    in_flight_[tag] = uid;
    if (random_.below(4) == 0) {
      const auto records = static_cast<std::uint32_t>(random_.between(1, 20));
      client.append_atomic(tag, options, payload(uid), records);
      next_ = next_ + records;
    } else {
      client.append(tag, options, payload(uid));
      next_ = next_.next();
    }
  }
  if (random_.below(40) == 0) state_ = State::kResting;  // it goes, and comes back
}

void Writer::on_append(std::uint64_t tag, const client::AppendOutcome& outcome) {
  world_.mix(tag ^ static_cast<std::uint64_t>(outcome.status) << 60);
  const auto found = in_flight_.find(tag);
  if (found == in_flight_.end()) {  // of its epoch
    state_ = outcome.status == Status::kOk ? State::kWriting : State::kResting;
    conditional_ = random_.coin();
    first_ = true;
    return;
  }
  const Uid uid = found->second;
  in_flight_.erase(found);
  if (outcome.status == Status::kOk) {
    shadow_.acknowledged({group_, outcome.index, outcome.term}, uid, name_);
    return;
  }
  if (outcome.status == Status::kRefused) shadow_.refused(uid, name_);
  // Whatever it was, the next owner of this id, perhaps itself, begins anew.
  state_ = State::kResting;
}

std::span<const std::byte> Writer::payload(Uid uid) {
  buffer_.resize(random_.between(8, 100));
  fill_payload(uid, buffer_);
  return buffer_;
}

}  // namespace sluice::sim
