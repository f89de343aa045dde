// An Io that knows the free space of its disks, and controls the space of a file on disk and in the
// page cache. Ask for it with dynamic_cast.
#pragma once

#include <cstdint>
#include <optional>

#include "engine/io/io.h"

namespace sluice::io {

class SpaceIo {
 public:
  virtual ~SpaceIo() = default;
  /// Returns nothing if the filesystem does not tell.
  [[nodiscard]] virtual std::optional<std::uint64_t> free_bytes(const char* path) = 0;
  /// Frees the blocks of a part of the file, which then reads as zeros. It ends with -EOPNOTSUPP
  /// where the filesystem cannot.
  virtual void punch_hole(Completion& completion, Handle file, std::uint64_t offset,
                          std::uint64_t size_bytes) = 0;
  /// True if the open file still has a name, such as an operator's hard link.
  [[nodiscard]] virtual bool has_name(Handle /*file*/) { return false; }
  /// Reads of this handle bring no more into the page cache than they ask for. It does not block.
  virtual void end_read_ahead(Handle /*file*/) {}
};

}  // namespace sluice::io
