// Whatever the model of a disk calls durable is there after a power failure.
#include <algorithm>
#include <array>
#include <cstring>
#include <string>
#include <vector>

#include "tests/sim/disk_bench.h"

namespace sluice::sim {
namespace {

TEST(SimDisk, ANameIsDurableOnlyInADirectoryWhoseOwnNameIs) {
  Bench b(1);
  ASSERT_EQ(b.disk.make_directory("/d"), 0);
  b.write(b.open("/d/f"), pattern(0xA, kPage), 0, true);
  EXPECT_FALSE(b.disk.is_durable("/d/f", 0, kPage));
  b.sync_names("/d");
  EXPECT_FALSE(b.disk.is_durable("/d/f", 0, kPage)) << "/d itself may vanish";
  b.sync_names("/");
  EXPECT_TRUE(b.disk.is_durable("/d/f", 0, kPage));
}

TEST(SimDisk, ANameThatWasMovedAwayAndBackIsDurableOnlyWhenThatIs) {
  Bench b(1);
  b.durable_file("/f", 1);
  ASSERT_EQ(b.disk.rename("/f", "/g"), 0);
  ASSERT_EQ(b.disk.rename("/g", "/f"), 0);
  EXPECT_FALSE(b.disk.is_durable("/f", 0, kPage)) << "only the first change may be kept";
  b.sync_names();
  EXPECT_TRUE(b.disk.is_durable("/f", 0, kPage));
}

/// Chance does things to a few files; then everything that is_durable() vouches for must be there
/// after a power failure, byte for byte.
class Life {
 public:
  Life(std::uint64_t seed, std::size_t alignment)
      : bench_(seed), random_(seed, "life"), alignment_(alignment) {
    EXPECT_EQ(bench_.disk.make_directory("/d"), 0);
    if (random_.coin()) bench_.sync_names("/");
    for (auto& bytes : buffers_) {
      for (std::size_t at = 0; at < kBytesMax; at += sizeof(std::uint64_t)) {
        const std::uint64_t no_zeros = random_.next() | 0x0101'0101'0101'0101;
        std::memcpy(&bytes[at], &no_zeros, sizeof no_zeros);
      }
    }
  }

  void live(std::size_t steps) {
    bench_.disk.faults.sync_error = random_.coin() ? 50'000 : 0;
    bench_.disk.faults.short_transfer = random_.coin() ? 200'000 : 0;
    for (; steps > 0; --steps) step();
  }

  struct Claim {
    std::string path;
    std::uint64_t offset;
    Bytes bytes;
  };
  void crash_and_compare() {
    std::vector<Claim> claims;
    for (const std::string& path : kPaths) {
      const std::uint64_t size = bench_.disk.size(path).value_or(0);
      for (std::uint64_t at = 0; at < size; at += kSector) {
        const std::size_t part = std::min<std::uint64_t>(kSector, size - at);
        if (is_being_written(path, at, part)) continue;  // may be torn, whatever it was
        if (bench_.disk.is_durable(path, at, part)) {
          claims.push_back({path, at, bench_.disk.peek(path, at, part)});
        } else {
          ++not_durable;
        }
      }
    }
    bench_.disk.crash();
    for (const Claim& claim : claims) {
      ASSERT_TRUE(bench_.disk.peek(claim.path, claim.offset, claim.bytes.size()) == claim.bytes)
          << claim.path << " at " << claim.offset;
    }
    durable += claims.size();
  }

  std::size_t durable = 0, not_durable = 0;  // sectors

 private:
  struct Writing {
    Disk::WriteId id;
    Disk::FileId file;
    std::uint64_t begin, end;
  };
  static constexpr std::size_t kBytesMax = 6 * kPage;
  inline static const std::string kPaths[] = {"/a", "/b", "/d/a", "/d/b"};

  void step() {
    switch (random_.below(8)) {
      case 0:
      case 1:
      case 2:
        return begin_write();
      case 3:
      case 4:
        return end_one(
            writes_, [&](const Writing& write) { (void)bench_.disk.end_write(write.id, nullptr); });
      case 5:
        return begin_sync();
      case 6:
        return end_one(syncs_, [&](auto id) { (void)bench_.disk.end_sync(id); });
      default:
        return change_names();
    }
  }
  void begin_write() {
    const auto file = bench_.open(random_.pick(kPaths));
    const std::size_t units = kBytesMax / alignment_;
    const std::uint64_t first = random_.below(units);
    const std::size_t count = random_.between(1, std::min<std::uint64_t>(units - first, 12));
    const auto bytes = std::span(buffers_[random_.below(4)]).first(count * alignment_);
    const std::uint64_t offset = first * alignment_;
    writes_.push_back({bench_.disk.begin_write(file, bytes, offset, random_.coin()), file, offset,
                       offset + bytes.size()});
    bench_.disk.close(file);
  }
  void begin_sync() {
    const bool names = random_.coin();
    const auto file =
        names ? bench_.directory(random_.coin() ? "/" : "/d") : bench_.open(random_.pick(kPaths));
    syncs_.push_back(bench_.disk.begin_sync(file));
    bench_.disk.close(file);
  }
  void change_names() {
    const std::string& from = random_.pick(kPaths);
    if (random_.coin()) {
      (void)bench_.disk.unlink(from);
    } else {
      const std::string to = from.substr(0, from.size() - 1) + (from.back() == 'a' ? 'b' : 'a');
      (void)bench_.disk.rename(from, to);
    }
  }
  template <class T, class F>
  void end_one(std::vector<T>& under_way, F&& end) {
    if (under_way.empty()) return;
    const std::size_t at = random_.below(under_way.size());
    end(under_way[at]);
    under_way.erase(under_way.begin() + static_cast<std::ptrdiff_t>(at));
  }
  bool is_being_written(const std::string& path, std::uint64_t at, std::size_t size_bytes) {
    const auto file = bench_.open(path);
    bench_.disk.close(file);
    return std::ranges::any_of(writes_, [&](const Writing& write) {
      return write.file == file && write.begin < at + size_bytes && at < write.end;
    });
  }

  Bench bench_;
  Random random_;
  std::size_t alignment_;
  std::array<std::array<std::byte, kBytesMax>, 4> buffers_{};
  std::vector<Writing> writes_;
  std::vector<Disk::SyncId> syncs_;
};

class SimDiskLife : public testing::TestWithParam<std::size_t> {};
INSTANTIATE_TEST_SUITE_P(Alignment, SimDiskLife, testing::Values(kPage, kSector, 100));

TEST_P(SimDiskLife, WhateverIsCalledDurableIsThereAfterAPowerFailure) {
  std::size_t durable = 0, not_durable = 0;
  for (std::uint64_t seed = 0; seed < 3 * kSeeds && !HasFailure(); ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    Life life(seed, GetParam());
    life.live(1 + seed % 60);
    life.crash_and_compare();
    durable += life.durable;
    not_durable += life.not_durable;
  }
  EXPECT_GT(durable, 1000u);
  EXPECT_GT(not_durable, 1000u);
}

}  // namespace
}  // namespace sluice::sim
