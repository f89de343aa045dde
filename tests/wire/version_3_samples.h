// As messages_samples.h, for the frames and the system logs of version 3.
#pragma once

#include <array>
#include <vector>

#include "tests/wire/messages_samples.h"
#include "wire/access_generated.h"
#include "wire/repair.h"
#include "wire/states.h"
#include "wire/system_logs.h"
#include "wire/version_3.h"

namespace sluice::test {

inline void touch_blob(const flatbuffers::Vector<std::uint8_t>* blob, Touch& touch) {
  for (flatbuffers::uoffset_t i = 0; blob != nullptr && i < blob->size(); ++i) touch(blob->Get(i));
}

struct ClientClusterSample {
  using Table = wire::ClientCluster;
  static constexpr std::string_view kGolden = R"(
10 00 00 00 0c 00 1c 00  10 00 04 00 08 00 0c 00
0c 00 00 00 24 00 00 00  14 00 00 00 02 00 00 00
01 00 00 00 00 00 00 00  00 00 00 00 04 00 00 00
6d 61 69 6c 00 00 00 00  03 00 00 00 01 02 03 00
)";
  static Bytes build() {
    return envelope_of([](auto& fbb) {
      const std::vector<std::uint8_t> change{1, 2, 3};
      fbb.Finish(wire::CreateClientClusterDirect(fbb, 1, &change, "mail", 2));
    });
  }
  static void expect(const Table& t) {
    EXPECT_EQ(t.request_id(), 1u);
    ASSERT_EQ(t.change()->size(), 3u);
    EXPECT_EQ(t.change()->Get(2), 3u);
    EXPECT_EQ(t.name()->str(), "mail");
    EXPECT_EQ(t.from_group(), 2u);
  }
  static void touch(const Table& t, Touch& touch) {
    touch(t.request_id() + t.from_group());
    touch_blob(t.change(), touch);
    touch(t.name());
  }
};

struct ClientClusterReplySample {
  using Table = wire::ClientClusterReply;
  static constexpr std::string_view kGolden = R"(
18 00 00 00 00 00 00 00  10 00 20 00 18 00 06 00
08 00 0c 00 10 00 14 00  10 00 00 00 00 00 0e 00
02 00 00 00 1c 00 00 00  10 00 00 00 03 00 00 00
01 00 00 00 00 00 00 00  02 00 00 00 04 05 00 00
02 00 00 00 6e 6f 00 00
)";
  static Bytes build() {
    return envelope_of([](auto& fbb) {
      const std::vector<std::uint8_t> state{4, 5};
      fbb.Finish(wire::CreateClientClusterReplyDirect(fbb, 1, 14, 2, "no", &state, 3));
    });
  }
  static void expect(const Table& t) {
    EXPECT_EQ(t.request_id(), 1u);
    EXPECT_EQ(t.code(), 14u);
    EXPECT_EQ(t.leader_id(), 2u);
    EXPECT_EQ(t.message()->str(), "no");
    ASSERT_EQ(t.state()->size(), 2u);
    EXPECT_EQ(t.state()->Get(1), 5u);
    EXPECT_EQ(t.next_from_group(), 3u);
  }
  static void touch(const Table& t, Touch& touch) {
    touch(t.request_id() + t.code() + t.leader_id() + t.next_from_group());
    touch(t.message());
    touch_blob(t.state(), touch);
  }
};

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

