// Which file operation is due, one at a time: making, preparing and retiring segment files.
//
// Each task below is a fixed sequence of steps. A crash may fall between any two of them, and of
// the directory's changes since the last kSyncDirectory each may be lost or kept on its own:
//
//   list     manifest to copy a, to copy b           left: the old manifest or the new one, and
//                                                    both describe the files that are there
//   clean    sync directory, unlink rubbish...,      left: rubbish, which the next start unlinks
//            sync directory
//            (The first sync also without rubbish: a killed process may have left a name in memory
//            alone. A power failure that took it, and kept that of the next segment or the end of
//            a file that a stub stands for, would leave a gap, which passes for a lost file.)
//   retire   (see below) what the manifest does not  left: the same. If one of them stayed until
//            name                                          this process has taken over, a later
//                                                          manifest would name it again
//   sync     sync found segments...                  left: nothing changed
//   make     create spare-N.tmp, allocate, zeros     left: spare-N.tmp: the next start goes on with
//            (maybe not to the end), sync,           one of them, the others are rubbish
//            rename to spare-N                       left: either name, both harmless
//   prepare  header into spare-N, sync               left: spare-N, with or without a header
//            rename to EPOCH.segment, sync directory left: either name. Under the new one the
//                                                    header is durable already, so whoever has a
//                                                    segment's name has a valid header (S34)
//            manifest to copy a, to copy b           left: a segment that the manifest names or
//            not;
//                                                    it is empty. (Before this process has taken
//                                                    over, the manifest names none of its segments)
//   stub     create spare-N.tmp, manifest to copy a, left: spare-N.tmp: rubbish
//            to copy b, header and stub,
//            sync, rename it to EPOCH.segment, which left: the old file or the stub: both say the
//            exists, sync directory                        same of the chunks around them
//            or create it as spare-N, and exchange   left: the same, and spare-N: the old file, or
//            the two names                                 the stub, which is rubbish by its size
//   hold     create spare-N, two blocks of zeros,    left: spare-N, which is rubbish by its size
//            for the next stub
//   retire   rename EPOCH.segment to spare-N or      left: either name or none. Nobody misses the
//            unlink it, sync directory               file: see SegmentLog::on_durable()
//
// A segment counts as prepared after the directory was synced, not before (S33); a retired one
// counts as a spare after its directory sync, so that a new epoch is never written into a file that
// might get its old name back.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "segments/segment_log.h"
#include "segments/segment_table.h"
#include "wire/ids.h"

namespace sluice::segments {

class FilePlan {
 public:
  struct Found {
    std::vector<std::string> rubbish = {};
    std::vector<std::string> spares = {};
    std::string unfinished = {};      // spare-N.tmp to go on with; empty: none
    std::vector<Epoch> unused = {};   // segments whose files are to be spares
    std::vector<Epoch> to_sync = {};  // segments whose chunks were read but may not be durable yet
    bool any = false;                 // names were found, which may not be durable either
    Manifest manifest = {};           // as it was found
    Manifest wanted = {};             // as it is to be before anything is removed
  };
  FilePlan(const Options& options, const StreamBase& base, Found found);

  /// Wants EPOCH.segment; kPrepared says when it may be used. One at a time. It is made from a
  /// spare when the reserve is whole: on a full disk the next start can use a spare, but not a
  /// segment that has its epoch.
  void prepare(Epoch epoch);
  /// A chunk waits for the segment: it is made from any spare, and before this process takes over.
  void hurry() { hurried_ = true; }
  /// The log has so many segments. Retention lets it exceed its limit by a sixteenth and then frees
  /// that at once, and the cleaner frees up to an eighth more. Where writes are padded, these bytes
  /// lie in more files than their share. As spares the files take no more space than before, and
  /// the log grows into them again.
  void note_log_size(std::size_t segments) { spares_of_trim_ = segments / 4; }
  /// So many more files may be unlinked, or replaced by a stub, only because there are enough
  /// spares. The others wait under their names. Until the first call there is no limit.
  void allow_unlinks(std::size_t count) { unlinks_allowed_ = count; }
  [[nodiscard]] std::size_t retiring_count() const { return retiring_.size(); }
  /// Those of them that are whole segments, and so can become spares.
  [[nodiscard]] std::size_t reusable_count() const;
  /// Spares beyond the reserve.
  [[nodiscard]] std::size_t surplus_spares() const;
  /// Unlinks up to `count_max` spares that the reserve does not need. Returns how many.
  std::size_t give_back_spares(std::size_t count_max = ~std::size_t{0});

