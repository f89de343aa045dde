#include "tools/bench/calls.h"

#include <algorithm>

#include "tools/cli/usage.h"
#include "tools/client/answers.h"
#include "tools/client/log_marks.h"
#include "wire/feature_set.h"

namespace sluice::tools {

ClusterOptions without_load(ClusterOptions cluster) {
  cluster.clients = 1;
  cluster.busy_poll_us = 0;
  cluster.compression = "none";
  return cluster;
}

BenchCalls::BenchCalls(const ClusterOptions& cluster)
    : timeout_ms_(cluster.timeout_ms),
      addresses_(cluster.cluster.size()),
      loop_(without_load(cluster), *this) {}

void BenchCalls::ask_each(std::size_t count, const std::function<void(std::size_t)>& ask) {
  constexpr std::size_t kAwaitedMax = 256;
  codes_.assign(count, Errc::kOk);
  for (std::size_t tag = 0; tag < count; ++tag) {
    while (awaited_ >= kAwaitedMax) loop_.turn();
    ++awaited_;
    ask(tag);
  }
  while (awaited_ > 0) loop_.turn();
}

void BenchCalls::answer(std::uint64_t tag, Errc code) {
  codes_[tag] = code;
  --awaited_;
}

client::MembersOutcome BenchCalls::members(client::MembersOptions options) {
  options.timeout_ms = timeout_ms_;
  ask_each(1, [&](std::size_t tag) { loop_.client().members(tag, options); });
  return members_;
}

void BenchCalls::on_members(std::uint64_t tag, const client::MembersOutcome& outcome) {
  members_ = outcome;
  answer(tag, outcome.code);
}

std::vector<client::NodeStatus> BenchCalls::statuses(std::uint32_t timeout_ms) {
  return board_.collect(loop_, addresses_, timeout_ms);
}

std::vector<client::LogEndOutcome> BenchCalls::ends(Groups groups, ProducerId producer) {
  ends_.assign(groups.size(), {});
  ask_each(groups.size(), [&](std::size_t tag) {
    loop_.client().log_end(tag, {groups[tag], producer, /*with_epochs=*/true, timeout_ms_});
  });
  return ends_;
}

bool BenchCalls::has_claims(const std::vector<client::NodeStatus>& nodes) {
  return std::ranges::any_of(
      nodes, [](const auto& node) { return has_all(node.raised_features, kWriters); });
}

std::vector<BenchCalls::Claim> BenchCalls::claims(Groups groups) {
  if (groups.empty()) return {};
  const client::MembersOutcome cluster = members();
  const auto writers = ends(groups, kWriterProducer);
  const auto options = ends(groups, kOptionsProducer);
  std::vector<Claim> found(groups.size());
  for (std::size_t i = 0; i < groups.size(); ++i) {
    for (const Errc code : {cluster.code, writers[i].code, options[i].code}) {
      if (code != Errc::kOk) found[i].code = code;
    }
    if (options_at(options[i]) != GroupOptions{}) found[i].use = "a log with options";
    if (writers[i].producer) found[i].use = "the log of a writer";
    if (cluster.names.contains(groups[i])) found[i].use = "a log with a name";
  }
  return found;
}

void BenchCalls::on_log_end(std::uint64_t tag, const client::LogEndOutcome& outcome) {
  ends_[tag] = outcome;
  answer(tag, outcome.code);
}

std::vector<Errc> BenchCalls::set_retention(Groups groups, const Retention& retention) {
  ask_each(groups.size(), [&](std::size_t tag) {
    loop_.client().set_retention(tag, {groups[tag], retention, timeout_ms_});
  });
  return codes_;
}

std::vector<Errc> BenchCalls::remove(Groups groups) {
  ask_each(groups.size(),
           [&](std::size_t tag) { loop_.client().delete_group(tag, groups[tag], timeout_ms_); });
  return codes_;
}

std::vector<Errc> BenchCalls::ask_for_snapshots(Groups groups, NodeId node) {
  ask_each(groups.size(), [&](std::size_t tag) {
    loop_.client().read_snapshot(tag,
                                 {.group = groups[tag], .node = node, .timeout_ms = timeout_ms_});
  });
  return codes_;
}

void BenchCalls::read_one(Groups groups, std::span<const Index> indexes, const OnEntry& found) {
  on_entry_ = found;
  ask_each(groups.size(), [&](std::size_t tag) {
    loop_.client().read(tag, {.group = groups[tag],
                              .from = indexes[tag],
                              .count_max = 1,
                              .timeout_ms = timeout_ms_,
                              .level = client::ReadLevel::kLinearizable});
  });
}

void BenchCalls::on_read(std::uint64_t tag, const client::ReadOutcome& outcome) {
  answer(tag, outcome.code);
  if (!outcome.entries.empty()) on_entry_(tag, outcome.entries.front());
}

void BenchCalls::pause(std::uint64_t ns) {
  for (const std::uint64_t until_ns = monotonic_ns() + ns; monotonic_ns() < until_ns; loop_.turn())
    loop_.wake_at(until_ns);
}

std::string BenchCalls::why(Errc code) const { return explain(code) + loop_.refusal(); }

}  // namespace sluice::tools