struct ClientReadManySample {
  using Table = wire::ClientReadMany;
  static constexpr std::string_view kGolden = R"(
10 00 00 00 0c 00 1c 00  10 00 04 00 08 00 0c 00
0c 00 00 00 18 00 00 00  06 00 00 00 07 00 00 00
05 00 00 00 00 00 00 00  00 00 00 00 02 00 00 00
01 00 00 00 00 00 00 00  02 00 00 00 00 00 00 00
03 00 00 00 00 00 00 00  04 00 00 00 00 00 00 00
)";
  static Bytes build() {
    return envelope_of([](auto& fbb) {
      const std::vector<wire::ReadFrom> reads{{1, 2, 0}, {3, 4, 0}};
      fbb.Finish(wire::CreateClientReadManyDirect(fbb, 5, &reads, 6, 7));
    });
  }
  static void expect(const Table& t) {
    EXPECT_EQ(t.request_id(), 5u);
    ASSERT_EQ(t.reads()->size(), 2u);
    EXPECT_EQ(t.reads()->Get(0)->from_index(), 1u);
    EXPECT_EQ(t.reads()->Get(1)->group(), 4u);
    EXPECT_EQ(t.bytes_max(), 6u);
    EXPECT_EQ(t.wait_ms(), 7u);
  }
  static void touch(const Table& t, Touch& touch) {
    touch(t.request_id() + t.bytes_max() + t.wait_ms());
    touch.each(t.reads(), [&](const auto& r) { touch(r.from_index() + r.group()); });
  }
};

struct ClientReadManyReplySample {
  using Table = wire::ClientReadManyReply;
  static constexpr std::string_view kGolden = R"(
10 00 00 00 00 00 00 00  08 00 14 00 08 00 04 00
08 00 00 00 10 00 00 00  07 00 00 00 00 00 00 00
00 00 00 00 01 00 00 00  01 00 00 00 00 00 00 00
02 00 00 00 00 00 00 00  03 00 00 00 78 00 00 00
05 00 00 00 06 00 00 00
)";
  static Bytes build() {
    return envelope_of([](auto& fbb) {
      const std::vector<wire::ReadResult> results{{1, 2, 3, 120, 5, 6, 0}};
      fbb.Finish(wire::CreateClientReadManyReplyDirect(fbb, 7, &results));
    });
  }
  static void expect(const Table& t) {
    EXPECT_EQ(t.request_id(), 7u);
    ASSERT_EQ(t.results()->size(), 1u);
    const auto* result = t.results()->Get(0);
    EXPECT_EQ(result->commit_index(), 1u);
    EXPECT_EQ(result->first_index(), 2u);
    EXPECT_EQ(result->group(), 3u);
    EXPECT_EQ(result->batch_bytes(), 120u);
    EXPECT_EQ(result->leader_id(), 5u);
    EXPECT_EQ(result->code(), 6u);
  }
  static void touch(const Table& t, Touch& touch) {
    touch(t.request_id());
    touch.each(t.results(), [&](const auto& r) {
      touch(r.commit_index() + r.first_index() + r.group() + r.batch_bytes() + r.leader_id() +
            r.code());
    });
  }
};

struct ClientCancelSample {
  using Table = wire::ClientCancel;
  static constexpr std::string_view kGolden = R"(
0c 00 00 00 00 00 06 00  0c 00 04 00 06 00 00 00
01 00 00 00 00 00 00 00
)";
  static Bytes build() {
    return envelope_of([](auto& fbb) { fbb.Finish(wire::CreateClientCancel(fbb, 1)); });
  }
  static void expect(const Table& t) { EXPECT_EQ(t.request_id(), 1u); }
  static void touch(const Table& t, Touch& touch) { touch(t.request_id()); }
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

// --- the system logs
// ------------------------------------------------------------------------------

