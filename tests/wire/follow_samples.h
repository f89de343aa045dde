// The envelopes of subscriptions, as in messages_samples.h.
#pragma once

#include <gtest/gtest.h>

#include <string>
#include <string_view>
#include <vector>

#include "tests/wire/messages_samples.h"
#include "wire/follow.h"

namespace sluice::test {

struct ClientFollowSample {
  using Table = wire::ClientFollow;
  static constexpr std::string_view kGolden = R"(
1c 00 00 00 00 00 16 00  30 00 1c 00 24 00 07 00
00 00 08 00 0c 00 10 00  14 00 18 00 16 00 00 00
00 00 00 01 60 00 00 00  54 00 00 00 38 00 00 00
1c 00 00 00 07 00 00 00  01 00 00 00 00 00 00 00
02 00 00 00 00 00 00 00  00 00 00 00 01 00 00 00
05 00 00 00 00 00 00 00  06 00 00 00 00 00 00 00
00 00 00 00 01 00 00 00  03 00 00 00 00 00 00 00
04 00 00 00 00 00 00 00  00 00 00 00 03 00 00 00
6f 6e 65 00 05 00 00 00  61 63 6d 65 2f 00 00 00
)";
  static Bytes build() {
    return envelope_of([](auto& fbb) {
      const std::vector<wire::FollowPosition> awaited{{3, 4, 0}}, confirmed{{5, 6, 0}};
      fbb.Finish(wire::CreateClientFollowDirect(fbb, 1, 2, true, false, "acme/", "one", &awaited,
                                                &confirmed, 7));
    });
  }
  static void expect(const Table& t) {
    EXPECT_EQ(t.request_id(), 1u);
    EXPECT_EQ(t.subscription(), 2u);
    EXPECT_TRUE(t.begins() && !t.ends());
    EXPECT_EQ(flatbuffers::GetStringView(t.prefix()), "acme/");
    EXPECT_EQ(flatbuffers::GetStringView(t.standby()), "one");
    ASSERT_EQ(flatbuffers::VectorLength(t.awaited()), 1u);
    EXPECT_EQ(t.awaited()->Get(0)->next(), 3u);
    EXPECT_EQ(t.awaited()->Get(0)->group(), 4u);
    ASSERT_EQ(flatbuffers::VectorLength(t.confirmed()), 1u);
    EXPECT_EQ(t.confirmed()->Get(0)->next(), 5u);
    EXPECT_EQ(t.wait_ms(), 7u);
  }
  static void touch(const Table& t, Touch& touch) {
    touch(t.request_id() + t.subscription() + t.wait_ms());
    touch(t.prefix());
    touch(t.standby());
    for (const auto* const list : {t.awaited(), t.confirmed()}) {
      if (is_aligned(list)) touch.each(list, [&](const auto& each) { touch(each.next()); });
    }
  }
};

struct ClientFollowReplySample {
  using Table = wire::ClientFollowReply;
  static constexpr std::string_view kGolden = R"(
1c 00 00 00 00 00 00 00  00 00 12 00 28 00 14 00
06 00 08 00 1c 00 05 00  0c 00 10 00 12 00 00 00
00 01 02 00 03 00 00 00  2c 00 00 00 18 00 00 00
01 00 00 00 00 00 00 00  04 00 00 00 00 00 00 00
00 00 00 00 0a 00 00 00  61 63 6d 65 2f 61 64 62
2d 37 00 00 01 00 00 00  08 00 00 00 00 00 00 00
07 00 00 00 00 00 00 00  0a 00 00 00 00 00 00 00
09 00 00 00 00 00 00 00  0b 00 00 00 00 00 00 00
0c 00 00 00 00 00 00 00  0d 00 00 00 00 00 00 00
05 00 00 00 06 04 06 20
)";
  static LogRow row() {
    return {.group = GroupId(5),
            .flags = LogRow::kOwned,
            .voters = 6,
            .commit = {Term(7), Index(8)},
            .data = {Term(9), Index(10)},
            .data_sequence = Sequence(11),
            .token = 12,
            .wanted = Index(13),
            .name = "acme/a",
            .owner = "db-7"};
  }
  static Bytes build() {
    return envelope_of([](auto& fbb) {
      std::string texts;
      const std::vector rows{encode_row(row(), texts)};
      fbb.Finish(wire::CreateClientFollowReplyDirect(fbb, 1, 2, 3, 4, true, &rows, texts.c_str()));
    });
  }
  static void expect(const Table& t) {
    EXPECT_EQ(t.request_id(), 1u);
    EXPECT_EQ(t.code(), 2u);
    EXPECT_EQ(t.shards(), 3u);
    EXPECT_EQ(t.members_revision(), 4u);
    EXPECT_TRUE(t.listed());
    EXPECT_EQ(decode_rows(t), std::vector{row()});
  }
  static void touch(const Table& t, Touch& touch) {
    touch(t.request_id() + t.code() + t.shards() + t.members_revision());
    for (const LogRow& each : decode_rows(t).value_or(std::vector<LogRow>()))
      touch(each.name.size() + each.owner.size());
  }
};

}  // namespace sluice::test
