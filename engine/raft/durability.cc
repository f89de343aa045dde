// Groups that acknowledge only from the disk, whatever the fsync policy of their nodes.
//
// The demand is a part of the configuration. A node that acknowledges an entry has all
// configurations before it, so it knows of the demand, and no message has to carry it.
//
// The end of a demand waits for the disk too, whether a configuration or a truncation ends it. So a
// log that has a demand after a power failure has lost nothing that this node acknowledged. The
// start of a log waits as well: it can skip a demand and its end, and an older leader could send
// that demand to the log that a power failure has brought back.
#include "engine/raft/raft.h"

namespace sluice::raft {

bool Raft::on_written(Index index, Term term) {
  if (durable_index_ < disk_needed_until_) return false;
  on_durable(index, term);
  return true;
}

/// After each change of the configuration in force.
void Raft::follow_demand() {
  if (configurations_.back().configuration.demand.any()) {
    disk_needed_until_ = kForever;
  } else if (disk_needed_until_ == kForever) {
    disk_needed_until_ = log_.last_index();
  }
}

Result<void> Raft::change_demand(Demand demand, std::uint64_t revision) {
  if (role_ != Role::kLeader) return fail(Errc::kNotLeader);
  Configuration next = configurations_.back().configuration;
  if (revision < next.revision) return fail(Errc::kInvalidRequest);
  if (!may_change_configuration()) return fail(Errc::kOverloaded);
  next.demand = demand;
  next.revision = revision;
  end_leaders_rest();
  configuration_due_ = std::move(next);
  return {};
}

}  // namespace sluice::raft
