// Tells if the writes of the log are bandwidth-bound, that is limited by their bytes and not by the
// flushes that make them durable. If they are, segments are not zero-filled.
//
// Zeros make flushes cheaper. A write to blocks that the filesystem has only allocated changes its
// metadata too, and takes two or three flushes instead of one. But with zeros each byte is written
// twice. That pays for small writes, and costs more than it saves if the disk's bandwidth is the
// limit.
//
// Writes are bandwidth-bound if they are large and take three times as long as the fastest recent
// write, which may have been nothing but a flush.
//
// Size alone does not decide: while a slow flush lasts, more records gather for the next write. The
// time that a write waits behind others of the same log does not count, since it depends on how
// many are in flight. Under the fsync policies interval and never, writes contain no flush. Zeros
// save little there, so the answer matters little.
#pragma once

#include <algorithm>
#include <array>
#include <cstdint>
#include <utility>

namespace sluice::storage {

class WriteLoad {
 public:
  static constexpr std::uint64_t kLargeBytes = 128u << 10;
  /// Without a journal, zeros save a write of metadata but no flush. Skipping them at 256 x 256 B
  /// on a disk of 400 MB/s gave 1.2 to 1.5 times the entries/s, and 0.9 times with a journal.
  static constexpr std::uint64_t kLargeBytesWithoutJournal = 24u << 10;
  /// How many times as long as the fastest write. The limit lies between the loads that gain by
  /// zeros and those that lose. Measured with three nodes on one disk (N x B: N entries of B bytes
  /// wait for an answer; times: of the fastest of 1,500 writes):
  ///
  ///   load                                        times   entries/s with zeros
  ///   64 x 256 B                                  2       21 to 42 % more
  ///   256 x 256 B, 256 x 512 B                    2       3 % fewer to 20 % more
  ///   1,024 x 256 B, 256 x 1 KiB, 16 x 16 KiB     4 to 8  5 to 21 % fewer, p99 up to twice as long
  static constexpr std::uint64_t kTimesLeast = 3;
  /// The means cover about this many writes; newer ones count more. With fewer writes the answer is
  /// no.
  static constexpr std::uint64_t kMemory = 64;
  /// The fastest write is one of the last kWindow to 2 * kWindow. Older ones are forgotten, since
  /// the disk may have been limited to a number of operations a second meanwhile.
  ///
  /// The window is long because few writes show how long a flush takes: the small ones after a
  /// start, and those onto zeros. If only large writes without zeros are left in it, the load no
  /// longer counts as bandwidth-bound. It then gets zeros for one segment, and writes onto these
  /// show the flush again.
  static constexpr std::uint64_t kWindow = 16'384;

  /// A write is large from `large_bytes` on.
  explicit WriteLoad(std::uint64_t large_bytes) : large_bytes_(large_bytes) {}

  /// Call it for each write when it ends.
  void record(std::uint64_t size_bytes, std::uint64_t submitted_ns, std::uint64_t done_ns) {
    const std::uint64_t ns = done_ns - submitted_ns;
    const std::uint64_t busy_ns =
        done_ns - std::max(submitted_ns, std::exchange(done_ns_, done_ns));
    if (writes_++ % kWindow == 0) least_ns_ = {ns, writes_ == 1 ? ns : least_ns_[0]};
    least_ns_[0] = std::min(least_ns_[0], ns);
    // The first writes count alike, or the first of all would outweigh the next ones.
    const auto weight = static_cast<double>(std::min(writes_, kMemory));
    mean_bytes_ += (static_cast<double>(size_bytes) - mean_bytes_) / weight;
    mean_busy_ns_ += (static_cast<double>(busy_ns) - mean_busy_ns_) / weight;
  }

  /// True if the writes are bandwidth-bound.
  [[nodiscard]] bool bytes_bound() const {
    const auto least_ns = static_cast<double>(std::min(least_ns_[0], least_ns_[1]));
    return writes_ >= kMemory && mean_bytes_ >= static_cast<double>(large_bytes_) &&
           mean_busy_ns_ >= static_cast<double>(kTimesLeast) * least_ns;
  }

 private:
  std::uint64_t large_bytes_;
  std::uint64_t writes_ = 0;
  std::array<std::uint64_t, 2> least_ns_{};  // fastest write of this window, and of the last one
  std::uint64_t done_ns_ = 0;                // end of the newest write
  double mean_bytes_ = 0, mean_busy_ns_ = 0;
};

}  // namespace sluice::storage
