#include "tools/consumers/retention_waits.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>

#include "tools/cli/sizes.h"
#include "tools/client/group_lookup.h"
#include "tools/consumers/consumers.h"
#include "tools/consumers/report.h"
#include "wire/shell_word.h"

namespace sluice::tools {
namespace {

struct Slowest {
  std::string name;
  Index next;
};

/// Only the default offsets group counts, as for the nodes (engine/floor_reader.h).
std::map<GroupId, Slowest> slowest_consumers(const ClusterOptions& cluster) {
  Link link(cluster, &session::data_path());
  Consumers consumers(link, {});
  std::map<GroupId, Slowest> slowest;
  for (const ConsumerInfo& consumer : consumers.stores().front()->list()) {
    for (const LogPosition& log : consumer.logs) {
      if (log.next == Index(0) && log.owner.empty()) continue;
      const Slowest own{consumer.name, log.next};
      Slowest& known = slowest.try_emplace(log.group, own).first->second;
      if (own.next < known.next) known = own;
    }
  }
  return slowest;
}

}  // namespace

std::vector<std::string> retention_waits(const ClusterOptions& cluster, const AllNodes& all) {
  std::vector<client::GroupState> waiting = client::merge_groups(all.nodes);
  std::erase_if(waiting, [](const auto& group) { return !group.waits_for_consumer; });
  if (waiting.empty()) return {};
  std::map<GroupId, Slowest> slowest;
  std::string problem;
  try {
    slowest = slowest_consumers(cluster);
  } catch (const Failure& why) {
    problem = why.what();
  }
  std::vector<std::string> lines;
  for (const client::GroupState& group : waiting) {
    const std::string subject = "the retention of " + group_text(group.group, all.names);
    if (!problem.empty())
      lines.push_back(fmt::format("{} waits for a consumer, but the offsets cannot be read: {}",
                                  subject, problem));
    const auto found = slowest.find(group.group);
    if (found == slowest.end()) continue;  // the leader learns that in a moment
    lines.push_back(fmt::format(
        "{0} waits for the consumer {1}, whose next index is {2}; the log has {3}. Let the "
        "consumer catch up, or run: sluice consumer forget {4}{5}",
        subject, shown_name(found->second.name),
        std::max(found->second.next, group.first_index).value(), rounded_size(group.size_bytes),
        found->second.name.starts_with('-') ? "-- " : "",
        shell_word(shown_name(found->second.name))));
  }
  return lines;
}

}  // namespace sluice::tools
