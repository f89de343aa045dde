#include "tools/bench/load.h"

#include <cmath>

namespace sluice::tools {

BenchLoad::BenchLoad(const Options& options, BenchPayload& payload)
    : options_(options),
      payload_(payload),
      slots_(options.outstanding),
      producers_(options.producers ? std::size_t{options.groups} * options.clients : 0),
      acked_(options.groups) {
  free_.reserve(slots_.size());
  for (std::size_t tag = slots_.size(); tag > 0; --tag)
    free_.push_back(static_cast<std::uint32_t>(tag - 1));
  for (Producer& producer : producers_) renew(producer);
  if (options.skew == 0) return;
  std::vector<double> sums{1};
  while (sums.size() < options.groups)
    sums.push_back(sums.back() + std::pow(static_cast<double>(sums.size() + 1), -options.skew));
  for (std::size_t group = 0; group + 1 < sums.size(); ++group)
    shares_.push_back(static_cast<std::uint64_t>(sums[group] / sums.back() * 0x1.fffffp63));
}

void BenchLoad::renew(Producer& producer) {
  producer.id = ProducerId((options_.run_id + producers_made_++) | 1ull << 63);
  producer.next = Sequence(1);
}

void BenchLoad::start(std::uint64_t now_ns) {
  running_ = true;
  start_ns_ = now_ns;
  for (Slot& slot : slots_) slot.from_ns = now_ns;
}

void BenchLoad::finish(std::uint64_t end_ns) {
  if (options_.rate <= 0) return stop();
  end_ns_ = end_ns;
}

void BenchLoad::stop() {
  unsent_ = unsent_now();
  running_ = false;
}

std::uint64_t BenchLoad::remembered() const {
  std::uint64_t sum = 0;
  for (const AckedIndex& group : acked_) sum += group.count();
  return sum;
}

std::uint64_t BenchLoad::due_ns(std::uint64_t number) const {
  return start_ns_ + static_cast<std::uint64_t>(static_cast<double>(number) * 1e9 / options_.rate);
}

std::uint64_t BenchLoad::next_due_ns() const {
  if (!running_ || options_.rate <= 0 || free_.empty()) return 0;
  const std::uint64_t due = due_ns(next_number_);
  return due < end_ns_ ? due : 0;
}

std::uint64_t BenchLoad::release_ns() const {
  if (!running_ || free_.empty()) return 0;
  if (options_.rate > 0) {
    const std::uint64_t oldest_ns = due_ns(next_number_);
    const double fill_ns = static_cast<double>(full_batches_entries() - 1) * 1e9 / options_.rate;
    if (fill_ns >= static_cast<double>(options_.linger_ns)) return oldest_ns + options_.linger_ns;
    return due_ns(next_number_ + full_batches_entries() - 1);
  }
  const bool is_full = free_.size() >= full_batches_entries();
  return slots_[free_.front()].from_ns + (is_full ? 0 : options_.linger_ns);
}

std::uint64_t BenchLoad::next_turn_ns() const {
  if (lingers()) return release_ns();
  const std::uint64_t due = next_due_ns();
  const bool several = options_.rate * static_cast<double>(kSliceNs) > 1e9;
  return due != 0 && several ? due + kSliceNs : due;
}

std::uint64_t BenchLoad::unsent_now() const {
  if (!running_ || end_ns_ == kNever || due_ns(next_number_) >= end_ns_) return 0;
  const std::uint64_t late_ns = end_ns_ - due_ns(next_number_);
  return static_cast<std::uint64_t>(std::ceil(static_cast<double>(late_ns) / 1e9 * options_.rate));
}

void BenchLoad::on_append(std::uint64_t tag, const client::AppendOutcome& outcome,
                          std::uint64_t now_ns) {
  const Slot slot = slots_[tag];
  slots_[tag].from_ns = now_ns;
  free_.push_back(static_cast<std::uint32_t>(tag));
  const std::uint64_t waited_ns = now_ns > slot.from_ns ? now_ns - slot.from_ns : 0;
  if (outcome.status == client::Status::kOk) {
    ++acknowledged_;
    acknowledged_bytes_ += payload_.size_of(slot.number);
    timeline_.record(now_ns, waited_ns, /*is_acknowledged=*/true);
    recent_.record(waited_ns);
    if (outcome.index == Index{}) return;  // a retry, whose index is forgotten
    if (!acked_[slot.group].record(outcome.index, slot.number)) contradicted_ = true;
    return;
  }
  if (outcome.status == client::Status::kUnknown) {
    ++unknown_;
    timeline_.record(now_ns, waited_ns, /*is_acknowledged=*/false);
    recent_.record(waited_ns);
  } else {
    ++refused_;
    // A gap only follows from an earlier failure.
    if (outcome.code != Errc::kSequenceGap || refusal_ == Errc::kOk) refusal_ = outcome.code;
  }
  // Entries behind a gap in a producer's sequences are refused: continue with a new producer.
  if (options_.producers) renew(producers_[lane_of(slot.number)]);
}

}  // namespace sluice::tools
