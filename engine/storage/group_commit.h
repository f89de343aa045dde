// Group commit: one write makes durable what all groups of a shard appended since the last one.
//
// Records go into the open chunk. At the end of each round of the loop, write_policy.h decides if
// the chunk is written, or collects further records. So chunks grow with the load.
//
// A chunk is stable when the node may act upon it: acknowledge it, or count it for a majority. All
// chunks before it are stable then, too. The fsync policy says when that is:
//
//   policy    a chunk is stable                it is durable
//   always    when its write completed         at the same time: the write has RWF_DSYNC
//   interval  when its write completed         after a sync, which begins within the interval
//   never     when its write completed         after a sync, which begins with the next segment,
//                                              since old segments are retired only after it
//
// Votes and the directory ids of peers (peer_directories.h) are the exception. They count only when
// they and all chunks before them are durable, and a sync begins at once for them (segment_sync.h).
// Otherwise a power failure could take back a vote: its chunk is lost, or recovery cuts the log at
// a lost chunk before it. The node could then vote twice in one term, and two leaders would
// overwrite each other's entries.
//
// The policy can change at any time. A durable write says nothing about earlier chunks, so after a
// change to `always` no chunk is stable until a sync has covered those.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "engine/config.h"
#include "engine/io/io.h"
#include "engine/io/metadata_io.h"
#include "engine/storage/disk_scheduler.h"
#include "engine/storage/flush_time.h"
#include "engine/storage/obstacles.h"
#include "engine/storage/segment_preparer.h"
#include "engine/storage/segment_sync.h"
#include "engine/storage/segment_wait.h"
#include "engine/storage/stage_times.h"
#include "engine/storage/stall_watch.h"
#include "engine/storage/tail.h"
#include "engine/storage/write_policy.h"
#include "engine/storage/write_time.h"
#include "segments/segment_log.h"

namespace sluice::storage {

struct CommitCounters {
  std::uint64_t chunks_written = 0;
  std::uint64_t flushes = 0;  // durable writes, and syncs of a segment
  std::uint64_t bytes_written = 0;
  std::uint64_t write_ns = 0;  // sum over the chunks
  std::uint64_t flush_ns = 0;  // sum over the flushes
  // These three are as of the last tick.
  /// Records waited so long for a segment (segment_wait.h), or for a call that blocked the thread.
  std::uint64_t stalled_ns = 0;
  /// The times of the steps of SegmentPreparer and of those calls: the sum of the squares, and the
  /// sum.
  std::uint64_t file_operations_us2 = 0, file_operations_ns = 0;
};

class GroupCommit : private SegmentPreparer::Events {
 public:
  class Events {
   public:
    virtual ~Events() = default;
    /// All chunks up to `seq` are stable. Also called with the same `seq` again if there may be
    /// room for records that found none.
    virtual void on_chunks_stable(ChunkSeq seq) = 0;
    /// A write or a sync failed. The log on disk cannot be trusted any more, so the node must stop
    /// for good (S35).
    virtual void on_commit_failed(const std::string& why) = 0;
    /// The chunk is complete, and its write begins. Its bytes are valid during the call.
    virtual void on_chunk_closed(const segments::ChunkWrite&) {}
  };

  struct Options {
    std::string directory;  // of the shard
    bool direct = true;     // O_DIRECT
    segments::Options segments;
    FsyncPolicy fsync;
    std::uint32_t writes_inflight_max = 4;
    std::uint64_t tail_bytes = 64u << 20;       // memory for the newest chunks (tail.h)
    std::uint64_t deep_bytes = 256u << 10;      // a chunk of this size is written beside others
    StubRoom::Keepers* room_keepers = nullptr;  // of the node
    DiskBoard* disk = nullptr;                  // of the streams on the same disk
    std::uint64_t catch_up_bytes_per_s = 128u << 20;
    std::optional<WritePolicy::Mode> small_writes{};  // if it is empty, trials decide
  };

  /// What can change while the stream is open. Config has the meanings.
  struct Tuning {
    std::uint32_t writes_inflight_max = 4;
    std::uint32_t commit_bytes = 0;
    std::optional<std::uint64_t> commit_wait_ns{};
    std::uint64_t catch_up_bytes_per_s = 128u << 20;
    bool operator==(const Tuning&) const = default;
  };

  GroupCommit(io::Io& io, Options options, segments::StreamEnd end, Events& events);

  void tune(const Tuning& tuning);
  /// Before a weak policy, the run mark has to say so on the disk (run_mark.h).
  void set_fsync(FsyncPolicy policy);
  [[nodiscard]] FsyncPolicy fsync() const { return options_.fsync; }
  /// True if the policy is `always`, and no chunk of a weaker one waits for a sync.
  [[nodiscard]] bool has_only_durable_writes() const {
    return options_.fsync.kind == FsyncPolicy::Kind::kAlways && sync_.all_synced();
  }

