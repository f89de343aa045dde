// The options of a run of the floor.
#pragma once

#include <cstdint>
#include <string>

namespace sluice::floor {

struct Options {
  std::uint32_t entry_bytes = 256;
  /// Closed loop: entries without a commit at any time. Open loop: the most there may be.
  std::uint32_t outstanding = 256;
  /// Most payload of a batch. A write or a send takes several batches.
  std::uint32_t batch_bytes_max = 1u << 20;
  double seconds = 5;
  double warmup_seconds = 1;
  /// Most writes in flight on each of the three disks, 1 to 4.
  std::uint32_t disk_depth = 1;
  /// A write besides those in flight begins only with this much pending.
  std::uint32_t deeper_bytes = 256u << 10;
  /// A closed loop makes its entries in so many parts, and each leaves before the next is made.
  std::uint32_t parts = 1;
  /// A process looks for completions for so long before it sleeps.
  std::uint32_t poll_us = 0;
  /// Entries per second of the open loop; 0: closed loop.
  double rate = 0;
  /// Size of the file that each process overwrites again and again.
  std::uint64_t file_bytes = 256ull << 20;
  /// The files are only allocated, like the segments of a node whose disk is the limit.
  bool no_zeros = false;
  /// A fourth process makes the entries, and sends them to the leader.
  bool client = false;
  std::string data_dir;
};

}  // namespace sluice::floor
