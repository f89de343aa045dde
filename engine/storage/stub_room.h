// On a full disk, a stream removes a spare to make room for a stub. That room also fits a spare of
// another stream exactly. The first stream removes no second spare, so it would wait for ever.
#pragma once

#include <atomic>
#include <cstdint>
#include <string>
#include <utility>

#include "engine/io/space_io.h"

namespace sluice::storage {

/// One for each stream.
class StubRoom {
 public:
  /// The number of a node's streams that keep room.
  using Keepers = std::atomic<std::uint32_t>;

  /// Both outlive this. If one is null, no room is kept.
  StubRoom(Keepers* keepers, io::SpaceIo* space) : keepers_(keepers), space_(space) {}
  StubRoom(const StubRoom&) = delete;
  StubRoom& operator=(const StubRoom&) = delete;
  ~StubRoom() { keep(false); }

  void keep(bool keeps) {
    if (std::exchange(keeps_, keeps) == keeps || keepers_ == nullptr) return;
    keeps ? ++*keepers_ : --*keepers_;
  }

  /// True if another stream keeps room, and `directory` has less than `bytes` free. A stream that
  /// keeps room has made its own, and two of them would wait for each other.
  [[nodiscard]] bool is_needed_by_another(const std::string& directory, std::uint64_t bytes) const {
    if (keeps_ || keepers_ == nullptr || space_ == nullptr || *keepers_ == 0) return false;
    return space_->free_bytes(directory.c_str()).value_or(bytes) < bytes;
  }

 private:
  Keepers* keepers_;
  io::SpaceIo* space_;
  bool keeps_ = false;
};

}  // namespace sluice::storage
