#include "engine/state/proposer.h"

#include <algorithm>
#include <array>
#include <span>
#include <utility>

#include "engine/group/owner_rules.h"
#include "wire/checksum.h"

namespace sluice::state {
namespace {

constexpr std::size_t kBatchBytes = 256u << 10;  // one command alone can be larger
constexpr std::size_t kLengthBytes = sizeof(std::uint32_t);
constexpr std::uint32_t kDoublingsMax = 3;

group::Producer new_producer(io::Io& io) {
  return {ProducerId(io.random() % kProducerIdMax + 1), ProducerEpoch(1)};
}

/// Makes a batch an unsealed one of this producer. It may have been built in an earlier epoch, or
/// sealed while this node was the leader.
void address(std::span<std::byte> batch, const group::Producer& producer) {
  constexpr std::size_t kChecksumOffset = 8;
  auto& header = *reinterpret_cast<wire::BatchHeader*>(batch.data());
  header.mutate_producer(std::uint64_t{producer.epoch.value()} << 48 | producer.id.value());
  header.mutate_term(0);
  header.mutate_first_index(0);
  header.mutate_previous_checksum(0);
  header.mutate_timestamp_ns(0);
  header.mutate_header_checksum(header_checksum(batch.first(kBatchHeaderBytes), kChecksumOffset));
}

}  // namespace

Proposer::Proposer(Context& context, ToLeader& to_leader, group::Group& group,
                   std::uint64_t timeout_ns)
    : context_(context),
      to_leader_(to_leader),
      group_(group),
      timeout_ns_(timeout_ns),
      producer_(new_producer(context.io)) {}

void Proposer::add(Commands& commands) {
  if (commands.sizes.empty()) return;
  push_batches(commands,
               {.first = next_sequence_, .deadline_ns = context_.io.now_ns() + timeout_ns_});
  next_sequence_ = batches_.back().end;
  commands.bytes.clear();
  commands.sizes.clear();
}

void Proposer::push_batches(const Commands& commands, const Batch& like) {
  std::uint64_t first = like.first;
  const std::size_t bytes_max = std::min<std::size_t>(
      {kBatchBytes, context_.config.batch_bytes_max, context_.groups.batch_limit().bytes()});
  std::span<const std::byte> bytes = commands.bytes;
  for (std::span<const std::uint32_t> sizes = commands.sizes; !sizes.empty();) {
    std::size_t count = 1, payload = sizes[0];
    for (; count < sizes.size(); payload += kLengthBytes + sizes[count++]) {
      if (BatchBuilder::size_for(payload + kLengthBytes + sizes[count]) > bytes_max) break;
    }
    Batch batch{.bytes = std::vector<std::byte>(BatchBuilder::size_for(payload)),
                .first = first,
                .end = first + count,
                .deadline_ns = like.deadline_ns,
                .has_left = like.has_left};
    BatchBuilder builder(batch.bytes, {.cluster = context_.cluster(),
                                       .group = group_.id,
                                       .producer = producer_.id,
                                       .first_sequence = Sequence(batch.first),
                                       .epoch = producer_.epoch});
    for (const std::uint32_t size : sizes.first(count)) {
      SLUICE_CHECK(builder.append(bytes.first(size)));
      bytes = bytes.subspan(size);
    }
    builder.finish();
    first = batch.end;
    sizes = sizes.subspan(count);
    batches_.push_back(std::move(batch));
  }
}

bool Proposer::needs_cut(const Batch& batch) const {
  return batch.bytes.size() > context_.groups.batch_limit().bytes() && batch.end - batch.first > 1;
}

/// The cluster's limit has fallen. A leader takes only the batch that begins with the next
/// sequence, so no command lands twice if the uncut batch is still on its way.
void Proposer::cut_unsent_batches() {
  Ring<Batch> old = std::exchange(batches_, {});
  for (std::size_t i = 0; i < old.size(); ++i) {
    if (i < sent_ || !needs_cut(old[i])) {
      batches_.push_back(std::move(old[i]));
      continue;
    }
    Commands commands;
    for (const auto command : BatchView::trusted(old[i].bytes)) {
      commands.bytes.insert(commands.bytes.end(), command.begin(), command.end());
      commands.sizes.push_back(static_cast<std::uint32_t>(command.size()));
    }
    push_batches(commands, old[i]);
  }
}

void Proposer::pump(bool may_send, std::vector<Verdict>& verdicts) {
  if (batches_.empty()) return;
  note_committed(verdicts);
  give_up_late(verdicts);
  if (batches_.empty() || !may_send || group_.raft.leader() == kNoNode) return;
  const std::uint64_t now_ns = context_.io.now_ns();
  if (std::exchange(term_, group_.raft.term()) != group_.raft.term()) {
    repeats_ = 0;
    rewind();
  }
  if (sent_ == 0 && !epoch_sent_) progress_ns_ = now_ns;
  if (now_ns - progress_ns_ > context_.election_ns() / 4 << repeats_) {
    repeats_ = std::min(repeats_ + 1, kDoublingsMax);
    rewind();
  }
  if (epoch_state_ == EpochState::kCommitted) return send_batches();
  if (!epoch_sent_) send_epoch();
}

void Proposer::tick() {
  group_.raft.on_own_stream(stream_.tick(group_.raft.log().last_index(), context_.io.now_ns()));
}

void Proposer::note_committed(std::vector<Verdict>& verdicts) {
  const Index commit = group_.raft.commit_index();
  const auto standing = group_.producers.standing(producer_.id, /*with_epochs=*/true, commit);
  if (!standing || standing->epoch != producer_.epoch) {
    // Other producers have pushed this one out of the table while it was idle.
    if (epoch_state_ == EpochState::kCommitted && !batches_.front().has_left) next_epoch();
    return;
  }
  if (std::exchange(epoch_state_, EpochState::kCommitted) != EpochState::kCommitted) rewind();
  const std::uint64_t first = batches_.front().first, end = standing->next.value();
  if (end <= first) return;
  while (!batches_.empty() && batches_.front().end <= end) pop();
  verdicts.push_back({.first = first, .end = end, .index = commit});
  progress_ns_ = context_.io.now_ns();
  repeats_ = 0;
}

bool Proposer::lacks_space() const {
  return context_.commit.full() || group_.raft.full_node() != kNoNode ||
         to_leader_.is_full(group_) || group_.state->shortage == group::Shortage::kNoRoom;
}

/// All batches that have left end with the first: in a new epoch they could land twice.
void Proposer::give_up_late(std::vector<Verdict>& verdicts) {
  std::uint64_t late_ns = context_.io.now_ns();
  const auto is_late = [&] { return batches_.front().deadline_ns <= late_ns; };
  if (batches_.empty() || !is_late()) return;
  // The next epoch needs time to commit. Under load, its first batch would be late before that.
  if (epoch_state_ != EpochState::kUnused)
    late_ns += std::min(2 * context_.election_ns(), timeout_ns_ / 2);
  Errc refusal = lacks_space() ? Errc::kNoSpace : Errc::kUnreachable;
  if (!group::allows_commands(group_, context_.offsets_group())) refusal = Errc::kForbidden;
  while (!batches_.empty() && (batches_.front().has_left || is_late())) {
    const Batch& batch = batches_.front();
    verdicts.push_back({batch.first, batch.end, batch.has_left ? Errc::kTimeout : refusal});
    pop();
  }
  if (epoch_state_ != EpochState::kUnused) next_epoch();
}

void Proposer::pop() {
  if (sent_ > 0) {
    --sent_;
    sent_bytes_ -= batches_.front().bytes.size();
  }
  batches_.pop_front();
}

void Proposer::next_epoch() {
  // The last epoch closes the id. Once that is committed, send_batches() takes another id.
  if (producer_.epoch == group::kLastEpoch) return;
  producer_.epoch = ProducerEpoch(static_cast<std::uint16_t>(producer_.epoch.value() + 1));
  epoch_state_ = EpochState::kUnused;
  rewind();
}

void Proposer::rewind() {
  epoch_sent_ = false;
  sent_ = sent_bytes_ = 0;
  progress_ns_ = context_.io.now_ns();
}

void Proposer::send_epoch() {
  alignas(8) std::array<std::byte, kBatchHeaderBytes + 8> bytes{};
  BatchBuilder builder(bytes, {.cluster = context_.cluster(),
                               .group = group_.id,
                               .kind = BatchKind::kEpoch,
                               .producer = producer_.id,
                               .first_sequence = Sequence(batches_.front().first),
                               .epoch = producer_.epoch});
  SLUICE_CHECK(builder.append({}));
  builder.finish();
  epoch_sent_ = to_leader_.send(group_, bytes);
  if (epoch_sent_) epoch_state_ = EpochState::kSent;
}

void Proposer::send_batches() {
  if (producer_.epoch == group::kLastEpoch) {
    producer_ = new_producer(context_.io);
    epoch_state_ = EpochState::kUnused;
    return;
  }
  // The leader drops what exceeds its limit, so each replica keeps to a share of it.
  const std::uint64_t window_bytes = context_.config.uncommitted_bytes_max / 8;
  for (; sent_ < batches_.size() && sent_bytes_ <= window_bytes; ++sent_) {
    if (needs_cut(batches_[sent_])) cut_unsent_batches();
    Batch& batch = batches_[sent_];
    address(batch.bytes, producer_);
    if (!to_leader_.send(group_, batch.bytes)) return;
    batch.has_left = true;
    stream_.on_sent(batch.end - batch.first);
    sent_bytes_ += batch.bytes.size();
  }
}

}  // namespace sluice::state
