// Makes the trimmed entries of compacted logs leave the files of a shard (Config::erase_period_ns).
//
// The first trim begins an erasure of the stream (segments/README.md, "Erasure"). For half a period
// it only waits, because most segments die by themselves. Then the cleaner rewrites the rest. Trims
// in between belong to the next erasure. A file has the time, so restarts do not put it off.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "engine/state/context.h"
#include "engine/state/file.h"
#include "wire/figures.h"

namespace sluice::state {

class Eraser {
 public:
  explicit Eraser(Context& context) : context_(context) {}

  /// Blocks.
  void start();
  void tick();
  void read(Figures& figures) const;
  [[nodiscard]] bool gone() const { return task_.done(); }

 private:
  [[nodiscard]] std::string directory() const;
  [[nodiscard]] std::string path() const;
  [[nodiscard]] std::uint64_t wait_ns() const { return context_.config.erase_period_ns / 2; }
  [[nodiscard]] bool has_room() const;
  void advance();
  Task load();
  Task save();

  Context& context_;
  bool is_wanted_ = false;               // by a trim that no erasure covers
  std::optional<std::uint64_t> due_ns_;  // by Io::boot_ns(); nothing: there is no erasure
  bool has_begun_ = false;
  bool is_saved_ = true;
  std::uint64_t step_after_ns_ = 0;
  Task task_;
};

}  // namespace sluice::state
