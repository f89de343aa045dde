// Encrypted objects, and the rules that keep the writers of a bucket apart.
#include <gtest/gtest.h>

#include <algorithm>
#include <map>
#include <random>
#include <string>
#include <vector>

#include "tests/tools/memory_bucket.h"
#include "tools/backup/expiry.h"
#include "tools/backup/store.h"
#include "tools/cli/text.h"
#include "tools/objects/cipher.h"
#include "tools/objects/encrypted.h"
#include "tools/objects/s3_client.h"

namespace sluice::tools::objects {
namespace {

TEST(UploadChecks, TheyAreThoseOfS3) {
  EXPECT_EQ(checksum_header(UploadCheck::kCrc32c, "123456789"), "x-amz-checksum-crc32c: 4waSgw==");
  EXPECT_EQ(checksum_header(UploadCheck::kMd5, ""), "Content-MD5: 1B2M2Y8AsgTpgAmY7PhCfg==");
}

TEST(EncryptedObjects, EachRangeReadsBackAtEachSize) {
  BucketState state;
  const auto store = encrypted(std::make_unique<MemoryBucket>(state), {"keys", {"one"}});
  (void)store->begin_writing();
  std::mt19937_64 random(1);
  for (const std::size_t size :
       {0uz, 1uz, kFrameBytes - 1, kFrameBytes, kFrameBytes + 1, 4 * kFrameBytes, 300'000uz}) {
    const std::string content = random_bytes(size);
    const auto writer = store->create("part");
    for (std::size_t at = 0, step = 0; at < size; at += step) {
      step = random() % 2 == 0 ? random() % 1000 : kFrameBytes * (random() % 3);
      writer->append(as_bytes(std::string_view(content).substr(at, step)));
    }
    writer->finish();
    EXPECT_EQ(store->get("part").value().bytes, content);
    EXPECT_EQ(store->list(Store::kAll).at("part"), size);
    const auto reader = store->open("part");
    for (int i = 0; i < 300; ++i) {
      const std::size_t unit = random() % 2 == 0 ? 1 : kFrameBytes / 2;
      const std::size_t offset = random() % (size + 1) / unit * unit;
      std::string range(random() % (size - offset + 1) / unit * unit, 0);
      reader->read(std::as_writable_bytes(std::span(range)), offset);
      ASSERT_TRUE(range == content.substr(offset, range.size())) << size << " at " << offset;
    }
    std::byte beyond{};
    EXPECT_THROW(reader->read({&beyond, 1}, size), Failure);
  }
}

TEST(EncryptedObjects, NoneCanBeCutReorderedOrRenamed) {
  const std::string content(2 * kFrameBytes, 'x'), object = encrypt("key", "manifest", content);
  EXPECT_EQ(decrypt("key", "manifest.copy", object), content);
  EXPECT_NE(encrypt("key", "manifest", content).substr(kCipherHeaderBytes, 16),
            object.substr(kCipherHeaderBytes, 16));
  EXPECT_FALSE(decrypt("other", "manifest", object));
  EXPECT_FALSE(decrypt("key", "users", object));
  for (const std::size_t frames : {0uz, 1uz, 2uz}) {
    for (const std::size_t rest : {0uz, 1uz, kTagBytes - 1}) {
      const std::size_t size = kCipherHeaderBytes + frames * kSealedFrameBytes + rest;
      EXPECT_FALSE(decrypt("key", "manifest", object.substr(0, size))) << size;
    }
  }
  std::string swapped = object;
  const auto first = swapped.begin() + kCipherHeaderBytes;
  std::swap_ranges(first, first + kSealedFrameBytes, first + kSealedFrameBytes);
  EXPECT_FALSE(decrypt("key", "manifest", swapped));
}

class BucketRules : public testing::Test {
 protected:
  using StoreWriter = backup::StoreWriter;

  BucketRules() {
    StoreWriter first = writer();
    first.manifest().cluster = "test";
    first.write_manifest();
    end_run(first, 1);
  }

  StoreWriter writer(std::uint64_t delay_ns = 0) {
    return {bucket_, {.part_bytes = 1, .delete_delay_ns = delay_ns}};
  }
  static void add_part(StoreWriter& to) { to.add({.kind = backup::Record::Kind::kStart}); }
  static void end_run(StoreWriter& of, std::uint64_t time_ns) {
    of.manifest().time_ns = time_ns;
    of.add({.kind = backup::Record::Kind::kEnd, .number = time_ns});
  }
  std::vector<std::string> damage_in(const backup::Manifest& manifest) {
    return backup::find_damage(bucket_, manifest, manifest.parts.size(), [] {});
  }
  void expect_whole_up_to(std::uint64_t time_ns) {
    const backup::Manifest manifest = backup::read_manifest(bucket_);
    EXPECT_EQ(manifest.time_ns, time_ns);
    EXPECT_EQ(damage_in(manifest), std::vector<std::string>());
  }

  BucketState state_;
  MemoryBucket bucket_{state_};
};

TEST_F(BucketRules, AManifestWaitsForItsParts) {
  state_.broken = "00000002";
  StoreWriter run = writer();
  add_part(run);
  EXPECT_THROW(end_run(run, 2), StoreFailure);
  state_.broken.clear();
  EXPECT_THROW(run.close_part(), StoreFailure) << "the part is still missing";
  expect_whole_up_to(1);
}

TEST_F(BucketRules, APausedWriterChangesNothingOfALaterRun) {
  StoreWriter paused = writer(), later = writer();
  end_run(later, 3);
  EXPECT_THROW(end_run(paused, 2), StoreFailure);
  expect_whole_up_to(3);
}

TEST_F(BucketRules, AManifestNeverHasAnEarlierVersionAgain) {
  StoreWriter paused = writer();
  writer().write_manifest();
  EXPECT_THROW(paused.write_manifest(), Conflict);
}

TEST_F(BucketRules, ThePartsOfARunThatCanStillEndAreKept) {
  StoreWriter slow = writer();
  add_part(slow);
  while (!bucket_.list(Store::kAll).contains(slow.manifest().parts.back().name())) {
  }
  writer().delete_unnamed_parts();
  end_run(slow, 2);
  expect_whole_up_to(2);
}

TEST_F(BucketRules, ExpiredPartsOutlastTheirReaders) {
  constexpr std::uint64_t kDayNs = 86'400'000'000'000;
  StoreWriter run = writer(kDayNs);
  end_run(run, 2);
  const backup::Manifest of_reader = backup::read_manifest(bucket_);
  StoreWriter expiry(bucket_, {.delete_delay_ns = kDayNs});
  ASSERT_EQ(backup::expire(expiry, {.runs = 1}, [] {}).runs, 1u);
  EXPECT_EQ(damage_in(of_reader).size(), 0u);
  writer(/*delay_ns=*/0).delete_unnamed_parts();
  EXPECT_EQ(damage_in(of_reader).size(), 2u);
  expect_whole_up_to(2);
}

TEST_F(BucketRules, AnOutageIsNoDamage) {
  const backup::Manifest manifest = backup::read_manifest(bucket_);
  state_.broken = "00000001";
  EXPECT_THROW((void)damage_in(manifest), StoreFailure);
}

}  // namespace
}  // namespace sluice::tools::objects