  /// Makes room for a record of `size_bytes`: writes the open chunk and opens the next one if
  /// needed.
  enum class Room : std::uint8_t {
    kYes,
    kLater,    // retry when a write completes, a segment is ready, or a slow reader is cut off
    kNoSpace,  // the disk is full
  };
  /// What a record is for. On a full disk it decides how much of the reserve the record may use
  /// (README.md, "A full disk").
  enum class Use : std::uint8_t {
    kClients,         // entries that a leader takes from clients: nothing
    kFollowing,       // entries that a leader has taken: a part
    kSmall,           // small writes that lead out (group/reserve_use.h): a part of their own
    kSmallFollowing,  // those that a leader has taken: a little more
    kOwn,  // votes, trims, members, the first entry of a term: all but what a start needs
  };
  [[nodiscard]] Room make_room(std::size_t size_bytes, Use use = Use::kOwn);

  /// The cleaner moves records into the reserve, and needs the room that it has counted on.
  void set_cleaning(bool cleaning) { cleaning_ = cleaning; }
  [[nodiscard]] bool cleaning() const { return cleaning_; }

  /// True if there is no room even for the node's own records, or if an awaited operation made no
  /// progress since the last tick.
  [[nodiscard]] bool blocked() const { return stall_.blocked(); }
  /// True if the disk is full: there is no room for entries of clients.
  [[nodiscard]] bool full() const { return log_.reserve_is_short(); }

  /// Append a record to the open chunk. No IO. Precondition: make_room() said kYes for its size.
  segments::SegmentLog::Placed append_batch(BatchView batch);
  /// A batch that is in its group's log already, and moves here.
  segments::SegmentLog::Placed append_moved(BatchView batch);
  segments::Location append_hard_state(GroupId group, Term term, NodeId vote);
  segments::Location append_trim(GroupId group, const segments::TrimPoint& point);
  segments::Location append_log_start(GroupId group, const segments::TrimPoint& point);
  segments::Location append_producers(GroupId group, std::span<const std::byte> bytes);
  segments::Location append_peer(const segments::PeerDirectory& peer);
  segments::Location append_deleted(GroupId first, const segments::DeletedPage& page);

  /// How long the latest writes took, on average, in microseconds; 0: there was none. A disk that
  /// hangs shows as well: the oldest write under way counts once it takes longer. So does a wait
  /// for a segment.
  [[nodiscard]] std::uint32_t write_us() const;
  [[nodiscard]] DiskTimes disk_times() const;

  /// Number of the chunk that the next record goes to.
  [[nodiscard]] ChunkSeq next_seq() const { return log_.last_seq().next(); }

  /// Another stream lacks space. Removes the spare files that the reserve does not need, and lets
  /// the cleaner make more of them for a while.
  void give_back_spares();

  /// The stream's part of the free space on its disk. It blocks for a moment. Nothing: not known.
  [[nodiscard]] std::optional<std::uint64_t> free_bytes();
  /// The space that the stream gives back by itself before its disk is full.
  [[nodiscard]] std::uint64_t reclaimable_bytes() const;

  /// Once per round of the loop, after everything was appended: writes the open chunk if it may,
  /// and sets the timer for that chunk and for the scheduler.
  void pump();
  /// Once per tick: asks a full disk again, begins syncs that are due, marks the end of an idle
  /// log.
  void tick();

  /// The next pump() writes a chunk even if it is empty. An empty chunk is a mark: its header says
  /// which chunks before it are durable.
  void write_mark();

  /// Begins a sync whatever the policy, if no write is in flight. For the start and the end,
  /// which cannot wait long for space: a write that the filesystem goes on refusing fails here.
  void sync_now();
  /// The same for the chunks that are written, also while others are in flight.
  void sync_written() {
    if (!failed_ && sync_.may_begin()) begin_sync();
  }

  /// The newest chunk that is stable, and all before it.
  [[nodiscard]] ChunkSeq stable_seq() const;
  /// True if everything appended is durable, whatever the policy, or if the log failed.
  [[nodiscard]] bool idle() const {
    return failed_ || (writes_inflight_ == 0 && (!log_.chunk_open() || log_.chunk_empty()) &&
                       sync_.all_synced());
  }
  /// True if nothing was written for a whole tick, and nothing waits to be written. That takes
  /// three ticks: the first may come with the end of a write, and the next one half a tick later.
  [[nodiscard]] bool resting() const {
    return idle_ticks_ > 2 && writes_inflight_ == 0 && !sync_done_.pending() &&
           (!log_.chunk_open() || log_.chunk_empty());
  }
  /// Ends the interval timer and the preparation of segments. The owner then runs the loop until
  /// quiet().
  void stop();
  /// True if no operation is in flight, so that this object may be destroyed.
  [[nodiscard]] bool quiet() const;

  [[nodiscard]] Tail& tail() { return tail_; }
  [[nodiscard]] segments::SegmentLog& log() { return log_; }
  [[nodiscard]] Obstacles& obstacles() { return obstacles_; }
  [[nodiscard]] SegmentPreparer& files() { return files_; }
  [[nodiscard]] DiskScheduler& scheduler() { return scheduler_; }
  [[nodiscard]] const CommitCounters& counters() const { return counters_; }
  [[nodiscard]] StageTimes& stages() { return stages_; }