  /// The files of the segments up to this one are unlinked when they retire.
  void set_erase_to(Epoch epoch) { erase_to_ = epoch; }
  /// True if one of these waits for that, or a spare does.
  [[nodiscard]] bool has_files_to_erase() const {
    return !rubbish_.empty() || std::ranges::any_of(retiring_, [this](const Retired& retired) {
      return retired.epoch <= erase_to_;
    });
  }

  /// As in SegmentLog.
  void set_other_is_full(bool is_full) { other_is_full_ = is_full; }

  /// What this process has written so far takes its place in the stream: behind segment `kept`,
  /// instead of whatever follows that one. Chunks up to `durable_seq` are on stable storage.
  void take_over(Epoch kept, ChunkSeq durable_seq);
  /// For the next manifest.
  void note_durable(ChunkSeq seq) { manifest_.durable_seq = std::max(manifest_.durable_seq, seq); }

  /// The file of `epoch` holds nothing that is needed, and a durable chunk or a stub says so.
  void retire(const SegmentInfo& segment);

  /// Replaces the file of `segment` by a stub (README.md, "Stubs"). One at a time. kStubLeft says
  /// when it is done; without space it is given up.
  ///   last    the last chunk that it stands for
  ///   oldest  the oldest segment that is needed
  ///   record  a StubRecord
  /// keeps_file: the segment's file becomes a spare, if one is wanted.
  void leave_stub(const SegmentInfo& segment, ChunkSeq last, Epoch oldest,
                  std::span<const std::byte> record, bool keeps_file = false);
  [[nodiscard]] bool leaves_stub() const { return stub_.has_value(); }
  /// Makes the file of the next stub ahead, so that this stub needs no free block. It is removed
  /// when the reserve is whole.
  void want_stub_file() { stub_file_wanted_ = !has_stub_file() && !stub_file_refused_; }
  [[nodiscard]] bool has_stub_file() const { return !stub_file_.empty(); }
  /// As in SegmentLog.
  [[nodiscard]] bool keeps_room_for_stub() const { return spare_given_up_ && !reserve_is_whole(); }
  /// False: it was begun, and will be there before the file's turn to be retired.
  [[nodiscard]] bool cancel_stub();

  [[nodiscard]] std::optional<FileStep> next_step();
  [[nodiscard]] std::span<const std::byte> header_bytes() const;

  /// What the end of a step made true.
  enum class Event : std::uint8_t {
    kNone,
    kPrepared,   // the segment that prepare() asked for is ready
    kSynced,     // everything in Found::to_sync is on stable storage
    kTakenOver,  // as take_over() asked
    kStubLeft,   // as leave_stub() asked
  };
  [[nodiscard]] Event step_done();

  /// SegmentLog::skip_zeros().
  [[nodiscard]] bool skip_zeros();
  /// True: a spare was given up, so that a stub may find space now.
  bool step_failed_no_space();
  void exchange_failed();
  void retry_steps() { out_of_space_ = stalled_ = stub_file_refused_ = false; }
  [[nodiscard]] bool out_of_space() const { return out_of_space_; }
  /// A step other than making a spare found no space. It waits for retry_steps().
  [[nodiscard]] bool stalled() const { return stalled_; }
  /// Like stalled(), but until the task ends. Meanwhile no spare becomes a segment.
  [[nodiscard]] bool held_up() const { return held_up_; }
  [[nodiscard]] std::size_t spare_count() const { return spares_.size(); }

