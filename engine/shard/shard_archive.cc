// Shard: its part in the archive of the cluster (engine/group/README.md, "The archive").
#include <cstdint>
#include <utility>

#include "engine/shard/shard.h"
#include "wire/listener_report.h"
#include "wire/settings.h"

namespace sluice::shard {

void Shard::tend_archive(std::uint64_t now_ns) {
  evictor_.look_at_those_in_use(now_ns);
  group::Group* const first = groups_.find(GroupId(0));
  if (first == nullptr) return;
  const ClusterSettings& settings = members_.catalogue()->settings;
  const bool has_one = settings.contains(ClusterSetting::kArchive);
  Archive* const archive = groups_.archive().get();
  if (archive == nullptr) return report_missing_archive(has_one, now_ns);

  const bool leads = first->raft.role() == raft::Role::kLeader;
  archive->tell({members_.catalogue(), leads});
  if (!leads || !has_one || now_ns < next_ticket_ns_) return;
  constexpr std::uint64_t kRunsPerTicket = 6;
  next_ticket_ns_ = now_ns + kRunsPerTicket * archive_every_ns(settings);
  groups_.propose_ticket(*first);
}

void Shard::report_missing_archive(bool is_missing, std::uint64_t now_ns) {
  ListenerReports& reports = options_.node->listeners.reports();
  if (!is_missing) return reports.erase(this);
  ListenerReport report{.listener = "archive"};
  report.add_if(true, "no_option", ListenerCondition::Severity::kDegraded,
                "the cluster has an archive, and this node lacks --archive. So it keeps all "
                "trimmed entries, reads no history, and uploads nothing while it leads group 0");
  reports.set(this, std::move(report), now_ns);
}

}  // namespace sluice::shard
