// Reads parts of the files in a shard's index/, one at a time. The last file stays open for a tick.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <span>
#include <string>
#include <vector>

#include "engine/upkeep/context.h"

namespace sluice::upkeep {

class IndexReader {
 public:
  /// `bytes` are fewer than were asked for if the file ends before, or a read fails. They are
  /// valid until the next read(). Not called after stop(). Not called if descriptors or memory have
  /// run out either: that is no damage, and the caller asks again after tick().
  using Done = std::function<void(std::span<const std::byte> bytes)>;

  IndexReader(Context& context, Done done);
  ~IndexReader() { close(); }

  [[nodiscard]] bool may_read() const { return gone() && !paused_ && !stopping_; }
  /// Precondition: may_read().
  void read(std::string name, std::uint64_t offset, std::size_t size_bytes);
  /// The next read opens its file again, which may have been replaced. Precondition: gone().
  void close();
  void tick();

  /// Run the Io until gone().
  void stop() { stopping_ = true; }
  [[nodiscard]] bool gone() const { return !opened_.pending() && !read_.pending(); }

 private:
  void on_opened(std::int32_t result);
  void read_more();
  void on_read(std::int32_t result);
  void end(int error);

  Context& context_;
  Done done_;
  std::string name_, path_;
  io::Handle file_ = io::Handle::kNone;
  std::uint64_t offset_ = 0;
  std::vector<std::byte> bytes_;
  std::size_t filled_ = 0;
  bool paused_ = false;  // until the next tick
  bool used_ = false;    // the file, since the last tick
  bool stopping_ = false;
  io::Completion opened_{io::Completion::bind<&IndexReader::on_opened>(this)};
  io::Completion read_{io::Completion::bind<&IndexReader::on_read>(this)};
};

}  // namespace sluice::upkeep
