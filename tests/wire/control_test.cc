// Control records, the GroupConfig record, and the start of a log: their stored bytes never change.
#include "wire/control.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <array>

#include "wire/log_start.h"
#include "wire/owner_rows.h"
#include "wire/placement.h"

namespace sluice::control_test {
namespace {

using Kind = GroupOwner::Kind;
using Words = std::vector<std::uint64_t>;

const GroupOwner kPartition{Kind::kListener, "kafka", "orders", 3};

std::optional<Control> read_back(const ControlEntry& entry) {
  alignas(8) std::array<std::byte, 512> buffer{};
  BatchBuilder builder(buffer, {.kind = entry.kind, .first_sequence = entry.first_sequence});
  EXPECT_TRUE(builder.append(entry.bytes));
  const BatchView batch = builder.finish();
  seal_batch(buffer, {Term(1), Index(100)});
  return control_of(batch);
}

std::string hex_of(std::span<const std::byte> bytes) {
  std::string hex;
  for (const std::byte byte : bytes) {
    for (const int shift : {4, 0})
      hex += "0123456789abcdef"[std::to_integer<int>(byte) >> shift & 15];
  }
  return hex;
}

TEST(Control, TrimBatchesHaveTheseWords) {
  const std::vector<std::pair<Control, Words>> golden{
      {Trim{Index(9)}, {9}},
      {DeleteGroup{}, {~std::uint64_t{0}}},
      {SnapshotMark{3}, {0, 0x3'0000'0001}},
      {SetRetention{{5, 6}}, {0, 5, 6}},
      {CompactionMark{Index(7), true}, {0, 2, 7, 1}}};
  for (const auto& [control, words] : golden) {
    const ControlEntry entry = encode_control(control);
    EXPECT_EQ(hex_of(entry.bytes), hex_of(std::as_bytes(std::span(words))));
    EXPECT_EQ(read_back(entry), control);
  }
  EXPECT_EQ(read_back(encode_control(CompactionMark{Index(101)})), Control(Trim{}));
}

TEST(Control, ARecordIsANoOpWithTheseBytes) {
  const ConfigRecord record{.owner = kPartition, .retention = Retention{5, 6}};
  ControlEntry entry = encode_control(record);
  EXPECT_EQ(entry.kind, BatchKind::kNoop);
  EXPECT_EQ(entry.first_sequence, Sequence(0x4746'4350'554F'5247));
  EXPECT_EQ(hex_of(entry.bytes),
            "10000000534c4743080018000400080008000000200000000500000000000000"
            "06000000000000000c001400070008000c0010000c0000000000000518000000"
            "0800000003000000060000006f72646572730000050000006b61666b61000000");
  EXPECT_EQ(read_back(entry), Control(record));
  entry.first_sequence = {};
  EXPECT_EQ(read_back(entry), std::nullopt);
}

TEST(Control, ATenureKeepsItsFieldsAndHasAPrintableOwner) {
  TenureRecord tenure{9, 8, "db-7", {"anna", 7}, 5000, writer_token(1), writer_token(2)};
  EXPECT_EQ(decode_config(encode_config({.tenure = tenure})).value().tenure, tenure);
  tenure.owner = "two\nlines";
  EXPECT_FALSE(decode_config(encode_config({.tenure = tenure})));
}

TEST(Control, ARecordChangesOnlyItsFieldsAndUnknownOnesStay) {
  StoredConfig config;
  config.apply(decode_config(encode_config({.unknown = {{20, {1, 2}}, {27, {}}}})).value());
  config.apply({.retention = Retention{5, 6}});
  config.apply({.owner = kPartition, .unknown = {{27, {9}}}});
  const StoredConfig all{
      .owner = kPartition, .retention = {5, 6}, .unknown = {{20, {1, 2}}, {27, {9}}}};
  EXPECT_EQ(config, all);
  const auto start = encode_start_fields({.config = config});
  std::span<const std::byte> rest = start;
  EXPECT_EQ(take_start_fields(rest).value().config, all);
}

TEST(Control, ARecordThatIsCutOrHasBadTextsIsRefused) {
  const auto bytes = encode_config({.owner = kPartition});
  for (std::size_t size = 0; size + 4 < bytes.size(); ++size)
    EXPECT_FALSE(decode_config(std::span(bytes).first(size))) << size;
  for (const std::string& topic : {std::string("a\n"), std::string("\xff"), std::string(256, 'a')})
    EXPECT_FALSE(decode_config(encode_config({.owner = GroupOwner{Kind::kListener, "", topic}})));
}

TEST(LogStart, EachVersionIsFoundAndLeadsToTheProducers) {
  const std::vector<std::pair<StartFields, int>> versions{
      {{.config = {.retention = {5, 6}}}, 4},
      {{.has_state = true}, 5},
      {{.has_state = true, .machine_version = 2}, 6},
      {{.without_data = 3}, 7},
      {{.without_data = 3, .compacted_from = Index(7)}, 8},
      {{.config = {.owner = kPartition}}, 9},
      {{.config = {.owner = kPartition}, .has_state = true, .without_data = 0}, 9}};
  for (const auto& [fields, version] : versions) {
    auto start = encode_start_fields(fields);
    EXPECT_EQ(std::to_integer<int>(start[8]), version);
    put_producers_head(start, {Index(4), Term(2)});
    EXPECT_EQ(producers_head_in(start).value().data_index, Index(4)) << version;
    std::span<const std::byte> rest = start;
    const StartFields read = take_start_fields(rest).value();
    EXPECT_EQ(read.config, fields.config);
    EXPECT_EQ(read.has_state, fields.has_state);
    EXPECT_EQ(read.without_data, fields.without_data);
  }
  const Words golden{0, 9, 0, 0, 5, 6, 2, 3, 1, 7, std::uint64_t{1} << 32 | 80};
  const auto start =
      encode_start_fields({{}, {}, {kPartition, {5, 6}}, false, true, 2, 3, Index(7)});
  EXPECT_EQ(hex_of(std::span(start).first(88)), hex_of(std::as_bytes(std::span(golden))));
}

TEST(Control, OnlyAMarkThatHasTakenItsGroupProvesAListener) {
  const auto name = [](std::uint32_t group, std::uint16_t epoch, const AdminMark& mark) {
    return owner_by_fence(GroupId(group), kAdminProducer, ProducerEpoch(epoch), mark.sequence).name;
  };
  EXPECT_EQ(name(1, 2, kEtcdMark), "etcd");
  EXPECT_EQ(name(1, 1, kEtcdMark), "");
  EXPECT_EQ(name(0, 1, kRedisMark), "redis");
  EXPECT_EQ(name(5, 1, kafka_mark(GroupId(5))), "kafka");
  EXPECT_EQ(name(0, 1, kafka_mark(GroupId(5))), "") << "the pointer";
}

TEST(Owners, AReportHasOneOrEndsBeforeIt) {
  const std::vector<GroupReport> reports{
      {.group = GroupId(1), .owner = kPartition},
      {.group = GroupId(3), .owner = {Kind::kListener, "kafka", "orders", 4, /*copies_min=*/3}},
      {.group = GroupId(2)}};
  std::vector<std::uint8_t> list;
  for (const GroupReport& report : reports) append_record(list, report);
  EXPECT_EQ(decode_records<GroupReport>(list).value(), reports);
}

TEST(Owners, RowsShareTextsAndLoseThemFirst) {
  OwnerRows rows(3, 3 * sizeof(wire::OwnerRow) + 36);
  for (const char* const topic : {"orders", "orders", "users"})
    rows.add(rows.rows().size(), {Kind::kListener, "kafka", topic});
  EXPECT_EQ(rows.texts(), (std::vector<std::string>{"kafka", "orders"}));
  ASSERT_EQ(rows.rows().size(), 3u);
  EXPECT_EQ(rows.rows()[1].topic(), 2);
  EXPECT_EQ(rows.rows()[2].topic(), 0);
}

}  // namespace
}  // namespace sluice::control_test
