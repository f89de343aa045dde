// Run: what must hold after each step of a node.
#include "tests/replica/compaction/run.h"
#include "wire/control.h"

namespace sluice::sim::compacted {

void Run::on_step(Node& node, shard::Shard& shard) {
  if (!may_be_full_ && shard.commit().full())
    world_.report(node.name() + " lets a compacted log fill its disk");
  if (Program* const program = members_[node.number()].program;
      program != nullptr && const_cast<group::Groups&>(shard.groups()).is_elsewhere(kLog)) {
    setting_.counts["dropped bases"] += std::exchange(program->view, {}).base.index != Index{};
    program->view.elsewhere = true;
    return;
  }
  for (const auto& group : shard.groups().all()) {
    if (group->id != kLog || group->deleted) continue;
    const segments::GroupIndex& log = group->index;
    std::size_t known = log.batch_count();
    while (known > 0 && history_.find(log.batch(known - 1).header_checksum) == nullptr) --known;
    for (; known < log.batch_count(); ++known) {
      const auto batch = BatchView::trusted(shard.commit().tail().find(log.batch(known).location));
      check_proposal(*group, batch, history_.add(batch));
    }
    const GroupView view = serving::view_of(*group);
    Program* const program = members_[node.number()].program;
    if (program != nullptr && std::exchange(program->view, view) != view)
      check_view(node, *group, view);
    const raft::Configuration& members = group->raft.committed_configuration().configuration;
    if (!members.joint() && members.has_voter(newcomer_)) replaces_ = false;
    if (moves_ && view.leads)
      is_everywhere_ = !members.is_placed() && !members.joint() && members.voters.size() == size_;
  }
}

const History::Batch* Run::batch_at(const group::Group& group, Index index) const {
  const auto* const entry = group.index.find(index);
  const auto* batch =
      history_.find(entry != nullptr ? entry->header_checksum : group.index.start().prev_checksum);
  while (batch->last > index) batch = batch->previous;
  return batch;
}

/// A node that does not say that it lacks its base has everything since the beginning.
void Run::check_view(Node& node, const group::Group& group, const GroupView& view) {
  const auto report = [&](const char* what) { world_.report(node.name() + what); };
  const History::Batch& end = *batch_at(group, view.commit_index);
  if (view.leads) last_data_ = view.data_index;
  if (view.compacted != (end.from != Index{}))
    return report(" does not know if its log is compacted");
  if (!view.compacted) return;
  if (view.data_count != end.count) report(" has a wrong count");
  if (view.base.index == Index{}) {
    if (view.lacks_base != (view.first_index > end.from))
      report(" does not know if it lacks a base");
    return;
  }
  if (view.base.index < end.began) return report(" uses the base of an ended compaction");
  if (view.base.index.next() < view.first_index) return report(" has a gap after its base");
  if (setting_.bases.contains(view.base.checksum)) return;
  const History::Batch& mark = *batch_at(group, view.base.index);
  setting_.counts["shorter passes"] += !mark.lines.empty();
  if (view.base.data_count != mark.count) report(" has a base with a wrong count");
  setting_.bases[view.base.checksum] = History::base_at(mark);
}

/// A leader has just appended the batch.
void Run::check_proposal(const group::Group& group, BatchView view, const History::Batch& batch) {
  if (view.kind() == BatchKind::kData) return;
  if (const auto mark = control_as<CompactionMark>(view)) {
    world_.trace("run", "mark " + std::to_string(batch.last.value()) + " from " +
                            std::to_string(mark->from.value()));
    if (mark->from == Index{} && !may_end_) world_.report("a delayed wish drops the base");
    if (!mark->wants_base && mark->from > Index(1)) ++setting_.counts["beginnings on trimmed logs"];
    if (!mark->wants_base && !setting_.calm)
      world_.after(0, [this] {
        if (!over_) ask_trim();
      });
  }
  const Index first = view.kind() == BatchKind::kTrim ? trim_target(view) : Index{};
  if (batch.from == Index{}) {
    if (!setting_.calm && first != Index{} && !asked_trims_.contains(first))
      world_.report("a trim relies on the bases of an ended compaction");
    return;
  }
  look_at_disks();
  const raft::Configuration& members = group.raft.configuration().configuration;
  for (const NodeId voter : members.voters) {
    const bool is_new = view.kind() == BatchKind::kConfiguration && members.joint() &&
                        std::ranges::count(members.outgoing, voter) == 0;
    if (is_new && std::max(durable_[voter].next(), batch.from) < group.index.first_index())
      world_.report("a node gets a vote without a base");
  }
  if (first <= batch.from || first == group::kWholeLog) return;
  ++setting_.counts["trims"];
  if (first <= batch.began) world_.report("a trim relies on no base of this compaction");
  for (const auto* voters : {&members.voters, &members.outgoing}) {
    const auto holders =
        std::ranges::count_if(*voters, [&](NodeId node) { return durable_[node].next() >= first; });
    if (!voters->empty() && 2 * holders <= std::ssize(*voters))
      world_.report("a trim passes the bases of a majority");
  }
}

void Run::look_at_disks() {
  for (Member& member : members_) {
    for (const std::string& name :
         member.disk().list(kSnapshotFolder).value_or(std::vector<std::string>{})) {
      const auto base = segments::parse_snapshot_name(name);
      const std::string path = kSnapshotFolder + "/" + name;
      Index& newest = durable_[member.node.id()];
      if (base && base->index > newest &&
          member.disk().is_durable(path, 0, *member.disk().size(path)))
        newest = base->index;
    }
  }
}

}  // namespace sluice::sim::compacted