 private:
  enum class Task : std::uint8_t {
    kNone,
    kList,
    kClean,
    kSync,
    kMake,
    kPrepare,
    kRetire,
    kStub,
    kHold
  };
  struct Retired {
    Epoch epoch;
    bool reusable = false;
  };
  /// A spare on its way; survives a full disk, so that it goes on where it stopped.
  struct Unfinished {
    std::uint64_t number = 0;
    bool created = false;
    bool found = false;      // a process before made it, and this one did not go on with it yet
    bool allocated = false;  // or cannot be
    bool zeros_suffice = false;
    std::uint64_t zeroed_bytes = 0;
    bool synced = false;
  };
  struct alignas(kBlockBytes) Blocks {
    std::byte bytes[2 * kBlockBytes];
    [[nodiscard]] std::span<std::byte> first() { return std::span(bytes).first(kBlockBytes); }
    [[nodiscard]] std::span<std::byte> second() { return std::span(bytes).subspan(kBlockBytes); }
  };
  struct Stub {
    Epoch epoch;
    std::string name;  // while it is made
    std::unique_ptr<Blocks> bytes;
    bool keeps_file = false;  // the segment's file gets `name`
    bool was_held = false;    // its file was made ahead
  };

  [[nodiscard]] Task choose() const;
  [[nodiscard]] bool reserve_is_whole() const;
  [[nodiscard]] bool wants_segment() const {
    return wanted_ && (taken_over_ || hurried_ || prepared_ == Epoch{});
  }
  [[nodiscard]] FileStep current_step();
  [[nodiscard]] FileStep list_step(bool second);
  [[nodiscard]] FileStep clean_step() const;
  [[nodiscard]] FileStep make_step();
  [[nodiscard]] FileStep prepare_step();
  [[nodiscard]] FileStep retire_step();
  [[nodiscard]] FileStep stub_step();
  [[nodiscard]] FileStep hold_step();
  Event hold_done();
  Event list_done();
  Event clean_done();
  Event sync_done();
  Event make_done();
  Event prepare_done();
  Event retire_done();
  Event stub_done();
  bool give_up_stub();
  bool give_up_unfinished();
  void give_up_found();
  bool give_up_spare();
  [[nodiscard]] bool is_reusable(const SegmentInfo& segment) const;
  [[nodiscard]] bool has_enough_spares() const;
  void end_task();

  const Options& options_;
  StreamBase base_;
  Manifest manifest_;        // the next one, but for its counter
  bool list_due_;            // it is to be written
  bool takes_over_ = false;  // ... to say that this process takes over
  bool taken_over_ = false;
  bool hurried_ = false;
  bool other_is_full_ = false;
  Epoch erase_to_;
  Epoch prepared_;  // newest segment of this process; 0: none
  std::vector<std::string> rubbish_;
  bool names_due_ = false;  // the directory's sync of kClean
  std::vector<Epoch> to_sync_;
  std::deque<std::string> spares_;
  std::size_t unlinks_allowed_ = ~std::size_t{0};
  std::size_t spares_of_trim_ = 0;  // kept beyond Options::spare_segments_max
  std::uint64_t next_spare_number_ = 1;
  std::optional<Epoch> wanted_;  // see wants_segment()
  std::deque<Retired> retiring_;
  std::size_t unused_left_ = 0;  // so many at its front are Found::unused
  std::optional<Unfinished> unfinished_;
  bool zeros_needed_ = false;  // what was allocated turned out not to be there
  std::unique_ptr<Blocks> header_;
  std::optional<Stub> stub_;
  std::string stub_file_;      // see want_stub_file(); empty: none
  std::string new_stub_file_;  // of kHold
  bool stub_file_wanted_ = false;
  bool stub_file_refused_ = false;  // until retry_steps()
  bool spare_given_up_ = false;     // for a stub; since then neither a stub nor a spare was made

  Task task_ = Task::kNone;
  int phase_ = 0;              // of kList, kPrepare, kRetire, kStub, kHold
  std::string retired_as_;     // kRetire: name of the new spare; empty if the file is unlinked
  FileStep::Kind kind_{};      // of the step that was handed out last
  bool step_out_ = false;      // a step was handed out and not answered yet
  bool out_of_space_ = false;  // no spares are made until retry_steps()
  bool held_up_ = false;       // the task has stalled, and has not ended yet
  bool stalled_ = false;       // nor does the task go on: it is its step that failed
};

}  // namespace sluice::segments