 private:
  struct Write {
    explicit Write(GroupCommit* commit)
        : owner(commit), completion(io::Completion::bind<&Write::on_done>(this)) {}
    void on_done(std::int32_t result) { owner->on_write_done(*this, result); }
    GroupCommit* owner;
    io::Completion completion;
    segments::ChunkWrite chunk;
    SegmentFiles::Use file;
    std::size_t done_bytes = 0;
    std::size_t piece_bytes = 0;         // of one request, after ENOSPC; 0: no limit
    std::uint64_t refused_since_ns = 0;  // not even one block was taken; 0: it was
    bool durable = false;                // with RWF_DSYNC
    std::uint64_t submitted_ns = 0;
    WritePolicy::Batches batches;  // without any, no client waited for it
    bool is_commit = false;        // it has more than a mark, or batches that moved
  };

  [[nodiscard]] Room find_room(std::size_t size_bytes, Use use);
  [[nodiscard]] bool ends_before(std::size_t size_bytes) const;
  [[nodiscard]] bool may_use_reserve(Use use, std::size_t size_bytes) const;
  [[nodiscard]] bool is_borrowed() const;
  [[nodiscard]] bool awaits_reserve(Use use);
  [[nodiscard]] std::uint32_t kept_segments(Use use) const;
  [[nodiscard]] std::uint32_t kept_for_next_start() const;
  segments::Location appended(const Result<segments::Location>& location);
  [[nodiscard]] std::uint64_t write_if_due();
  void on_turn_due(std::int32_t result);
  void close_and_write();
  void submit(Write& write);
  void on_write_done(Write& write, std::int32_t result);
  void on_write_refused(Write& write, int error);
  void on_retry_due(std::int32_t result);
  void on_chunk_written(Write& write);
  void on_flushed(std::uint64_t submitted_ns);
  [[nodiscard]] std::uint64_t write_wait_ns() const;
  void on_interval_over(std::int32_t result);
  void sync_if_due();
  [[nodiscard]] bool needs_sync_for_space() const;
  void give_back_files();
  void count_stalls();
  void begin_sync();
  void sync_next_segment();
  void on_synced(std::int32_t result);
  void fail(const std::string& what, int error);
  void on_step_done() override;
  void on_step_failed(const std::string& what, int error) override;

  io::Io& io_;
  Options options_;
  Events& events_;
  segments::SegmentLog log_;
  Tail tail_;
  DiskScheduler scheduler_;
  SegmentPreparer files_;
  Obstacles obstacles_;
  CommitCounters counters_;
  StageTimes stages_;
  // Of the open chunk.
  std::uint64_t open_entries_ = 0, open_moved_bytes_ = 0;
  bool open_has_own_records_ = false;
  std::vector<std::unique_ptr<Write>> writes_;
  std::uint32_t writes_inflight_ = 0;
  ChunkSeq last_record_seq_;     // newest chunk that is not empty
  bool is_nearly_full_ = false;  // the stream could give back more space than is free
  std::uint64_t next_space_look_ns_ = 0;
  // Until when another stream, or this one, counts as short of space.
  std::uint64_t space_wanted_ns_ = 0, short_of_space_ns_ = 0;
  std::uint32_t idle_ticks_ = 0;  // since the last write began or completed
  bool mark_wanted_ = false;
  std::uint64_t mark_after_ns_ = 0;  // on a slow disk
  std::uint64_t next_retry_ns_ = 0;  // of a full disk
  std::uint64_t rollover_ns_ = 0;    // when the active segment was begun
  std::uint64_t segment_ns_ = 0;     // how long the one before it lasted
  std::uint64_t refused_ns_ = 0;     // when a write last found no space; 0: long ago
  bool cleaning_ = false;
  StallWatch stall_;
  WriteTime write_time_;
  FlushTime flush_time_;
  SegmentWait segment_wait_;
  const io::MetadataIo* metadata_ = io::MetadataIo::of(io_);
  bool failed_ = false;      // a write or a sync: for good
  bool may_refuse_ = false;  // failed_, or see awaits_reserve(): one test on the hot path
  bool stopping_ = false;    // may hold together with failed_

  WritePolicy policy_{{options_.writes_inflight_max, options_.deep_bytes, options_.small_writes}};
  std::uint64_t turn_ns_ = 0;  // of turn_timer_, while that is pending
  io::Completion turn_timer_{io::Completion::bind<&GroupCommit::on_turn_due>(this)};

  SegmentSync sync_;
  std::uint64_t sync_began_ns_ = 0;
  SegmentFiles::Use synced_file_;  // while sync_done_ is pending
  io::Completion sync_done_{io::Completion::bind<&GroupCommit::on_synced>(this)};
  io::Completion sync_timer_{io::Completion::bind<&GroupCommit::on_interval_over>(this)};
  io::Completion retry_timer_{io::Completion::bind<&GroupCommit::on_retry_due>(this)};
};

}  // namespace sluice::storage
