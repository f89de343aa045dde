// What version 3 adds besides the envelopes, which messages_test.cc has: the system logs, pieces of
// large contents, names in certificates. And that no node takes any of it yet.
#include <gtest/gtest.h>

#include "tests/wire/version_3_samples.h"
#include "wire/certificate_name.h"
#include "wire/checksum.h"
#include "wire/pieces.h"

namespace sluice::test {
namespace {

template <class Sample>
class SystemLog : public ::testing::Test {
 protected:
  /// Reads all that the table hands out, if it is let pass. True if it was.
  static bool touch_if_valid(const Bytes& bytes) {
    const auto table = Sample::kRead(bytes);
    if (!table) return false;
    Touch touch;
    Sample::touch(**table, touch);
    return true;
  }
};
using Samples = ::testing::Types<ClusterStateSample, ClusterChangeSample>;
TYPED_TEST_SUITE(SystemLog, Samples);

TYPED_TEST(SystemLog, GoldenBytes) {
  const Bytes golden = from_hex(TypeParam::kGolden);
  EXPECT_EQ(to_hex(TypeParam::build()), to_hex(golden));
  const auto table = TypeParam::kRead(golden);
  ASSERT_TRUE(table);
  TypeParam::expect(**table);
}

TYPED_TEST(SystemLog, EachLengthCutIsRefusedOrReadsTheSame) {
  const Bytes good = TypeParam::build();
  for (std::size_t length = 0; length < good.size(); ++length) {
    const Bytes cut = first(good, length);
    const auto table = TypeParam::kRead(cut);
    if (table) TypeParam::expect(**table);
    EXPECT_TRUE(!table || length >= good.size() / 2) << length;
  }
}

TYPED_TEST(SystemLog, S59_EachByteSetToAnythingIsRefusedOrStaysInside) {
  const Bytes good = TypeParam::build();
  std::size_t refused = 0;
  for (std::size_t at = 0; at < good.size(); ++at) {
    for (int value = 0; value < 256; value += 3) {
      Bytes bad = good;
      bad[at] = static_cast<std::byte>(value);
      refused += !this->touch_if_valid(bad);
    }
  }
  EXPECT_GT(refused, 0u);
}

TYPED_TEST(SystemLog, S59_MutationsStayInside) {
  const Bytes good = TypeParam::build();
  Random random(3);
  for (int round = 0; round < 20'000; ++round) {
    Bytes bad = good;
    for (std::size_t n = 1 + random.below(4); n > 0; --n) {
      bad[random.below(bad.size())] = random.byte();
    }
    this->touch_if_valid(bad);
  }
}

// --- what a change may not say -------------------------------------------------------------------

struct NodeValues {
  std::uint32_t number = 1;
  wire::NodeState state = wire::NodeState::Serves;
  const char* addresses = "a:1";
  const char* certificate = nullptr;
};
struct GroupValues {
  std::uint32_t number = 1;
  std::vector<std::uint32_t> voters{1, 2, 3};
  std::uint8_t copies = 3;
};

bool takes_nodes(const std::vector<NodeValues>& values, std::uint8_t version = 3) {
  return read_cluster_change(envelope_of([&](auto& fbb) {
           std::vector<flatbuffers::Offset<wire::Node>> nodes;
           for (const NodeValues& node : values) {
             nodes.push_back(wire::CreateNodeDirect(fbb, node.number, node.state, node.addresses,
                                                    nullptr, 1, 0, node.certificate));
           }
           fbb.Finish(wire::CreateClusterChangeDirect(fbb, 1, version, &nodes));
         }))
      .has_value();
}

bool takes_groups(const std::vector<GroupValues>& values) {
  return read_cluster_change(envelope_of([&](auto& fbb) {
           std::vector<flatbuffers::Offset<wire::Group>> groups;
           for (const GroupValues& group : values) {
             groups.push_back(wire::CreateGroupDirect(fbb, group.number, nullptr, 0, &group.voters,
                                                      &group.voters, group.copies));
           }
           fbb.Finish(wire::CreateClusterChangeDirect(fbb, 1, 3, nullptr, &groups));
         }))
      .has_value();
}

TEST(ClusterChange, NodesAreSound) {
  EXPECT_TRUE(takes_nodes({{}}));
  EXPECT_TRUE(takes_nodes({{.number = 1}, {.number = 9}}));
  EXPECT_TRUE(takes_nodes({{.addresses = "a:1,b:2"}}));
  EXPECT_FALSE(takes_nodes({{.number = 0}}));
  EXPECT_FALSE(takes_nodes({{.number = 2}, {.number = 2}}));
  EXPECT_FALSE(takes_nodes({{.number = 2}, {.number = 1}}));
  EXPECT_FALSE(takes_nodes({{.state = wire::NodeState::Unset}}));
  EXPECT_FALSE(takes_nodes({{.state = static_cast<wire::NodeState>(4)}}));
  EXPECT_FALSE(takes_nodes({{.addresses = ""}}));
  EXPECT_FALSE(takes_nodes({{.addresses = "a:1,"}}));
  EXPECT_FALSE(takes_nodes({{.certificate = "a/b"}}));
  EXPECT_FALSE(takes_nodes({{}}, /*version=*/2));
}

TEST(ClusterChange, GroupsAreSound) {
  EXPECT_TRUE(takes_groups({{}}));
  EXPECT_TRUE(takes_groups({{.number = 0}, {.number = 0xFFFFFFFD}}));
  EXPECT_FALSE(takes_groups({{.number = kClusterLog.value()}}));
  EXPECT_FALSE(takes_groups({{.number = 0xFFFFFFFF}}));
  EXPECT_FALSE(takes_groups({{.voters = {}}}));
  EXPECT_FALSE(takes_groups({{.voters = {0, 1}}}));
  EXPECT_FALSE(takes_groups({{.voters = {1, 1}}}));
  EXPECT_FALSE(takes_groups({{.voters = {2, 1}}}));
  EXPECT_FALSE(takes_groups({{.voters = {1, 2, 3, 4, 5, 6, 7, 8}}}));
  EXPECT_FALSE(takes_groups({{.copies = 0}}));
  EXPECT_FALSE(takes_groups({{.copies = 8}}));
}

// --- large contents ------------------------------------------------------------------------------

TEST(Pieces, CoverAContentWithoutGaps) {
  for (const std::uint64_t size : {std::uint64_t{0}, std::uint64_t{1}, std::uint64_t{kPieceBytes},
                                   std::uint64_t{kPieceBytes} + 1, std::uint64_t{7} << 40}) {
    EXPECT_EQ(piece_count(size), (size + kPieceBytes - 1) / kPieceBytes);
    EXPECT_EQ(piece_bytes_at(size, piece_count(size) * kPieceBytes), 0u);
    if (size == 0) continue;
    const std::uint64_t last = (piece_count(size) - 1) * kPieceBytes;
    EXPECT_EQ(last + piece_bytes_at(size, last), size);
    EXPECT_EQ(piece_bytes_at(size, last + 1), 0u);
  }
}

TEST(Pieces, TheChecksumOfAContentIsThatOfItsPieces) {
  const std::array<std::uint64_t, 2> sums{checksum(bytes_of("abc")), checksum({})};
  EXPECT_EQ(content_checksum(sums), checksum(std::as_bytes(std::span(sums))));
  EXPECT_EQ(content_checksum({}), 0x2d06800538d394c2u);
}

// --- certificates --------------------------------------------------------------------------------

TEST(CertificateNames, RoundTrip) {
  const CertificateName node{0x0123456789abcdef, CertificateName::Role::kNode, "north-1.example"};
  EXPECT_EQ(certificate_uri(node), "sluice://0123456789abcdef/node/north-1.example");
  EXPECT_EQ(parse_certificate_name(certificate_uri(node)), node);
  const CertificateName user{1, CertificateName::Role::kUser, "anna@example"};
  EXPECT_EQ(certificate_uri(user), "sluice://0000000000000001/user/anna@example");
  EXPECT_EQ(parse_certificate_name(certificate_uri(user)), user);
}

TEST(CertificateNames, EachOtherTextIsRefused) {
  const std::string good = "sluice://0123456789abcdef/node/a";
  ASSERT_TRUE(parse_certificate_name(good));
  for (std::size_t length = 0; length < good.size(); ++length) {
    EXPECT_FALSE(parse_certificate_name(good.substr(0, length))) << length;
  }
  for (std::size_t at = 0; at < good.size(); ++at) {
    std::string bad = good;
    bad[at] = '/' == bad[at] ? 'x' : '/';
    EXPECT_FALSE(parse_certificate_name(bad)) << bad;
  }
  EXPECT_FALSE(parse_certificate_name("sluice://0000000000000000/node/a"));
  EXPECT_FALSE(parse_certificate_name("sluice://0123456789ABCDEF/node/a"));
  EXPECT_FALSE(parse_certificate_name(good + std::string(64, 'a')));
  EXPECT_FALSE(parse_certificate_name(good + std::string(1, '\0')));
}

// --- not yet -------------------------------------------------------------------------------------

// What a released node takes is taken for ever, so this changes with the last part of version 3.
TEST(Version3, NoNodeTakesItsFrames) {
  const Bytes envelope = ClientCancelSample::build();
  for (int kind = static_cast<int>(kClientCluster); kind < 256; ++kind) {
    if ((kind >= 21 && kind <= 24) || kind == 40) continue;  // of access.fbs
    if (kind == 33) continue;                                // of repair.fbs
    Bytes bytes(frame_prefix_bytes(envelope.size()));
    if (is_of_states(static_cast<FrameKind>(kind))) continue;
    write_frame_prefix(bytes, static_cast<FrameKind>(kind), envelope, 0);
    EXPECT_EQ(parse_frame(bytes, bytes.size()).error(), Errc::kBadContent);
  }
  EXPECT_EQ(kVersion, 2);
}

}  // namespace
}  // namespace sluice::test
