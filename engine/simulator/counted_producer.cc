#include "engine/simulator/counted_producer.h"

#include <algorithm>
#include <array>

#include "wire/checksum.h"

namespace sluice::sim {
namespace {
constexpr std::size_t kCountedSlots = 4;
/// No other uid or id of a producer has these bits.
constexpr std::uint64_t kCountedUid = 1ull << 60 | 0xFFull << 52, kCountedId = 1ull << 46;
}  // namespace

CountedProducer::CountedProducer(CountedWorkload& workload, const LocalProducer::Place& place,
                                 const group::Groups& groups, io::Io& io)
    : workload_(workload),
      place_(place),
      groups_(groups),
      io_(io),
      random_(workload.shared.world.random_for(
          "counted", place.machine << 32 | place.start << 8 | place.shard.value())),
      slots_(kCountedSlots),
      batches_(kCountedSlots),
      port_(batches_, static_cast<serving::LocalPort::Events&>(*this)) {}

void CountedProducer::on_turn() {
  for (; !port_.answered.empty(); port_.answered.pop()) hear(*port_.answered.front());
  if (port_.closed.load() || workload_.shared.draining) return;
  if (io_.now_ns() >= next_ns_) {
    next_ns_ = io_.now_ns() + random_.between(5 * kMs, 30 * kMs);
    issue();
  }
  port_.turn_at_ns = next_ns_;
}

void CountedProducer::issue() {
  if (std::ranges::count(slots_, Purpose::kFree, &Slot::purpose) < 2) return;
  const std::uint32_t own_groups =
      (workload_.shared.groups + place_.shards - 1 - place_.shard.value()) / place_.shards;
  const auto nth = static_cast<std::uint32_t>(random_.below(own_groups));
  const GroupId group(place_.shard.value() + nth * place_.shards);
  const std::vector<Sent>& earlier = workload_.acknowledged[group];
  if (!earlier.empty() && random_.coin()) {
    const Sent& sent = earlier[random_.below(earlier.size())];
    // The shadow log reports an epoch that begins twice.
    if (workload_.resumes) submit(Purpose::kEpoch, sent, kIdempotentSequence + 1);
    return submit(Purpose::kRetry, sent);
  }
  const std::uint64_t number = workload_.next_id++;
  Sent sent{group, kNoProducer, kCountedUid | number,
            static_cast<std::uint32_t>(random_.between(1, 5))};
  std::uint32_t& producers = workload_.producers[group];
  if (workload_.producers_max == 0 || producers < workload_.producers_max) {
    ++producers;
    sent.producer = ProducerId(kCountedId | number);
    submit(Purpose::kEpoch, sent);
  }
  submit(Purpose::kFirstTry, sent);
}

void CountedProducer::submit(Purpose purpose, const Sent& sent, Sequence first) {
  const auto slot = std::ranges::find(slots_, Purpose::kFree, &Slot::purpose);
  slot->purpose = purpose;
  slot->sent = sent;
  slot->may_be_deposed = std::ranges::none_of(groups_.all(), [&](const auto& group) {
    return group->id == sent.group && group->raft.term() >= sent.term;
  });
  const bool begins = purpose == Purpose::kEpoch, has_producer = sent.producer != kNoProducer;
  const auto memory = std::as_writable_bytes(std::span(slot->memory));
  BatchBuilder builder(memory, {.cluster = cluster_id_of("sim"),
                                .group = sent.group,
                                .kind = begins ? BatchKind::kEpoch : BatchKind::kData,
                                .producer = sent.producer,
                                .first_sequence = has_producer ? first : Sequence{},
                                .epoch = has_producer ? ProducerEpoch(1) : kNoEpoch});
  std::array<std::byte, 40> payload{};
  fill_payload(sent.uid, payload);
  SLUICE_CHECK(begins ? builder.append({}) : builder.set_atomic(payload, sent.records));
  serving::LocalBatch& batch = batches_[static_cast<std::size_t>(slot - slots_.begin())];
  batch.bytes = memory.first(builder.finish().size_bytes());
  batch.counted = !begins;
  port_.submitted.push(&batch);
}

void CountedProducer::hear(const serving::LocalBatch& answered) {
  Slot& slot = slots_[static_cast<std::size_t>(&answered - batches_.data())];
  const Purpose purpose = std::exchange(slot.purpose, Purpose::kFree);
  const Sent& sent = slot.sent;
  const wire::AppendResult& result = answered.results.front();
  const auto code = static_cast<Errc>(result.code());
  World& world = workload_.shared.world;
  world.mix(sent.uid ^ std::uint64_t{result.code()} << 32);
  if (purpose == Purpose::kEpoch) {
    const bool is_in_no_log = is_refused(code) || code == Errc::kNotLeader;
    const bool is_new = BatchView::trusted(answered.bytes).first_sequence() == kIdempotentSequence;
    if (is_new && is_in_no_log) --workload_.producers[sent.group];
  } else if (code == Errc::kOk) {
    acknowledged_.push_back({{sent.group, Index(result.first_index()), Term(result.term())},
                             sent.uid,
                             answered.data_before});
    if (purpose == Purpose::kFirstTry && sent.producer != kNoProducer) {
      workload_.acknowledged[sent.group].emplace_back(sent).term = Term(result.term());
    }
  } else if (purpose == Purpose::kRetry && code == Errc::kUnknownProducer &&
             workload_.producers_max != 0 && !slot.may_be_deposed) {
    world.report(place_.node + " has forgotten an idempotent producer within its limits");
  }
}

void CountedProducer::check_acknowledged() {
  ShadowLog& shadow = workload_.shared.shadow;
  for (const auto& [place, uid, data_before] : acknowledged_) {
    shadow.acknowledged(place, uid, place_.node);
    if (!data_before || data_before == shadow.count_before(place.group, place.index)) continue;
    workload_.shared.world.report(place_.node + " acknowledged index " +
                                  std::to_string(place.index.value()) + " with the wrong count " +
                                  std::to_string(*data_before));
  }
  acknowledged_.clear();
}

}  // namespace sluice::sim
