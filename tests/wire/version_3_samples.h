// As messages_samples.h, for the frames of version 3.
#pragma once

#include <array>
#include <vector>

#include "tests/wire/messages_samples.h"
#include "wire/access_generated.h"
#include "wire/repair.h"
#include "wire/states.h"
#include "wire/version_3.h"

namespace sluice::test {

inline void touch_blob(const flatbuffers::Vector<std::uint8_t>* blob, Touch& touch) {
  for (flatbuffers::uoffset_t i = 0; blob != nullptr && i < blob->size(); ++i) touch(blob->Get(i));
}

struct ClientAccessSample {
  using Table = wire::ClientAccess;
  static constexpr std::string_view kGolden = R"(
10 00 00 00 00 00 00 00  08 00 10 00 08 00 04 00
08 00 00 00 0c 00 00 00  01 00 00 00 00 00 00 00
03 00 00 00 01 02 03 00
)";
  static Bytes build() {
    return envelope_of([](auto& fbb) {
      const std::vector<std::uint8_t> change{1, 2, 3};
      fbb.Finish(wire::CreateClientAccessDirect(fbb, 1, &change));
    });
  }
  static void expect(const Table& t) {
    EXPECT_EQ(t.request_id(), 1u);
    ASSERT_EQ(t.change()->size(), 3u);
    EXPECT_EQ(t.change()->Get(0), 1u);
  }
  static void touch(const Table& t, Touch& touch) {
    touch(t.request_id());
    touch_blob(t.change(), touch);
  }
};

struct ClientAccessReplySample {
  using Table = wire::ClientAccessReply;
  static constexpr std::string_view kGolden = R"(
14 00 00 00 00 00 0e 00  1c 00 14 00 06 00 08 00
0c 00 10 00 0e 00 00 00  00 00 0e 00 02 00 00 00
18 00 00 00 0c 00 00 00  01 00 00 00 00 00 00 00
02 00 00 00 04 05 00 00  02 00 00 00 6e 6f 00 00
)";
  static Bytes build() {
    return envelope_of([](auto& fbb) {
      const std::vector<std::uint8_t> state{4, 5};
      fbb.Finish(wire::CreateClientAccessReplyDirect(fbb, 1, 14, 2, "no", &state));
    });
  }
  static void expect(const Table& t) {
    EXPECT_EQ(t.request_id(), 1u);
    EXPECT_EQ(t.code(), 14u);
    EXPECT_EQ(t.leader_id(), 2u);
    EXPECT_EQ(t.message()->str(), "no");
    ASSERT_EQ(t.state()->size(), 2u);
  }
  static void touch(const Table& t, Touch& touch) {
    touch(t.request_id() + t.code() + t.leader_id());
    touch(t.message());
    touch_blob(t.state(), touch);
  }
};

struct ClientLoginSample {
  using Table = wire::ClientLogin;
  static constexpr std::string_view kGolden = R"(
10 00 00 00 00 00 00 00  08 00 14 00 08 00 04 00
08 00 00 00 10 00 00 00  01 00 00 00 00 00 00 00
00 00 00 00 0d 00 00 00  6e 2c 2c 6e 3d 61 6e 6e
61 2c 72 3d 31 00 00 00
)";
  static Bytes build() {
    return envelope_of(
        [](auto& fbb) { fbb.Finish(wire::CreateClientLoginDirect(fbb, 1, "n,,n=anna,r=1")); });
  }
  static void expect(const Table& t) {
    EXPECT_EQ(t.request_id(), 1u);
    EXPECT_EQ(t.message()->str(), "n,,n=anna,r=1");
  }
  static void touch(const Table& t, Touch& touch) {
    touch(t.request_id());
    touch(t.message());
  }
};

