// When the entries of a log were appended, as far as a retention by age has to know it: the time
// stamps of some batches, spread over the log.
//
// A stamp is the word of a leader's clock, and that can be wrong. The order of the log is right: an
// entry is as old as each one behind it, or older. So a stamp that cannot be true says nothing, and
// the next one decides for the entries before it, too. After a stamp from the future only a trim
// decides: such an entry may be new, and clients choose the stamps of copies.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <vector>

#include "wire/ids.h"

namespace sluice::segments {

class TimeIndex {
 public:
  /// So far the clocks of healthy nodes may be apart.
  static constexpr std::uint64_t kClockErrorNsMax = 60'000'000'000;
  static constexpr std::size_t kSamplesMax = 128;

  /// A batch that ends at `last` is appended, whose leader's clock showed stamp_ns (since 1970).
  void append(Index last, std::uint64_t stamp_ns) {
    const bool late = apart(stamp_ns, newest_.stamp_ns) >= kSpacingNs;
    if (late || apart(newest_.stamp_ns, sampled_ns_) >= kSpacingNs) sample_newest();
    newest_ = {last.next(), stamp_ns};
  }
  /// The same for a batch of kind kTrim.
  void append_trim(Index last, std::uint64_t stamp_ns);
  /// The same for an entry that was appended before the last one.
  void insert(Index index, std::uint64_t stamp_ns);
  /// The entries from `from` on are gone.
  void truncate_from(Index from);
  /// The entries below `first` are gone.
  void trim_to(Index first);

  /// All entries below the returned index were appended before `before_ns`. Others may have been,
  /// too: of a log that was filled evenly, those of a 32nd of its age. Index 0: none is known to be
  /// so old.
  ///   now_ns  the right time; a stamp beyond it is wrong
  [[nodiscard]] Index end_of_older(std::uint64_t before_ns, std::uint64_t now_ns) const;
  /// True if the age of the last entries is not known, and since `since_ns` there was no trim and
  /// no entry with a known age. They never expire unless a trim follows them.
  [[nodiscard]] bool lacks_time(std::uint64_t since_ns, std::uint64_t now_ns) const;
  /// Every stamp below the returned index is before `before_ns`. The last of these entries has the
  /// latest stamp, and `is_wanted` accepts it. Index 0: no such entry is known.
  [[nodiscard]] Index end_of_earlier_stamps(std::uint64_t before_ns,
                                            const std::function<bool(Index)>& is_wanted) const;
  /// The entry at `index` was appended at the returned time or before. At most `now_ns`.
  [[nodiscard]] std::uint64_t latest_stamp_of(Index index, std::uint64_t now_ns) const;

 private:
  struct Stamp {
    Index end;
    std::uint64_t stamp_ns = 0;  // of the entry before `end`
  };
  /// It stands for the entries since the sample before.
  struct Sample : Stamp {
    std::uint64_t peak_ns = 0;        // the latest stamp before a step back; 0: they only rise
    std::uint64_t since_trim_ns = 0;  // the latest stamp from their last trim on; 0: they have none
    [[nodiscard]] std::uint64_t latest_ns() const { return std::max(stamp_ns, peak_ns); }
  };
  static constexpr std::uint64_t kSpacingNs = 1'000'000'000;
  /// 2026-01-01: no entry is older. Clocks without a battery begin at 1970, or when they were made.
  static constexpr std::uint64_t kOldestNs = 1'767'225'600'000'000'000;

  [[nodiscard]] static std::uint64_t apart(std::uint64_t a, std::uint64_t b) {
    return a > b ? a - b : b - a;
  }
  /// The last sample before `before_ns` whose stamp can be true; `end` 0: none.
  [[nodiscard]] Stamp last_true(std::uint64_t before_ns, std::uint64_t now_ns) const;
  void sample_newest();
  void drop_sample();

  std::vector<Sample> samples_;   // by index
  std::uint64_t sampled_ns_ = 0;  // of the last one; 0: there is none
  std::uint64_t trimmed_ns_ = 0;  // the stamp of the last trim
  Stamp newest_;                  // end 0: not known
};

}  // namespace sluice::segments
