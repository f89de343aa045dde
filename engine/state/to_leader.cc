#include "engine/state/to_leader.h"

#include "engine/group/owner_rules.h"

namespace sluice::state {
namespace {

using Taken = net::Connection::Taken;
using Answer = group::Proposed::Answer;

/// False for a repetition, and for a batch behind one that got lost. A replica never cuts its
/// batches anew, so none is known in part.
bool is_next(const group::Group& group, BatchView batch) {
  const group::Producer producer{batch.producer(), batch.producer_epoch()};
  const auto check =
      batch.kind() == BatchKind::kEpoch
          ? group.producers.check_epoch(producer, batch.is_fence())
          : group.producers.check(producer, batch.first_sequence(), batch.entry_count());
  return check.answer == group::ProducerTable::Answer::kNew;
}

bool owner_allows(const group::Group& group, GroupId offsets_group, wire::WishKind kind) {
  if (kind == wire::WishKind::Mark || kind == wire::WishKind::Version)
    return group::allows_machine(group, offsets_group);
  return kind == wire::WishKind::EndCompaction || group::allows_compaction(group, offsets_group);
}

}  // namespace

/// A frame must not wait for the end of a hand-over: the messages that end it may be behind it.
group::Group* ToLeader::led(GroupId id) {
  group::Group* const group = context_.groups.find_log(id);
  if (group == nullptr || context_.stopping) return nullptr;
  const bool leads = group->raft.role() == raft::Role::kLeader && !group->raft.between_leaders();
  return leads && !group->is_being_deleted() ? group : nullptr;
}

bool ToLeader::send(group::Group& group, std::span<std::byte> batch) {
  // A leader with a smaller limit would close the link.
  if (batch.size() > context_.groups.batch_limit().bytes()) return false;
  if (group.raft.leader() == context_.self) {
    if (led(group.id) == nullptr || !group::allows_commands(group, context_.offsets_group()))
      return false;
    return !is_next(group, BatchView::trusted(batch)) ||
           context_.groups.propose(group, batch).answer == Answer::kPlaced;
  }
  envelope_.Clear();
  envelope_.Finish(wire::CreatePeerStates(envelope_));
  return context_.send(group.raft.leader(), group.id, kPeerStates, envelope_, batch);
}

void ToLeader::send(group::Group& group, wire::WishKind kind, Index index) {
  const wire::Wish wish(index.value(), group.id.value(), kind, 0, 0);
  if (group.raft.leader() == context_.self) return take(wish);
  envelope_.Clear();
  envelope_.Finish(wire::CreatePeerStates(envelope_, 0, &wish));
  context_.send(group.raft.leader(), group.id, kPeerStates, envelope_);
}

void ToLeader::hear_full(NodeId from, GroupId group) {
  if (context_.groups.find(group) != nullptr) full_[group] = {from, context_.io.now_ns()};
}

bool ToLeader::is_full(const group::Group& group) const {
  const auto found = full_.find(group.id);
  if (found == full_.end()) return false;
  const auto [leader, heard_ns] = found->second;
  return leader == group.raft.leader() && context_.io.now_ns() < heard_ns + context_.election_ns();
}

Taken ToLeader::take(std::span<std::byte> bytes) {
  const auto batch = BatchView::parse(bytes, context_.config.batch_bytes_max);
  const bool valid = batch && batch->size_bytes() == bytes.size() &&
                     batch->cluster() == context_.cluster() &&
                     batch->producer_epoch() != kNoEpoch && !batch->is_compressed() &&
                     (batch->kind() == BatchKind::kData || batch->kind() == BatchKind::kEpoch);
  if (!valid) return Taken::kClose;
  group::Group* const group = led(batch->group());
  if (group == nullptr || !is_next(*group, *batch)) return Taken::kYes;
  if (!group::allows_commands(*group, context_.offsets_group())) return Taken::kYes;
  group->raft.on_own_stream(false);
  const bool waits = context_.groups.propose(*group, bytes).answer == Answer::kLater;
  return waits ? Taken::kLater : Taken::kYes;
}

/// The sender has judged by the log up to `seen`. A later mark, trim or rule may change its mind.
void ToLeader::take_compaction(group::Group& group, wire::WishKind kind, Index seen) {
  if (group::has_machine(group) || !group.pending_trims.empty()) return;
  if (seen < std::max(group::state_of(group).compaction.changed_at, group.first_index().prev()))
    return;
  const Index from = group::compacted_from(group);
  if (kind == wire::WishKind::BeginCompaction && from == Index{}) {
    // Nodes apply trims at different times. All of them have the entries from here on.
    const Index first = std::max(group::first_after_trims(group), group.trim_due);
    (void)context_.groups.propose_compaction(group, {.from = first});
  } else if (kind == wire::WishKind::Compact && from != Index{}) {
    (void)context_.groups.propose_compaction(group, {.from = from, .wants_base = true});
  } else if (kind == wire::WishKind::EndCompaction && from != Index{}) {
    (void)context_.groups.propose_compaction(group, {});
  }
}

void ToLeader::take(const wire::Wish& wish) {
  group::Group* const group = led(GroupId(wish.group()));
  if (group == nullptr || !owner_allows(*group, context_.offsets_group(), wish.kind())) return;
  const Index index(wish.index());
  if (wish.kind() >= wire::WishKind::BeginCompaction)
    return take_compaction(*group, wish.kind(), index);
  if (wish.kind() != wire::WishKind::Trim && group::may_be_compacted(*group)) return;
  if (wish.kind() == wire::WishKind::Mark && group::newest_mark(*group) <= index) {
    (void)context_.groups.propose_mark(*group);
  }
  if (wish.kind() == wire::WishKind::Version) {
    const auto version = static_cast<std::uint32_t>(wish.index());
    if (version > group::version_after(*group, group::kWholeLog)) {
      (void)context_.groups.propose_mark(*group, version);
    }
  }
  if (wish.kind() == wire::WishKind::Trim && group::has_state(*group) &&
      index > group::first_after_trims(*group) && index != group::kWholeLog &&
      context_.groups.trim_problem(*group, index) == Errc::kOk) {
    (void)context_.groups.propose_trim(*group, index);
  }
}

}  // namespace sluice::state
