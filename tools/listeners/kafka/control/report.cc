#include "tools/listeners/kafka/control/report.h"

#include <algorithm>
#include <chrono>
#include <functional>

#include "tools/listeners/common/metrics_text.h"
#include "tools/listeners/kafka/state/answered_offsets.h"
#include "tools/listeners/kafka/state/state.h"
#include "tools/listeners/kafka/transactions/limits.h"

namespace sluice::kafka {
namespace {

template <class Row>
void keep_largest(std::vector<Row>& rows, std::int64_t Row::* size) {
  if (rows.size() <= Report::kRowsMax) return;
  std::ranges::stable_sort(rows, std::greater(), size);
  rows.resize(Report::kRowsMax);
}

std::string in_quotes(std::string_view name) { return '"' + printable(name) + '"'; }

void count_transactions(const Transactions& state, Report& report) {
  const auto now_ms =
      std::chrono::system_clock::now().time_since_epoch() / std::chrono::milliseconds(1);
  report.transactional_ids = state.ids().size();
  report.open_transactions = state.running().size();
  report.aborted_ranges = state.range_count();
  for (const auto& [id, transaction] : state.running()) {
    const double age_s = static_cast<double>(now_ms - transaction.started_ms) / 1000;
    report.oldest_transaction_s = std::max(report.oldest_transaction_s, age_s);
  }
}

void add_transaction_metrics(const Report& report, listeners::MetricsText& out) {
  out.gauge("transactional_ids", report.transactional_ids,
            "Transactional ids that have not expired.");
  out.gauge("transactions_open", report.open_transactions,
            "Transactions that are open, or wait for their markers.");
  out.family("transaction_oldest_seconds", "gauge",
             "The age of the oldest open transaction, or 0.");
  out.sample("", std::to_string(report.oldest_transaction_s));
  out.gauge("aborted_ranges", report.aborted_ranges,
            "Aborted transactions whose records are still stored, once for each partition.");
  out.family("aborted_ranges_fill", "gauge",
             "The share of their limit. At 1, transactions are refused.");
  out.sample("", std::to_string(report.aborted_ranges_fill));
}

void add_compaction(const Report::Compaction& of, listeners::MetricsText& out) {
  out.gauge("compaction_partitions", of.partitions, "Compacted partitions.");
  out.gauge("compaction_partitions_failing", of.failing, "Partitions whose passes fail here.");
  out.gauge("compaction_base_bytes", of.base_bytes, "The size of the partitions' bases.");
  out.gauge("compaction_log_bytes", of.log_bytes, "The size of the logs after these bases.");
  out.counter("compaction_passes_total", of.passes, "Passes over a partition.");
  out.counter("compaction_written_bytes_total", of.written_bytes, "Bytes written to new bases.");
  out.counter("compaction_removed_records_total", of.removed_records,
              "Old values, tombstones, aborted records and markers that passes have removed.");
}

}  // namespace

std::string printable(std::string_view name) {
  std::string text;
  for (const char c : name) {
    const auto byte = static_cast<unsigned char>(c);
    if (byte >= 0x20 && byte < 0x7F && c != '"' && c != '\\' && c != '%') {
      text += c;
    } else {
      text += {'%', "0123456789ABCDEF"[byte >> 4], "0123456789ABCDEF"[byte & 15]};
    }
  }
  return text;
}

Report make_report(const State& state, const std::map<GroupId, Extent>& extents) {
  Report report{.ready = true,
                .topic_count = state.view().topics.size(),
                .group_count = state.groups().size()};
  for (const auto& [name, topic] : state.view().topics) {
    Report::Topic& row = report.topics.emplace_back(Report::Topic{name, topic->partitions.size()});
    for (const auto& [log, start, format] : topic->partitions) {
      const auto found = extents.find(log);
      const Extent extent = found != extents.end() ? found->second : Extent{};
      row.leaderless += extent.has_leader ? 0 : 1;
      row.retained += extent.lag_of(start);
      row.end += extent.end;
    }
  }
  for_each_answered_group(state, [&](const std::string& name, const StoredGroup& group) {
    std::map<std::string_view, std::int64_t> lags;
    for (const auto& [log, committed] : group.offsets) {
      const State::Place place = state.place_of(log);
      if (const auto extent = extents.find(log); extent != extents.end())
        lags[place.topic->name] +=
            extent->second.lag_of(std::max(committed.offset, place.start_offset()));
    }
    for (const auto& [topic, lag] : lags)
      report.lags.push_back({name, std::string(topic), group.member_count(), lag});
  });
  count_transactions(state.transactions(), report);
  report.aborted_ranges_fill = fill_of_ranges(state).fill;
  keep_largest(report.topics, &Report::Topic::retained);
  keep_largest(report.lags, &Report::Lag::lag);
  return report;
}

std::string metrics_text(const Report& report) {
  listeners::MetricsText out("sluice_kafka_");
  out.gauge("ready", report.ready ? 1 : 0,
            "1 if the listener for Kafka's clients knows the topics.");
  if (!report.ready) return out.take();
  out.gauge("coordinator", report.coordinates ? 1 : 0,
            "1 if this node coordinates the consumer groups.");
  out.gauge("topics", report.topic_count, "Topics of the cluster.");
  out.gauge("consumer_groups", report.group_count, "Consumer groups with members or offsets.");
  add_transaction_metrics(report, out);
  add_compaction(report.compaction, out);

  const auto add_topics = [&](std::string_view name, std::string_view help, auto field) {
    out.family(name, "gauge", help);
    for (const Report::Topic& row : report.topics)
      out.sample("{topic=" + in_quotes(row.name) + "}", row.*field);
  };
  add_topics("topic_partitions", "Partitions of a topic.", &Report::Topic::partitions);
  add_topics("topic_partitions_leaderless", "Partitions whose leader this node does not know.",
             &Report::Topic::leaderless);
  add_topics("topic_retained_offsets", "Offsets between the starts and the ends of the partitions.",
             &Report::Topic::retained);
  add_topics("topic_end_offsets", "The sum of the end offsets of the partitions.",
             &Report::Topic::end);

  out.family("consumer_lag", "gauge",
             "Offsets between the commits of a group and the ends of a topic.");
  std::map<std::string_view, std::size_t> members;
  for (const Report::Lag& row : report.lags) {
    out.sample("{group=" + in_quotes(row.group) + ",topic=" + in_quotes(row.topic) + "}", row.lag);
    members[row.group] = row.members;
  }
  out.family("consumer_members", "gauge", "Members of a group after its last rebalance.");
  for (const auto& [group, count] : members) out.sample("{group=" + in_quotes(group) + "}", count);
  return out.take();
}

std::string status_json(const Report& report) {
  const auto number = [](std::string_view key, auto value) {
    return ",\"" + std::string(key) + "\":" + std::to_string(value);
  };
  std::string topics, lags;
  for (const Report::Topic& row : report.topics) {
    topics += (topics.empty() ? "{\"name\":" : ",{\"name\":") + in_quotes(row.name) +
              number("partitions", row.partitions) + number("leaderless", row.leaderless) +
              number("retained", row.retained) + number("end", row.end) + "}";
  }
  for (const Report::Lag& row : report.lags) {
    lags += (lags.empty() ? "{\"group\":" : ",{\"group\":") + in_quotes(row.group) +
            ",\"topic\":" + in_quotes(row.topic) + number("members", row.members) +
            number("lag", row.lag) + "}";
  }
  return std::string("{\"ready\":") + (report.ready ? "true" : "false") + ",\"topics\":[" + topics +
         "],\"lags\":[" + lags + "]}";
}

}  // namespace sluice::kafka