struct ClientLoginReplySample {
  using Table = wire::ClientLoginReply;
  static constexpr std::string_view kGolden = R"(
14 00 00 00 00 00 00 00  00 00 0a 00 14 00 0c 00
06 00 08 00 0a 00 00 00  00 00 09 00 0c 00 00 00
01 00 00 00 00 00 00 00  03 00 00 00 65 3d 78 00
)";
  static Bytes build() {
    return envelope_of(
        [](auto& fbb) { fbb.Finish(wire::CreateClientLoginReplyDirect(fbb, 1, 9, "e=x")); });
  }
  static void expect(const Table& t) {
    EXPECT_EQ(t.request_id(), 1u);
    EXPECT_EQ(t.code(), 9u);
    EXPECT_EQ(t.message()->str(), "e=x");
  }
  static void touch(const Table& t, Touch& touch) {
    touch(t.request_id() + t.code());
    touch(t.message());
  }
};

struct ClientFetchSample {
  using Table = wire::ClientFetch;
  static constexpr std::string_view kGolden = R"(
14 00 00 00 10 00 2c 00  0c 00 07 00 08 00 14 00
1c 00 24 00 10 00 00 00  00 00 00 03 02 00 00 00
01 00 00 00 00 00 00 00  03 00 00 00 00 00 00 00
04 00 00 00 00 00 00 00  05 00 00 00 00 00 00 00
)";
  static Bytes build() {
    return envelope_of([](auto& fbb) {
      fbb.Finish(wire::CreateClientFetch(fbb, 1, wire::Content::Snapshot, 2, 3, 4, 5));
    });
  }
  static void expect(const Table& t) {
    EXPECT_EQ(t.request_id(), 1u);
    EXPECT_EQ(t.content(), wire::Content::Snapshot);
    EXPECT_EQ(t.group(), 2u);
    EXPECT_EQ(t.index(), 3u);
    EXPECT_EQ(t.checksum(), 4u);
    EXPECT_EQ(t.offset(), 5u);
  }
  static void touch(const Table& t, Touch& touch) {
    touch(t.request_id() + t.group() + t.index() + t.checksum() + t.offset());
    touch(t.content());
  }
};

struct ClientFetchReplySample {
  using Table = wire::ClientFetchReply;
  static constexpr std::string_view kGolden = R"(
1c 00 00 00 00 00 16 00  44 00 0c 00 06 00 14 00
1c 00 24 00 2c 00 34 00  08 00 3c 00 16 00 00 00
00 00 02 00 08 00 00 00  01 00 00 00 00 00 00 00
03 00 00 00 00 00 00 00  04 00 00 00 00 00 00 00
05 00 00 00 00 00 00 00  06 00 00 00 00 00 00 00
07 00 00 00 00 00 00 00  09 00 00 00 00 00 00 00
)";
  static Bytes build() {
    return envelope_of([](auto& fbb) {
      fbb.Finish(wire::CreateClientFetchReply(fbb, 1, 2, 3, 4, 5, 6, 7, 8, 9));
    });
  }
  static void expect(const Table& t) {
    EXPECT_EQ(t.request_id(), 1u);
    EXPECT_EQ(t.code(), 2u);
    EXPECT_EQ(t.index(), 3u);
    EXPECT_EQ(t.term(), 4u);
    EXPECT_EQ(t.batch_checksum(), 5u);
    EXPECT_EQ(t.size_bytes(), 6u);
    EXPECT_EQ(t.checksum(), 7u);
    EXPECT_EQ(t.piece_bytes(), 8u);
    EXPECT_EQ(t.piece_checksum(), 9u);
  }
  static void touch(const Table& t, Touch& touch) {
    touch(t.request_id() + t.code() + t.index() + t.term() + t.batch_checksum() + t.size_bytes() +
          t.checksum() + t.piece_bytes() + t.piece_checksum());
  }
};

