#include "tools/listeners/kafka/control/torn_transactions.h"

#include <algorithm>
#include <optional>
#include <set>

#include "tools/listeners/kafka/control/report.h"
#include "tools/listeners/kafka/control/revived_records.h"
#include "tools/listeners/kafka/state/offset_numbers.h"

namespace sluice::kafka {
namespace {

using FoundLogs = std::map<GroupId, FoundLog>;

client::Counts counts_at(Cluster& cluster, const client::LogEndOutcome& outcome) {
  cluster.check("asking for the offsets of a partition", outcome.code);
  return outcome.counts.value();
}

/// The newest marker has kept its index. So its offset shows how far the offsets have risen.
void find_shifts(const Transactions& state, Cluster& cluster, FoundLogs& logs) {
  std::vector<client::LogEndOptions> questions;
  for (const auto& [log, found] : logs) {
    const LogPoint marked = state.partition(log).marked;
    if (marked.last_index > 0 && marked.offset < found.end.offset)
      questions.push_back(
          {.group = log,
           .find_index = Index(static_cast<std::uint64_t>(marked.last_index)).next()});
  }
  const std::vector<client::LogEndOutcome> answers = cluster.log_ends(questions);
  for (std::size_t i = 0; i < answers.size(); ++i) {
    const client::Counts counts = counts_at(cluster, answers[i]);
    const GroupId log = questions[i].group;
    const std::int64_t shift =
        static_cast<std::int64_t>(counts.found_count) - state.partition(log).marked.offset;
    if (shift > 0 && counts.found_count > counts.trimmed) logs.at(log).shift = shift;
  }
}

/// Returns the partitions that can have transactions. It leaves out those whose group is deleted.
FoundLogs find_logs(const State& state, Cluster& cluster, const std::set<GroupId>& unchecked = {}) {
  const std::uint32_t numbers = cluster.members().groups;
  FoundLogs logs;
  std::set<GroupId> groups;
  for (const auto& [name, topic] : state.view().topics) {
    if (topic->format != TopicFormat::kNew) continue;
    for (const Partition& partition : topic->partitions) {
      if (unchecked.contains(partition.group)) continue;
      if (partition.group.value() < numbers) {
        groups.insert(partition.group);
      } else {
        logs[partition.group] = {partition.group};  // it is newer than the backup
      }
    }
  }
  for (const auto& [log, end] : cluster.ends(groups))
    logs[log] = {
        log,
        {end_offset(TopicFormat::kNew, end), static_cast<std::int64_t>(end.data_index.value())}};
  find_shifts(state.transactions(), cluster, logs);
  return logs;
}

std::string partition_name(const State& state, GroupId log) {
  const auto [topic, partition] = state.place_of(log);
  return "partition " + std::to_string(partition) + " of topic " + topic->name;
}

std::string casualty_text(const Casualty& commit, const State& state, bool is_restored) {
  const std::string subject = "a transaction of " + printable(commit.id);
  if (commit.cause == Casualty::Cause::kIncomplete)
    return subject + " is aborted: its commit was not complete";
  if (commit.cause == Casualty::Cause::kDependent)
    return subject + " is undone: it builds on one that is absent";
  const auto [from, marker] = commit.transaction->parts.at(commit.log);
  return subject + (is_restored ? " is undone: " : " may be torn: ") +
         partition_name(state, commit.log) + " lacks records between the offsets " +
         std::to_string(from) + " and " + std::to_string(marker);
}

std::vector<std::string> tell_of_casualties(const State& state, const FoundLogs& logs,
                                            bool is_restored) {
  if (state.transactions().ids().empty() && state.transactions().logs().empty()) return {};
  std::vector<std::string> lines{
      "transactions that the state did not know as complete are aborted. Start all transactional "
      "producers again"};
  for (const auto& [log, found] : logs) {
    const std::int64_t whole_end =
        found.lost_from < found.lost_end ? found.lost_from : found.end.offset;
    if (state.transactions().partition(log).settled_marker > whole_end)
      lines.push_back(
          "transactions that are too old to be named may be torn: " + partition_name(state, log) +
          " lacks records from offset " + std::to_string(whole_end) + " on");
  }
  for (const Casualty& commit : state.transactions().casualties(logs)) {
    if (is_restored || commit.cause != Casualty::Cause::kDependent)
      lines.push_back(casualty_text(commit, state, is_restored));
  }
  return lines;
}

/// A base may have the values of an undone commit as plain records, and lack those before them.
std::vector<std::string> tell_of_bases(const State& state, const FoundLogs& logs,
                                       Cluster& cluster) {
  std::map<GroupId, std::int64_t> undone_from;
  std::set<GroupId> groups;
  for (const Casualty& commit : state.transactions().casualties(logs)) {
    if (commit.cause == Casualty::Cause::kIncomplete) continue;
    for (const auto& [log, part] : commit.transaction->parts) {
      if (!logs.contains(log) || part.from >= logs.at(log).end.offset) continue;
      if (state.place_of(log).topic->may_compact) groups.insert(log);
      std::int64_t& from = undone_from.try_emplace(log, part.from).first->second;
      from = std::min(from, part.from);
    }
  }
  std::vector<std::string> lines;
  for (const auto& [log, end] : cluster.ends(groups)) {
    if (static_cast<std::int64_t>(counts_at(cluster, end).trimmed) > undone_from.at(log))
      lines.push_back("undone transactions may be torn: " + partition_name(state, log) +
                      " is compacted, and may keep their values from offset " +
                      std::to_string(undone_from.at(log)) + " on");
  }
  return lines;
}

std::vector<std::string> repair_transactions(Store& store, const State& state,
                                             const FoundLogs& logs,
                                             const std::string& restored_cluster) {
  constexpr std::size_t kLogsMax = 64;  // so many fit into the smallest batch
  if (logs.empty() && state.transactions().ids().empty()) return {};
  command::RepairTransactions repair{restored_cluster};
  for (const auto& [log, found] : logs) {
    repair.logs.push_back(found);
    if (repair.logs.size() < kLogsMax) continue;
    (void)store.submit(command::Transact{repair});
    repair.logs.clear();
  }
  repair.is_last = true;
  (void)store.submit(command::Transact{repair});
  return tell_of_casualties(state, logs, !restored_cluster.empty());
}

}  // namespace

std::vector<std::string> adopt_transactions(Store& store, Cluster& cluster, bool after_loss,
                                            const std::set<GroupId>& unchecked) {
  const std::string name = cluster.name();
  std::optional<State> state;
  store.read([&](const State& now) {
    if (now.cluster() != name || (after_loss && !now.transactions().logs().empty())) state = now;
  });
  if (!state) return {};
  FoundLogs logs =
      find_logs(*state, cluster, state->cluster() == name ? unchecked : std::set<GroupId>());
  if (state->cluster() != name) {
    std::vector<std::string> lines = tell_of_bases(*state, logs, cluster);
    for (std::string& line : revive_records(store, cluster, *state, logs))
      lines.push_back(std::move(line));
    for (std::string& line : repair_transactions(store, *state, logs, name))
      lines.push_back(std::move(line));
    return lines;
  }

  std::erase_if(logs, [&](const auto& of) {
    const Transactions::Log& known = state->transactions().partition(of.first);
    std::int64_t end = known.marked.offset;
    for (const auto& [producer, open] : known.open) end = std::max(end, open.from);
    return end <= of.second.end.offset;
  });
  return logs.empty() ? std::vector<std::string>{} : repair_transactions(store, *state, logs, "");
}

std::vector<std::string> recover_transactions(Store& store, Cluster& cluster,
                                              const std::map<GroupId, LostEntries>& lost) {
  std::optional<State> state;
  store.read([&](const State& now) { state = now; });
  if (state->cluster() != cluster.name()) return {};  // it is restored, and waits for a listener
  FoundLogs logs = find_logs(*state, cluster);
  for (auto& [log, found] : logs) {
    if (!lost.contains(log)) continue;
    const auto answers = cluster.log_ends({{.group = log, .find_index = lost.at(log).first},
                                           {.group = log, .find_index = lost.at(log).last.next()}});
    found.lost_from = static_cast<std::int64_t>(counts_at(cluster, answers.at(0)).found_count);
    found.lost_end = static_cast<std::int64_t>(counts_at(cluster, answers.at(1)).found_count);
  }
  std::vector<std::string> lines = repair_transactions(store, *state, logs, "");
  if (state->transactions().ids().empty()) return lines;
  if (lost.contains(state->view().state_group))
    lines.emplace_back(
        "the state group has lost entries: transactions of that time may be torn, "
        "and their aborted records may be readable");
  return lines;
}

}  // namespace sluice::kafka
