// Copies one log into another cluster, batch by batch. Each batch is sealed here for its one place
// in the target (wire/README.md, "Copies"), so no retry and no second copier can double it. After
// every doubt the copier looks where the target ends. It runs one task at a time, and the copiers
// of many logs run side by side.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "tools/backup/copy_place.h"

namespace sluice::tools::backup {

class Copier {
 public:
  /// `from`: entries of the source below it are left out; 0: none that it has.
  /// `if_last`: a target whose data ends here takes them, although it ends with no copy.
  Copier(LogAt source, Origin origin, LogAt target, ClusterId target_cluster, Index from,
         Index if_last)
      : source_(source),
        target_(target),
        origin_(origin),
        target_cluster_(target_cluster),
        from_(from),
        if_last_(if_last) {}

  /// Copies what one request takes of the entries up to `end`, which is committed. Returns the
  /// number of entries. Throws as Endpoint::run() does, and can go on after Unavailable.
  Task<std::uint64_t> step(Index end);

  /// Looks where the target ends, unless that is known. False: try again. Throws as step() does.
  Task<bool> locate();
  /// Doubts the place if somebody else has changed the target. It needs no source, and throws
  /// TakenOver after a hand-over.
  Task<> check_target();

  /// Gives the target the owner of the source, once it is known to be a copy. If the target
  /// refuses, it warns, and a later call tries again. Throws as step() does.
  Task<> copy_owner(GroupOwner owner);
  /// Likewise makes the target's tokens higher than those that the source may give after this one.
  Task<> copy_token(std::uint64_t last_token);

  /// The errors then say how to leave the group out.
  void set_one_of_all() { is_one_of_all_ = true; }
  /// Makes the next step look where the target ends: another command may have moved the copy on.
  void doubt() { sure_ = false; }
  /// From now on a step also notes the place when it has reached its `end`.
  void prepare_to_end() { ends_ = true; }
  /// Notes the place in the target now, and needs no source. False: a step has to find it first.
  Task<bool> note_place();
  /// True if the copy has the entries up to `end`, and no note is due.
  [[nodiscard]] bool has_reached(Index end) const {
    return next_ > end && !has_skipped_ && !note_is_due(end);
  }

  /// True if the target is as this copier has left it, if it ends at `last`.
  [[nodiscard]] bool has_left_it_at(Index last) const { return last == tip_.prev_index; }
  [[nodiscard]] bool is_located() const { return sure_; }
  /// The first index of the source that is not copied; 0: not known yet.
  [[nodiscard]] Index next() const { return next_; }
  /// The time of the batch that it read last; 0: none.
  [[nodiscard]] std::uint64_t time_ns() const { return time_ns_; }

 private:
  /// The notes in the target.
  enum class Notes : std::uint8_t {
    kCurrent,
    kBehind,   // copies follow them
    kMissing,  // no copy may go before new ones
  };

  /// Sends sealed batches, which end at `tip`. False: in doubt, so look where the target ends.
  Task<bool> send(std::span<const std::byte> batches, const Point& tip);
  Task<bool> append(std::span<const BatchView> originals);
  [[nodiscard]] bool has_copied_options(BatchView original) const;
  [[nodiscard]] Point add_options(const OptionsEntry& options, Bytes& batches) const;
  [[nodiscard]] Point add_gap(Sequence gap, const Point& tip, Bytes& batches) const;
  /// Appends a gap for the skipped entries, and the options that the source had after them. False:
  /// in doubt.
  Task<bool> stand_in_for_skipped();
  /// The copy goes on behind `last` of the source, although it has only the entries below `from`.
  void skip(Index from, const LastMissing& last);
  [[nodiscard]] std::uint64_t now_ns() const { return target_.at.cluster().io().boot_ns(); }
  [[nodiscard]] bool note_is_due(Index end) const;
  Task<std::optional<Index>> search_place(const client::LogEndOutcome& end, bool is_forced);
  Task<> find_place();
  [[noreturn]] void fail_as_handed_over(Index data_index) const;
  /// The target has refused the owner or the token.
  /// After the target has refused something.
  struct Pause {
    std::uint64_t length_ns = 0;  // 0: it has not
    std::uint64_t end_ns = 0;     // of now_ns()
  };
  void pause_after(Pause& pause, const char* what, const std::string& why) const;
  void skip_trimmed(const Piece& trimmed);

  LogAt source_, target_;
  Origin origin_;
  ClusterId target_cluster_;
  Index from_, if_last_;
  Index next_;
  Point tip_;                 // the target up to here has the source below next_
  Point source_tip_;          // the end of the last batch of the source that is done
  bool sure_ = false;         // the target ends at tip_, as far as is known
  bool fresh_ = false;        // it is empty, and begins wherever the source does
  bool has_skipped_ = false;  // entries before next_, which may have changed the options
  Sequence gap_;              // for them; 0: none is due
  OldCopyStart old_start_;    // of the source below next_
  Bytes last_options_;        // batches of the target after its last data, as of the last search
  bool is_one_of_all_ = false;
  bool has_place_ = false;  // the last search for it has succeeded
  bool ends_ = false;
  std::size_t piece_bytes_ = 0;  // of the last read for a step
  Notes notes_ = Notes::kCurrent;
  std::uint64_t noted_ns_ = 0;  // of now_ns()
  std::uint64_t tip_ns_ = 0;    // the time of the target's last batch
  std::uint64_t time_ns_ = 0;
  GroupOwner copied_owner_;
  std::uint64_t target_token_ = 0;  // the target's last one is no lower
  Pause owner_pause_, token_pause_;
};

}  // namespace sluice::tools::backup