inline auto sample_node(flatbuffers::FlatBufferBuilder& fbb, std::uint32_t number) {
  return wire::CreateNodeDirect(fbb, number, wire::NodeState::Serves, "a:1,[::1]:2", "north", 2, 3,
                                "node-a", 4);
}
inline auto sample_group(flatbuffers::FlatBufferBuilder& fbb, std::uint32_t number) {
  const std::vector<std::uint32_t> first{1, 2, 3}, now{2, 3, 7};
  return wire::CreateGroupDirect(fbb, number, "mail", 5, &first, &now, 3, 6, true, 7);
}
inline void expect_cluster(const auto& t) {
  EXPECT_EQ(t.revision(), 11u);
  EXPECT_EQ(t.version(), 3u);
  ASSERT_EQ(t.nodes()->size(), 2u);
  const wire::Node& node = *t.nodes()->Get(1);
  EXPECT_EQ(node.number(), 7u);
  EXPECT_EQ(node.state(), wire::NodeState::Serves);
  EXPECT_EQ(node.addresses()->str(), "a:1,[::1]:2");
  EXPECT_EQ(node.zone()->str(), "north");
  EXPECT_EQ(node.capacity(), 2u);
  EXPECT_EQ(node.directory(), 3u);
  EXPECT_EQ(node.certificate()->str(), "node-a");
  EXPECT_EQ(node.token(), 4u);
  ASSERT_EQ(t.groups()->size(), 1u);
  const wire::Group& group = *t.groups()->Get(0);
  EXPECT_EQ(group.number(), 0u);
  EXPECT_EQ(group.name()->str(), "mail");
  EXPECT_EQ(group.part(), 5u);
  EXPECT_EQ(group.first_voters()->Get(2), 3u);
  EXPECT_EQ(group.voters()->Get(2), 7u);
  EXPECT_EQ(group.copies(), 3u);
  EXPECT_EQ(group.revision(), 6u);
  EXPECT_TRUE(group.has_state());
  EXPECT_EQ(group.token(), 7u);
}
inline void touch_cluster(const auto& t, Touch& touch) {
  touch(t.revision() + t.version());
  for (flatbuffers::uoffset_t i = 0; t.nodes() != nullptr && i < t.nodes()->size(); ++i) {
    const wire::Node& node = *t.nodes()->Get(i);
    touch(node.number() + node.capacity() + node.directory() + node.token());
    touch(node.addresses());
    touch(node.zone());
    touch(node.certificate());
  }
  for (flatbuffers::uoffset_t i = 0; t.groups() != nullptr && i < t.groups()->size(); ++i) {
    const wire::Group& group = *t.groups()->Get(i);
    touch(group.number() + group.part() + group.copies() + group.revision() + group.token());
    touch(group.name());
    for (const std::uint32_t voter : *group.first_voters()) touch(voter);
    for (const std::uint32_t voter : *group.voters()) touch(voter);
  }
}

struct ClusterStateSample {
  using Table = wire::ClusterState;
  static constexpr auto kRead = read_cluster_state;
  static constexpr std::string_view kGolden = R"(
18 00 00 00 00 00 00 00  10 00 24 00 18 00 07 00
08 00 0c 00 10 00 14 00  10 00 00 00 00 00 00 03
08 00 00 00 01 00 00 00  1c 00 00 00 10 00 00 00
0b 00 00 00 00 00 00 00  00 00 00 00 01 00 00 00
28 00 00 00 02 00 00 00  dc 00 00 00 70 00 00 00
00 00 16 00 28 00 00 00  08 00 0c 00 10 00 14 00
06 00 18 00 07 00 20 00  16 00 00 00 00 00 03 01
40 00 00 00 05 00 00 00  28 00 00 00 14 00 00 00
06 00 00 00 00 00 00 00  07 00 00 00 00 00 00 00
03 00 00 00 02 00 00 00  03 00 00 00 07 00 00 00
03 00 00 00 01 00 00 00  02 00 00 00 03 00 00 00
04 00 00 00 6d 61 69 6c  00 00 00 00 ac ff ff ff
00 00 00 01 07 00 00 00  38 00 00 00 28 00 00 00
02 00 00 00 14 00 00 00  03 00 00 00 00 00 00 00
04 00 00 00 00 00 00 00  06 00 00 00 6e 6f 64 65
2d 61 00 00 05 00 00 00  6e 6f 72 74 68 00 00 00
0b 00 00 00 61 3a 31 2c  5b 3a 3a 31 5d 3a 32 00
14 00 2c 00 08 00 07 00  0c 00 10 00 14 00 1c 00
18 00 24 00 14 00 00 00  00 00 00 01 01 00 00 00
38 00 00 00 28 00 00 00  02 00 00 00 14 00 00 00
03 00 00 00 00 00 00 00  04 00 00 00 00 00 00 00
06 00 00 00 6e 6f 64 65  2d 61 00 00 05 00 00 00
6e 6f 72 74 68 00 00 00  0b 00 00 00 61 3a 31 2c
5b 3a 3a 31 5d 3a 32 00
)";
  static Bytes build() {
    return envelope_of([](auto& fbb) {
      const std::vector nodes{sample_node(fbb, 1), sample_node(fbb, 7)};
      const std::vector groups{sample_group(fbb, 0)};
      fbb.Finish(wire::CreateClusterStateDirect(fbb, 11, 3, 8, 1, &nodes, &groups));
    });
  }
  static void expect(const Table& t) {
    expect_cluster(t);
    EXPECT_EQ(t.next_node(), 8u);
    EXPECT_EQ(t.next_group(), 1u);
  }
  static void touch(const Table& t, Touch& touch) {
    touch(t.next_node() + t.next_group());
    touch_cluster(t, touch);
  }
};

