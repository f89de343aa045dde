// The conditions of listeners, from the host to the client and the metrics.
#include <gtest/gtest.h>

#include <string>

#include "engine/metrics.h"
#include "engine/shard/common/listener_reports.h"
#include "tests/listener/watcher.h"
#include "wire/frame.h"
#include "wire/listener_status.h"

namespace sluice {
namespace {

using Severity = ListenerCondition::Severity;
using Names = std::vector<std::string>;
constexpr std::uint64_t kReportMs = 1'000'000;

Names shown_at(const shard::ListenerReports& reports, std::uint64_t ms) {
  Names names;
  for (const ListenerReport& report : reports.read(ms * kReportMs)) {
    for (const ListenerCondition& condition : report.conditions) names.push_back(condition.name);
  }
  return names;
}

TEST(ListenerReports, AConditionShowsWhenReportsHaveHadItForItsPatience) {
  shard::ListenerReports reports;
  const ListenerReport well{.listener = "queue"};
  ListenerReport lags = well;
  lags.add_if(true, "lags", Severity::kDegraded, "it lags", /*patience_ms=*/2000);
  reports.set(&reports, lags, 1000 * kReportMs);
  EXPECT_EQ(shown_at(reports, 5000), Names()) << "one report proves no duration";
  reports.set(&reports, lags, 3000 * kReportMs);
  ASSERT_EQ(shown_at(reports, 3500), Names{"lags"});
  EXPECT_EQ(reports.read(3500 * kReportMs)[0].conditions[0].age_ms, 2500u);
  reports.set(&reports, well, 4000 * kReportMs);
  reports.set(&reports, lags, 4100 * kReportMs);
  EXPECT_EQ(shown_at(reports, 4100), Names());
}

TEST(ListenerReports, AnExpiredReportIsAHangAndThatOfAPrimaryIsAnOutage) {
  using enum ListenerReport::Role;
  for (const ListenerReport::Role role : {kServer, kStandby, kPrimary}) {
    shard::ListenerReports reports;
    reports.set(&reports, {.listener = "queue", .role = role}, 1000 * kReportMs);
    EXPECT_EQ(shown_at(reports, 999), Names());
    EXPECT_EQ(shown_at(reports, 11'000), Names());
    ASSERT_EQ(shown_at(reports, 11'001), Names{"hangs"});
    EXPECT_EQ(reports.read(11'001 * kReportMs)[0].conditions[0].severity,
              role == kPrimary ? Severity::kOutage : Severity::kNotServing);
  }
}

TEST(ListenerReports, AClientBoundsWhatANodeSends) {
  ListenerReport wild{.listener = "A \"b\"\n", .role = ListenerReport::Role{9}};
  wild.add_if(true, "same", Severity{77}, "of a later version");
  wild.add_if(true, "same", Severity::kOutage, "\x1b[2J\xff\n" + std::string(5000, 'x'));
  for (int i = 0; i < 100; ++i) wild.add_if(true, std::to_string(i), Severity{77}, "");
  flatbuffers::FlatBufferBuilder out;
  out.Finish(encode_listeners(out, std::vector(20, wild)));

  const auto got =
      decode_listeners(*flatbuffers::GetRoot<ListenerStatuses>(out.GetBufferPointer()));
  ASSERT_EQ(got.size(), 1u);
  EXPECT_EQ(got[0].listener, "___b__");
  EXPECT_EQ(got[0].role, ListenerReport::Role::kServer);
  ASSERT_EQ(got[0].conditions.size(), ListenerReport::kConditionsMax - 1);
  EXPECT_EQ(got[0].conditions[0].text.size(), ListenerReport::kTextBytesMax);
  EXPECT_TRUE(got[0].conditions[0].text.starts_with("\\x1b[2J\\xff\\x0axxx"));
  EXPECT_EQ(got[0].conditions[1].severity, Severity::kDegraded);
}

TEST(ListenerReports, AReplyWithAnyByteChangedIsRefusedOrBounded) {
  ListenerReport report{.listener = "queue", .role = ListenerReport::Role::kStandby};
  report.conditions.push_back({"full", Severity::kOutage, "it is full", 0, 1234});
  flatbuffers::FlatBufferBuilder out;
  const auto listeners = encode_listeners(out, {report});
  wire::ClientStatusReplyBuilder builder(out);
  builder.add_listeners(listeners);
  out.Finish(builder.Finish());
  const auto decode = [](const std::vector<std::uint8_t>& bytes) -> std::vector<ListenerReport> {
    flatbuffers::Verifier verifier(bytes.data(), bytes.size());
    if (!verifier.VerifyBuffer<wire::ClientStatusReply>(nullptr)) return {};
    const auto* statuses = flatbuffers::GetRoot<wire::ClientStatusReply>(bytes.data())->listeners();
    if (statuses == nullptr) return {};
    return decode_listeners(*statuses);
  };
  const std::vector<std::uint8_t> whole(out.GetBufferPointer(),
                                        out.GetBufferPointer() + out.GetSize());
  ASSERT_EQ(decode(whole), std::vector{report});
  for (std::size_t at = 0; at < whole.size(); ++at) {
    std::vector<std::uint8_t> changed = whole;
    changed[at] ^= 0xFF;
    const std::vector<ListenerReport> got = decode(changed);
    EXPECT_EQ(got, bounded(got)) << at;
  }
}

TEST(ListenerReports, TheLimitsOfANodeKeepTheWorst) {
  std::vector<ListenerReport> reports;
  for (int i = 0; i < 20; ++i) reports.push_back({.listener = "l" + std::to_string(i)});
  for (int i = 0; i < 20; ++i)
    reports.back().add_if(true, std::to_string(i), Severity::kDegraded, "");
  reports.back().add_if(true, "last", Severity::kOutage, "");
  reports = bounded(std::move(reports));
  ASSERT_EQ(reports.size(), ListenerReport::kListenersMax);
  ASSERT_EQ(reports[0].conditions.size(), ListenerReport::kConditionsMax);
  EXPECT_EQ(reports[0].conditions[0].name, "last");
}

TEST(ListenerReports, AClientTakesTheLargestReplyAndItHasTheWorstOfEachListener) {
  std::vector<ListenerReport> reports;
  while (reports.size() < ListenerReport::kListenersMax) {
    ListenerReport report{.listener = std::to_string(reports.size())};
    for (std::size_t i = 0; i < ListenerReport::kConditionsMax; ++i)
      report.add_if(true, std::to_string(i), i == 0 ? Severity::kOutage : Severity::kDegraded, "");
    reports.push_back(std::move(report));
  }
  flatbuffers::FlatBufferBuilder out;
  const auto listeners = encode_listeners(out, reports);
  wire::ClientStatusReplyBuilder builder(out);
  builder.add_listeners(listeners);
  out.Finish(builder.Finish());
  FrameView frame;
  frame.envelope = std::as_bytes(std::span(out.GetBufferPointer(), out.GetSize()));
  const auto reply = envelope_as<wire::ClientStatusReply>(frame);
  ASSERT_TRUE(reply.has_value());
  const std::vector<ListenerReport> got = decode_listeners(*(*reply)->listeners());
  ASSERT_EQ(got.size(), reports.size());
  EXPECT_EQ(got.front(), reports.front());
  for (const ListenerReport& report : got) EXPECT_FALSE(report.serves());
}

TEST(ListenerReports, TheFiguresOfANodeHaveAReportWhileItsHostLives) {
  Nodes nodes({.nodes = 1, .groups = 2, .shards = 2});
  Engine& engine = *nodes.node(0);
  auto host = engine.listener_host();
  ListenerReport report{.listener = "queue", .valid_ms = 3'600'000};
  report.add_if(true, "full", Severity::kOutage, "it is full");
  host->report_conditions(report);
  EXPECT_EQ(host->voting_nodes(), std::vector{NodeId(1)});
  const std::string text = prometheus_text(engine.figures(60'000).value());
  EXPECT_TRUE(text.contains("\nsluice_listener_serves{listener=\"queue\"} 0\n")) << text;
  EXPECT_TRUE(text.contains(
      "\nsluice_listener_condition{listener=\"queue\",condition=\"full\",effect=\"outage\"} 1\n"));
  host.reset();
  const Figures after = engine.figures(60'000).value();
  EXPECT_TRUE(after.listeners().empty());
  EXPECT_EQ(after.values(Figure::kListeners), (Figures::Values{{0, 0}}));
}

}  // namespace
}  // namespace sluice
