// A base is a snapshot (snapshot_file.h) whose content is the compactor's bytes and this trailer.
// So transfers and backups carry it, and the checksums of the pieces cover it.
#pragma once

#include <array>
#include <cstdint>

namespace sluice::segments {

struct BaseTrailer {
  static constexpr std::uint64_t kMagic = 0x3145'5341'4255'4C53;  // "SLUBASE1"

  std::uint64_t data_count = 0;   // the number of data entries before the mark
  std::uint64_t time_ns = 0;      // of the mark
  std::uint64_t again_at_ns = 0;  // when the compactor wants another pass; 0: never
  std::array<std::uint64_t, 2> notes{};
  std::uint64_t magic = kMagic;

  /// The base of a shorter pass ends before its mark, and may lack values that the entries up to
  /// the mark replace. Its next pass is due anyway, so `again_at_ns` holds a tag and the mark's
  /// index.
  static constexpr std::uint64_t kShortTag = 0xA5ED, kIndexBits = 48;
  void set_needed_index(std::uint64_t mark) { again_at_ns = kShortTag << kIndexBits | mark; }
  /// Returns 0 for the base of a whole pass.
  [[nodiscard]] std::uint64_t needed_index() const {
    return again_at_ns >> kIndexBits == kShortTag ? again_at_ns ^ kShortTag << kIndexBits : 0;
  }
  bool operator==(const BaseTrailer&) const = default;
};
static_assert(sizeof(BaseTrailer) == 48);

}  // namespace sluice::segments