struct PeerStatesSample {
  using Table = wire::PeerStates;
  static constexpr std::string_view kGolden = R"(
10 00 00 00 00 00 00 00  08 00 1c 00 04 00 08 00
08 00 00 00 18 00 00 00  07 00 00 00 00 00 00 00
08 00 00 00 02 00 00 00  00 00 00 00 01 00 00 00
01 00 00 00 00 00 00 00  02 00 00 00 00 00 00 00
03 00 00 00 00 00 00 00  04 00 00 00 00 00 00 00
05 00 00 00 00 00 00 00  06 00 00 00 00 00 00 00
)";
  static Bytes build() {
    return envelope_of([](auto& fbb) {
      const std::vector<wire::SnapshotNews> snapshots{{1, 2, 3, 4, 5, 6, 0}};
      const wire::Wish wish(7, 8, wire::WishKind::Trim, 0, 0);
      fbb.Finish(wire::CreatePeerStatesDirect(fbb, &snapshots, &wish));
    });
  }
  static void expect(const Table& t) {
    ASSERT_EQ(t.snapshots()->size(), 1u);
    EXPECT_EQ(t.snapshots()->Get(0)->index(), 1u);
    EXPECT_EQ(t.snapshots()->Get(0)->checksum(), 5u);
    EXPECT_EQ(t.snapshots()->Get(0)->group(), 6u);
    EXPECT_EQ(t.wish()->index(), 7u);
    EXPECT_EQ(t.wish()->kind(), wire::WishKind::Trim);
  }
  static void touch(const Table& t, Touch& touch) {
    touch.each(t.snapshots(), [&](const auto& s) { touch(s.index() + s.group()); });
    if (t.wish() != nullptr) touch(t.wish()->index() + t.wish()->group());
  }
};

struct PeerRepairSample {
  using Table = wire::PeerRepair;
  static constexpr std::string_view kGolden = R"(
18 00 00 00 00 00 12 00  24 00 10 00 05 00 06 00
08 00 07 00 18 00 0c 00  12 00 00 00 00 02 01 01
24 00 00 00 18 00 00 00  07 00 00 00 00 00 00 00
08 00 00 00 00 00 00 00  00 00 00 00 01 00 00 00
09 00 00 00 01 00 00 00  04 00 00 00 00 00 00 00
05 00 00 00 00 00 00 00  06 00 00 00 03 00 00 00
)";
  static Bytes build() {
    return envelope_of([](auto& fbb) {
      const std::vector items{wire::RepairItem(4, 5, 6, wire::Finding::Damaged, 0, 0)};
      const std::vector<std::uint32_t> nodes{9};
      fbb.Finish(wire::CreatePeerRepairDirect(fbb, 7, wire::RepairTopic::Checksums, true, &items,
                                              true, 8, &nodes));
    });
  }
  static void expect(const Table& t) {
    EXPECT_EQ(t.number(), 7u);
    EXPECT_EQ(t.topic(), wire::RepairTopic::Checksums);
    EXPECT_TRUE(t.is_answer() && t.terms_lost());
    EXPECT_EQ(t.members_revision(), 8u);
    ASSERT_EQ(t.nodes()->size(), 1u);
    EXPECT_EQ(t.nodes()->Get(0), 9u);
    ASSERT_EQ(t.items()->size(), 1u);
    const wire::RepairItem& item = *t.items()->Get(0);
    EXPECT_EQ(item.index(), 4u);
    EXPECT_EQ(item.checksum(), 5u);
    EXPECT_EQ(item.group(), 6u);
    EXPECT_EQ(item.finding(), wire::Finding::Damaged);
  }
  static void touch(const Table& t, Touch& touch) {
    touch(t.number() + t.members_revision() + t.is_answer() + t.terms_lost());
    touch(t.topic());
    for (flatbuffers::uoffset_t i = 0; t.nodes() != nullptr && i < t.nodes()->size(); ++i) {
      touch(t.nodes()->Get(i));
    }
    touch.each(t.items(), [&](const wire::RepairItem& item) {
      touch(item.index() + item.checksum() + item.group());
      touch(item.finding());
    });
  }
};

}  // namespace sluice::test
