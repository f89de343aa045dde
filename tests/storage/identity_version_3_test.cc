// The identity of version 3: its bytes, two copies that differ, and features that are not known.
#include "engine/storage/identity_version_3.h"

#include <gtest/gtest.h>
#include <stdlib.h>

#include <array>
#include <filesystem>
#include <fstream>
#include <iterator>
#include <map>

#include "engine/io/uring_io.h"
#include "segments/signed_header.h"
#include "tests/wire/bytes.h"

namespace sluice::storage {
namespace {

using sluice::test::Bytes;
using sluice::test::first;

NodeRecord sample(std::uint64_t counter = 7) {
  return {.identity = {{0x1122334455667788, 0x99AABBCCDDEEFF00}, NodeId(3), "orders", 4, 9},
          .counter = counter,
          .origin = 0xD1,
          .term_ceiling = Term(1000),
          .features = {.raised = 5, .active = 1}};
}
Bytes encoded(const NodeRecord& record) {
  Bytes block(kIdentityBytes);
  encode_node_record(record, block);
  return block;
}

TEST(NodeRecord, RoundTripAndGoldenBytes) {
  EXPECT_EQ(decode_node_record(encoded(sample())), sample());
  EXPECT_EQ(sluice::test::to_hex(first(encoded(sample()), 160)),
            sluice::test::to_hex(sluice::test::from_hex(R"(
53 4c 55 49 03 00 00 00  79 66 29 c4 90 79 0d d3
88 77 66 55 44 33 22 11  00 ff ee dd cc bb aa 99
fb 74 49 fa c9 cd 8c a8  03 00 00 00 04 00 00 00
6f 72 64 65 72 73 00 00  00 00 00 00 00 00 00 00
00 00 00 00 00 00 00 00  00 00 00 00 00 00 00 00
00 00 00 00 00 00 00 00  00 00 00 00 00 00 00 00
00 00 00 00 00 00 00 00  00 00 00 00 00 00 00 00
07 00 00 00 00 00 00 00  d1 00 00 00 00 00 00 00
e8 03 00 00 00 00 00 00  09 00 00 00 00 00 00 00
05 00 00 00 00 00 00 00  01 00 00 00 00 00 00 00
)")));
}

TEST(NodeRecord, TheUnusedFieldMayHaveAValue) {
  Bytes block = encoded(sample());
  block[140] = std::byte{9};
  segments::sign_header(block, 160);
  EXPECT_EQ(decode_node_record(block), sample());
}

TEST(NodeRecord, EachByteAndLengthIsGuarded) {
  const Bytes good = encoded(sample());
  for (std::size_t at = 0; at < 160; ++at) {
    Bytes bad = good;
    bad[at] ^= std::byte{0x10};
    EXPECT_FALSE(decode_node_record(bad)) << at;
    EXPECT_FALSE(decode_node_record(first(good, at))) << at;
  }
}

TEST(NodeRecord, ReadsOlderIdentities) {
  Bytes block(kIdentityBytes);
  DirectoryIdentity identity = sample().identity;
  identity.first_stream = 0;
  encode_identity(identity, block);
  EXPECT_EQ(decode_node_record(block), NodeRecord{.identity = identity});
}

TEST(NodeRecord, IsRefusedByOlderPrograms) {
  EXPECT_EQ(decode_identity(encoded(sample())).error(), Errc::kBadVersion);
}

TEST(NodeRecord, S34_OfTwoCopiesTheNewerCounts) {
  const Result<NodeRecord> older = sample(7), newer = sample(8), none = fail(Errc::kBadChecksum);
  EXPECT_EQ(newer_node_record(older, newer), newer);
  EXPECT_EQ(newer_node_record(newer, older), newer);
  EXPECT_EQ(newer_node_record(none, older), older);
  EXPECT_EQ(newer_node_record(older, none), older);
  EXPECT_EQ(newer_node_record(none, none), none);
}

TEST(NodeRecord, CopiesOfTwoNodesContradictEachOther) {
  NodeRecord other = sample(9);
  other.identity.node = NodeId(4);
  EXPECT_EQ(newer_node_record(sample(8), other).error(), Errc::kDamaged);
  other = sample(8);
  other.term_ceiling = Term(2000);
  EXPECT_EQ(newer_node_record(sample(8), other).error(), Errc::kDamaged);
}

// --- the programs of today and a directory of version 3 ------------------------------------------

namespace fs = std::filesystem;

class NewerDirectory : public ::testing::Test {
 protected:
  void SetUp() override {
    std::string pattern = (fs::temp_directory_path() / "sluice-newer-XXXXXX").string();
    ASSERT_NE(mkdtemp(pattern.data()), nullptr);
    dir_ = pattern;
    int error = 0;
    auto made = io::make_uring_io({}, error);
    ASSERT_TRUE(made.has_value()) << error;
    io_ = std::move(*made);
    const auto opened = open();
    ASSERT_TRUE(opened) << opened.error();
    identity_ = opened->identity;
  }
  void TearDown() override {
    io_.reset();
    fs::remove_all(dir_);
  }

  std::expected<OpenDirectory, std::string> open() {
    auto opened = open_directory(
        *io_, dir_, {.directory = {}, .node = NodeId(1), .cluster_name = "c", .shards = 0}, 2);
    if (opened) io_->close(opened->lock);
    return opened;
  }
  void raise(const char* copy, Features features, std::uint64_t counter = 2) {
    const Bytes block = encoded(
        {.identity = identity_, .counter = counter, .features = {features | kFloor, kFloor}});
    std::ofstream(dir_ + copy, std::ios::binary)
        .write(reinterpret_cast<const char*>(block.data()), std::ssize(block));
  }
  std::map<std::string, std::string> files() const {
    std::map<std::string, std::string> all;
    for (const auto& entry : fs::recursive_directory_iterator(dir_)) {
      if (!entry.is_regular_file()) continue;
      std::ifstream file(entry.path(), std::ios::binary);
      all[entry.path()] = {std::istreambuf_iterator<char>(file), {}};
    }
    return all;
  }

  std::string dir_;
  std::unique_ptr<io::Io> io_;
  DirectoryIdentity identity_;
};

TEST_F(NewerDirectory, IsRefusedByNameAndNotTouched) {
  raise("/identity.a", Features{1} << 63);
  const auto before = files();
  const auto opened = open();
  ASSERT_FALSE(opened);
  EXPECT_NE(opened.error().find("newer Sluice"), std::string::npos) << opened.error();
  EXPECT_FALSE(open_directory_read_only(*io_, dir_));
  EXPECT_EQ(files(), before);
}

TEST_F(NewerDirectory, S34_AStartCompletesARaiseOfOneCopy) {
  std::uint64_t counter = 1;
  for (const char* copy : {"/identity.a", "/identity.b"}) {
    raise(copy, kFeatures, ++counter);
    const auto opened = open();
    ASSERT_TRUE(opened) << opened.error();
    EXPECT_EQ(opened->identity, identity_);
    EXPECT_EQ(opened->counter, counter);
    EXPECT_EQ(opened->features, (FeatureState{.raised = kFeatures, .active = kFloor}));
    EXPECT_EQ(files().at(dir_ + "/identity.a"), files().at(dir_ + "/identity.b"));
  }
}

TEST_F(NewerDirectory, S39_ALostCopyComesBackRaised) {
  raise("/identity.b", kFeatures);
  const std::string raised = files().at(dir_ + "/identity.b");
  fs::remove(dir_ + "/identity.a");
  ASSERT_TRUE(open());
  EXPECT_EQ(files().at(dir_ + "/identity.a"), raised);
}

}  // namespace
}  // namespace sluice::storage