struct ClusterChangeSample {
  using Table = wire::ClusterChange;
  static constexpr auto kRead = read_cluster_change;
  static constexpr std::string_view kGolden = R"(
18 00 00 00 00 00 00 00  10 00 20 00 18 00 07 00
08 00 0c 00 10 00 14 00  10 00 00 00 00 00 00 03
34 00 00 00 28 00 00 00  1c 00 00 00 0c 00 00 00
0b 00 00 00 00 00 00 00  02 00 00 00 06 00 00 00
09 00 00 00 01 00 00 00  05 00 00 00 01 00 00 00
28 00 00 00 02 00 00 00  dc 00 00 00 70 00 00 00
00 00 16 00 28 00 00 00  08 00 0c 00 10 00 14 00
06 00 18 00 07 00 20 00  16 00 00 00 00 00 03 01
40 00 00 00 05 00 00 00  28 00 00 00 14 00 00 00
06 00 00 00 00 00 00 00  07 00 00 00 00 00 00 00
03 00 00 00 02 00 00 00  03 00 00 00 07 00 00 00
03 00 00 00 01 00 00 00  02 00 00 00 03 00 00 00
04 00 00 00 6d 61 69 6c  00 00 00 00 ac ff ff ff
00 00 00 01 07 00 00 00  38 00 00 00 28 00 00 00
02 00 00 00 14 00 00 00  03 00 00 00 00 00 00 00
04 00 00 00 00 00 00 00  06 00 00 00 6e 6f 64 65
2d 61 00 00 05 00 00 00  6e 6f 72 74 68 00 00 00
0b 00 00 00 61 3a 31 2c  5b 3a 3a 31 5d 3a 32 00
14 00 2c 00 08 00 07 00  0c 00 10 00 14 00 1c 00
18 00 24 00 14 00 00 00  00 00 00 01 01 00 00 00
38 00 00 00 28 00 00 00  02 00 00 00 14 00 00 00
03 00 00 00 00 00 00 00  04 00 00 00 00 00 00 00
06 00 00 00 6e 6f 64 65  2d 61 00 00 05 00 00 00
6e 6f 72 74 68 00 00 00  0b 00 00 00 61 3a 31 2c
5b 3a 3a 31 5d 3a 32 00
)";
  static Bytes build() {
    return envelope_of([](auto& fbb) {
      const std::vector nodes{sample_node(fbb, 1), sample_node(fbb, 7)};
      const std::vector groups{sample_group(fbb, 0)};
      const std::vector<std::uint32_t> gone_nodes{5}, gone_groups{6, 9};
      fbb.Finish(
          wire::CreateClusterChangeDirect(fbb, 11, 3, &nodes, &groups, &gone_nodes, &gone_groups));
    });
  }
  static void expect(const Table& t) {
    expect_cluster(t);
    ASSERT_EQ(t.removed_nodes()->size(), 1u);
    EXPECT_EQ(t.removed_nodes()->Get(0), 5u);
    ASSERT_EQ(t.removed_groups()->size(), 2u);
    EXPECT_EQ(t.removed_groups()->Get(1), 9u);
  }
  static void touch(const Table& t, Touch& touch) {
    touch_cluster(t, touch);
    for (const auto* removed : {t.removed_nodes(), t.removed_groups()}) {
      for (flatbuffers::uoffset_t i = 0; removed != nullptr && i < removed->size(); ++i) {
        touch(removed->Get(i));
      }
    }
  }
};

}  // namespace sluice::test
