// Cuts the primary's replication stream into pieces. It does no IO, and parses nothing: the offsets
// that ROLE names are ends of whole commands.
#pragma once

#include <algorithm>
#include <cstdint>
#include <deque>
#include <optional>
#include <string>
#include <string_view>

#include "tools/listeners/redis/log/entry.h"
#include "tools/listeners/redis/proxy/buffer.h"

namespace sluice::redis {

class Cutter {
 public:
  /// The stream of this claim begins at `offset`.
  Cutter(std::uint64_t claim_id, std::uint64_t offset)
      : claim_id_(claim_id), taken_(offset), last_cut_(offset) {}

  void add(std::string_view bytes) { bytes_.append(bytes); }

  /// A whole command ends at `offset`. Its bytes may come later.
  void cut(std::uint64_t offset) {
    if (offset <= last_cut_) return;
    last_cut_ = offset;
    cuts_.push_back(offset);
  }

  struct Taken {
    std::string entry;
    std::uint64_t end = 0;  // the offset after it
    bool is_last = false;
  };
  /// Returns the next entry, with up to `bytes_max` of the stream. Bytes after the last cut wait.
  [[nodiscard]] std::optional<Taken> take(std::size_t bytes_max) {
    if (cuts_.empty()) return std::nullopt;
    const std::size_t size = std::min<std::uint64_t>(cuts_.front() - taken_, bytes_max);
    if (size > bytes_.size()) return std::nullopt;
    const Piece piece{.id = claim_id_,
                      .offset = taken_,
                      .is_last = taken_ + size == cuts_.front(),
                      .bytes = bytes_.view().substr(0, size)};
    Taken taken{encode(piece), taken_ + size, piece.is_last};
    bytes_.consume(size);
    taken_ += size;
    if (piece.is_last) cuts_.pop_front();
    return taken;
  }

  [[nodiscard]] std::uint64_t taken() const { return taken_; }
  [[nodiscard]] std::uint64_t received() const { return taken_ + bytes_.size(); }
  [[nodiscard]] std::uint64_t last_cut() const { return last_cut_; }

 private:
  std::uint64_t claim_id_;
  std::uint64_t taken_;
  std::uint64_t last_cut_;
  Buffer bytes_;
  std::deque<std::uint64_t> cuts_;
};

}  // namespace sluice::redis
