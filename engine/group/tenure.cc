#include "engine/group/tenure.h"

#include <ranges>

#include "engine/group/groups.h"

namespace sluice::group {
namespace {

const TenureRecord* tenure_in_force(const Group& group, Index last) {
  const TenureRecord& record = tenure_record(group, last);
  return record.token != 0 && record.names(opening_of(group, last)) ? &record : nullptr;
}

}  // namespace

Sequence opening_of(const Group& group, Index last) {
  const auto writer = group.producers.standing(kWriterProducer, /*with_epochs=*/true, last);
  return writer ? writer->start : kNoWriter;
}

const TenureRecord& tenure_record(const Group& group, Index last) {
  for (const PendingTrim& pending : std::views::reverse(group.pending_trims)) {
    if (pending.index <= last && pending.config && pending.config->tenure)
      return *pending.config->tenure;
  }
  return group.config.tenure;
}

const TenureRecord* newest_tenure(const Group& group) { return tenure_in_force(group, kWholeLog); }

const TenureRecord* committed_tenure(const Group& group) {
  return tenure_in_force(group, group.raft.commit_index());
}

bool is_fenced_out(const Group& group, Sequence writer, bool insists) {
  if (writer != kNoWriter) return writer != opening_of(group);
  return !insists && newest_tenure(group) != nullptr;
}

/// The record comes first, so a writer that has its epoch also has its lease.
Proposed Groups::propose_opening(Group& group, std::span<std::byte> epoch,
                                 const TenureRecord& tenure) {
  const ConfigRecord record{.tenure = tenure};
  Errc problem = config_problem(group, record);
  // Only an owner can trim the log, and so make room.
  if (problem == Errc::kNoSpace && reserve_.admits(group, BatchView::trusted(epoch)))
    problem = Errc::kOk;
  if (problem != Errc::kOk) return {.answer = Proposed::Answer::kRefused, .refusal = problem};
  const Proposed announced = propose_control(group, record);
  return announced.answer == Proposed::Answer::kPlaced ? propose(group, epoch) : announced;
}

Proposed Groups::propose_tenure_after_loss(Group& group) {
  const TenureRecord tenure = tenure_after_loss(tenure_record(group).last_token);
  return propose_control(group, ConfigRecord{.tenure = tenure});
}

}  // namespace sluice::group
