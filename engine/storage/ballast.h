// Holds space for metadata, on a filesystem that needs some to rename or to overwrite (btrfs).
//
// There the empty segments alone are no reserve: a full filesystem refuses to give one its name. So
// a stream keeps a few files that consist of metadata, and removes one when an operation finds no
// space. A data file would not do, because btrfs keeps the two kinds of space apart.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "engine/io/io.h"
#include "engine/io/metadata_io.h"

namespace sluice::storage {

class Ballast {
 public:
  static constexpr std::string_view kNamePrefix = "ballast-";
  /// A rename needed 2 MiB more than a full btrfs had, with nodes of 4 KiB and of 16 KiB.
  static constexpr std::size_t kFiles = 4, kFileBytes = 2u << 20;

  /// Finds the files that `directory` has. on_done: busy() has become false.
  Ballast(io::Io& io, const std::string& directory, std::function<void()> on_done);

  /// For a write of the start, before a Ballast exists: removes one file. Blocks. False: it cannot.
  [[nodiscard]] static bool release_now(io::Io& io, const std::string& directory);

  /// Begins to remove a file, unless it is busy(). False: there is none, or its removal has just
  /// failed, so waiting is in vain.
  [[nodiscard]] bool release();
  /// Begins to make a missing file, unless it is busy() or that has just failed.
  void refill();

  [[nodiscard]] bool busy() const { return removed_.pending() || poll_.pending(); }
  /// True from a release until all files are back. The log must not grow into their space.
  [[nodiscard]] bool lacks_space() const { return lacks_space_; }
  /// Returns why a file cannot be made (errno), once for each series of failures. Otherwise 0. A
  /// lack of space is no failure.
  [[nodiscard]] int take_error() { return std::exchange(untold_error_, 0); }

 private:
  void on_removed(std::int32_t result);
  void on_poll(std::int32_t result);

  io::Io& io_;
  io::MetadataIo* metadata_;
  std::function<void()> on_done_;
  std::vector<std::string> present_, missing_;  // paths
  bool lacks_space_ = false;
  bool fails_ = false;  // since the last file was made
  int untold_error_ = 0;
  std::uint64_t refill_after_ns_ = 0, release_after_ns_ = 0;
  io::Completion removed_{io::Completion::bind<&Ballast::on_removed>(this)};
  io::Completion poll_{io::Completion::bind<&Ballast::on_poll>(this)};
};

}  // namespace sluice::storage
