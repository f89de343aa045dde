// The stream of chunks of one shard: what to write where. Pure: it lays out bytes in memory that it
// is given and says which write or file operation is due; somebody else does it and reports back.
//
// Life of a segment file (names in segments/README.md):
//
//   spare-N.tmp     being created, allocated and zero-filled; removed at start
//                   (a crash leaves rubbish)
//   spare-N         whole and synced, or retired; ready to be used
//                   (a crash leaves a spare)
//   EPOCH.segment   header for EPOCH written and synced, then renamed, directory synced: prepared,
//                   then active, then sealed. Whoever has this name has a valid header.
//
// A chunk goes only to a segment whose name and header are on stable storage already, so a rollover
// needs no operation that a crash could split.
//
// After a restart the stream goes on in a new segment, never in one that was found: content cut as
// a torn tail must not come back behind new chunks. The first chunk of the new segment names the
// sequence number at which the old one ended.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "segments/chunk_builder.h"
#include "segments/deleted_page.h"
#include "segments/group_index.h"
#include "segments/manifest.h"
#include "segments/record.h"
#include "segments/segment_table.h"
#include "wire/batch.h"
#include "wire/ids.h"
#include "wire/result.h"

namespace sluice::segments {

struct Options {
  ClusterId cluster;
  DirectoryId directory;
  ShardId shard;
  /// Size of a segment file; multiple of kBlockBytes, at least 4 * chunk_bytes_max, below 4 GiB.
  std::uint64_t segment_bytes = 64u << 20;
  /// Each chunk has this room; multiple of kBlockBytes, at least batch_bytes_max + 2 * kBlockBytes.
  std::uint32_t chunk_bytes_max = (1u << 20) + 2 * kBlockBytes;
  /// Empty segments that are kept when old ones retire, the prepared one included. More than this,
  /// the reserve and a quarter of the log are unlinked.
  std::uint32_t spare_segments_max = 4;
  /// Empty segments that are kept ready behind the active one, the prepared one included. At least
  /// 1. On a full disk they are the reserve (engine/storage/README.md).
  std::uint32_t reserve_segments = 1;
  /// So many segments' worth of dead records may lie between live ones, or more in a large stream,
  /// before something is done about them: stubs, sparse_segments().
  std::uint32_t dead_segments_max = 3;
  /// A digest (digest.h) stands for so many segments at most. At least 2.
  std::uint32_t digest_segments = 64;
};

/// A span that is in no log any more. Its runs count as alive until somebody has looked them up in
/// their digest, and released each.
struct DeadSpan {
  GroupId group;
  GroupIndex::Entry span;
};

/// A group commit: write `bytes` at `offset` of segment `epoch`, durably if the policy says so.
struct ChunkWrite {
  ChunkSeq seq;
  Epoch epoch;
  std::uint64_t offset = 0;
  std::span<const std::byte> bytes;  // multiple of kBlockBytes; lies in the buffer of open_chunk()
  bool durable_at_once = false;      // holds a vote or a peer: under every fsync policy
};

/// One file operation that is due (names are relative to the shard's directory).
struct FileStep {
  enum class Kind : std::uint8_t {
    kCreate,         // create `name`, exclusive
    kAllocate,       // make `name` size_bytes long; need not be possible
    kZeroFill,       // write zeros to [offset, offset + size_bytes) of `name`
    kSyncFile,       // fdatasync `name`
    kWriteHeader,    // write header_bytes() to the beginning of `name`
    kWriteManifest,  // the same to a file that stands outside of the directory, durably
    kRename,         // `name` -> `new_name`
    kSyncDirectory,  // fsync the directory
    kUnlink,         // remove `name`
    kExchange,       // swap the names `name` and `new_name`; need not be possible
  };
  Kind kind{};
  std::string name = {};
  std::string new_name = {};
  std::uint64_t offset = 0;
  std::uint64_t size_bytes = 0;
  bool grows = false;  // it belongs to a new spare, or writes the blocks of a stub
};

/// What recovery hands over (segments/recovery.h).
struct StreamEnd {
  ChunkSeq last_seq = {};  // last live chunk; 0 in a new stream
  std::uint64_t last_chunk_checksum = 0;
  ChunkSeq durable_seq = {};               // known durable; above it chunks were only read
  Epoch oldest_epoch = {};                 // as the last live chunk states it; 0 in a new stream
  Epoch last_epoch = {};                   // highest epoch seen in any file; 0 in a new directory
  std::vector<SegmentInfo> segments = {};  // by epoch; from oldest_epoch on without gaps
  std::vector<std::string> spares = {};    // file names that may be reused
  /// Segments without a chunk that counts. Their files become spares: on a full disk, the blocks of
  /// an unlinked file would go to another program.
  std::vector<Epoch> unused = {};
  std::string unfinished = {};            // a spare to go on with; empty: none
  std::vector<std::string> rubbish = {};  // file names to unlink
  Manifest manifest = {};                 // as it was found
  /// The stream ends before this segment: whoever takes over writes again what is alive from here
  /// on (segments/shorten.h). 0: nothing.
  Epoch rewrite_from = {};
  std::vector<DeadSpan> dead_spans = {};
  /// The segments up to this one keep their dead records, until SegmentLog::end_hold(): a cut has
  /// left batches there that are in no log, and may be the only copy. 0: none.
  Epoch held_to = {};
};

/// What holds the disk space of a stream.
struct SpaceUse {
  std::uint64_t retained_bytes = 0;  // segments that were begun and not retired
  std::uint64_t prepared_bytes = 0;  // the empty segment that is next
  std::uint64_t reserve_bytes = 0;   // spares
};

class FilePlan;

class SegmentLog {
 public:
  /// `end` with the live records counted in (segments/replay.h).
  ///
  /// What recovery read may not be durable yet: a killed process leaves writes in the device's
  /// cache. The first steps sync it; until then durable_seq() stays below last_seq() and no chunk
  /// can be opened. Nothing that depends on a recovered record (a vote, a match index) may be told
  /// to others before durable_seq() reaches it.
  SegmentLog(Options options, StreamEnd end);
  ~SegmentLog();
  SegmentLog(const SegmentLog&) = delete;
  SegmentLog& operator=(const SegmentLog&) = delete;

  // --- chunks --------------------------------------------------------------------------------

  [[nodiscard]] bool chunk_open() const { return chunk_open_; }

  /// Begins the next chunk in `buffer` (aligned, whole blocks, chunk_bytes_max or more), which must
  /// live until the chunk is written. It may fill the buffer. Precondition: !chunk_open().
  ///
  /// kept_segments   a new segment is begun only if so many empty ones are left behind it.
  /// Errors  kNoSegment: the active segment has less than chunk_bytes_max left, and no other may be
  ///         begun; run next_step() until one is ready. Then the state is unchanged.
  [[nodiscard]] Result<void> open_chunk(std::span<std::byte> buffer,
                                        std::uint32_t kept_segments = 0);

  /// Would a batch of `size_bytes` fit into the open chunk?
  [[nodiscard]] bool fits(std::size_t size_bytes) const;

  /// Adds a sealed batch to the open chunk. Copies; the caller may release its buffer on return.
  /// Returns where the batch will live and, in the chunk's buffer, where it lies now.
  /// Not durable until on_durable() names the chunk.
  /// Errors  kChunkFull: close the chunk and retry in the next.
  struct Placed {
    Location location;
    std::span<const std::byte> bytes;
  };
  [[nodiscard]] Result<Placed> append_batch(BatchView batch);
  /// The same for a batch that is in its group's log already, and lies elsewhere: it moves here.
  [[nodiscard]] Result<Placed> append_moved(BatchView batch);

  /// Small records of the node itself. Same errors. A trim's point is the end of a batch
  /// (GroupIndex::start()). `bytes` of a snapshot are padded with zeros to
  /// a multiple of 8, and come back so.
  [[nodiscard]] Result<Location> append_hard_state(GroupId group, Term term, NodeId vote);
  [[nodiscard]] Result<Location> append_trim(GroupId group, const TrimPoint& point);
  /// A trim that also voids every batch of the group that was appended before it.
  [[nodiscard]] Result<Location> append_log_start(GroupId group, const TrimPoint& point);
  [[nodiscard]] Result<Location> append_producers(GroupId group, std::span<const std::byte> bytes);
  [[nodiscard]] Result<Location> append_peer(const PeerDirectory& peer);
  [[nodiscard]] Result<Location> append_deleted(GroupId first, const DeletedPage& page);

  [[nodiscard]] bool chunk_empty() const;         // of the open chunk: no record yet
  [[nodiscard]] std::size_t chunk_bytes() const;  // of the open chunk, as it would be written now
  [[nodiscard]] std::size_t chunk_used_bytes() const;  // the same without the padding

  /// Closes the open chunk (which may be empty: a mark) and says where to write it. Chunks may be
  /// written concurrently and complete in any order.
  [[nodiscard]] ChunkWrite close_chunk();

  /// The write of chunk `seq` completed whole. written_seq() is the contiguous prefix.
  void on_written(ChunkSeq seq);
  /// Every chunk up to `seq` (at most written_seq()) is on stable storage: what later chunks'
  /// durable mark says. With durable writes that is written_seq().
  void on_durable(ChunkSeq seq);

  // --- a start ---------------------------------------------------------------------------------
  //
  // What a process writes counts from the moment at which the manifest names its segments, and so
  // does durable_seq(). A start that is killed before leaves the stream as it was found.

  /// Live records in this segment and behind it are to be appended again, each group's in the order
  /// of its log. Nothing: there are none.
  [[nodiscard]] std::optional<Epoch> rewrite_from() const {
    return rewrite_due_ ? std::optional(rewrite_from_) : std::nullopt;
  }
  /// They were, in the chunks up to the one that is open. Precondition: rewrite_from().
  void rewritten();

  [[nodiscard]] ChunkSeq written_seq() const { return written_seq_; }
  [[nodiscard]] ChunkSeq durable_seq() const { return durable_seq_; }
  [[nodiscard]] ChunkSeq last_seq() const;  // of the last chunk that was closed
  /// The highest durable_seq that any chunk on its way to the disk carries. Below durable_seq(): an
  /// idle node should write a mark (an empty chunk), so that the last chunk does not stay
  /// undecidable between torn and rotten. Once: marks need no mark.
  [[nodiscard]] ChunkSeq marked_seq() const { return marked_seq_; }

  // --- what is alive -------------------------------------------------------------------------

  /// A record in `epoch` is no longer needed (batch truncated or trimmed, hard state replaced).
  /// append_*() counted it in. Call it only after what replaces the record was appended (the batch
  /// that truncates, the trim, the newer hard state): the next chunk may say that the old one's
  /// segment is not needed any more, and must not be durable before the replacement is.
  void release(const Location& at, RecordKind kind, std::uint32_t records = 1);
  /// The same for an entry of an index, which may be folded. A span only goes to dead_spans().
  void release(GroupId group, const GroupIndex::Entry& batch) {
    if (batch.spans) return dead_spans_.push_back({group, batch});
    release(batch.location, RecordKind::kBatch, batch.batches());
  }
  /// Counts in a part of a run that is about to be released (GroupIndex::replace()).
  void count_part(const GroupIndex::Entry& part) {
    table_.count_in(part.location.epoch, RecordKind::kBatch, part.location.size_bytes);
  }
  /// Whoever takes one from here has to release its runs.
  [[nodiscard]] std::vector<DeadSpan>& dead_spans() { return dead_spans_; }
  /// The same for a batch that was cut by the record that was appended last.
  void release_cut(GroupId group, const GroupIndex::Entry& batch);
  /// The record that was appended last cuts dead batches in this segment again.
  void cuts_again(Epoch epoch);

  /// Oldest segment that holds a live record; the active one if no older does. Segments before it
  /// are retired. Of those behind it that hold nothing alive, stubs are left (README.md, "Stubs").
  [[nodiscard]] Epoch oldest_epoch() const;

  /// If the oldest segments hold no batch, but a few newest hard states, trims, snapshots or peers:
  /// the last such segment. Append those records of all groups and peers whose location.epoch is at
  /// or below it again, release the old ones, and the segments are retired.
  [[nodiscard]] std::optional<Epoch> blocked_by_states() const;

  /// If dead records take much space between live ones: segments of which no more than
  /// `alive_percent` is alive, by epoch. When all that is alive in them was appended again and
  /// released, they go. The more `free_bytes` the stream may use, the more dead records stay. While
  /// space_is_wanted(), whatever the arguments are: the sparsest ones that give back space, as far
  /// as the reserve has room for their records (README.md, "Cleaning").
  [[nodiscard]] std::vector<Epoch> sparse_segments(std::uint32_t alive_percent,
                                                   std::uint64_t free_bytes = 0) const;
  /// The space that cleaning and the removal of retired files would give back.
  [[nodiscard]] std::uint64_t reclaimable_bytes() const;
  /// On a full disk, if sparse_segments() has none: true if the next chunk begins a new segment, so
  /// that the dead part of the active one can be freed.
  [[nodiscard]] bool leave_sparse_active();

  /// A segment has died, and its file stays until a chunk is durable that is not so yet.
  [[nodiscard]] bool frees_when_durable() const {
    return !statements_.empty() || last_death_ != ChunkSeq{};
  }

  /// See StreamEnd::held_to.
  [[nodiscard]] bool holds_segments() const { return held_to_ != Epoch{}; }
  void end_hold();

  /// See SegmentInfo::damaged. Does nothing if the segment has no records any more.
  void condemn(Epoch epoch);
  /// The next chunk begins a new segment then, if one is ready.
  [[nodiscard]] bool active_is_damaged() const { return active_ && active_->damaged; }
  /// Those whose live records can move away now, by epoch. None while the disk is full.
  [[nodiscard]] std::vector<Epoch> condemned_segments() const;
  /// See SegmentInfo::summarized.
  void note_summary(Epoch epoch);

  // An erasure removes every file that may have a byte of a record that is dead at its beginning
  // (README.md, "Erasure").

  /// From now on, none of these files is used again. False: not possible yet.
  [[nodiscard]] bool begin_erasure();
  /// Makes the log leave these segments, and condemned_segments() name them. Call it again and
  /// again, and make a chunk durable after each call.
  void press_erasure();
  [[nodiscard]] bool is_erased() const;
  /// Also before is_erased(). The next erasure then begins anew.
  void end_erasure();

  [[nodiscard]] const SegmentTable& segments() const { return table_; }
  /// True if the segment has chunks in the stream, and is no stub.
  [[nodiscard]] bool has_chunks(Epoch epoch) const;
  /// Rises whenever has_chunks() becomes false for a segment.
  [[nodiscard]] std::uint64_t segments_gone() const { return segments_gone_; }

  // --- files ---------------------------------------------------------------------------------

  /// Chunks go to this segment, or will, or are not durable there yet: its file has to stay open.
  [[nodiscard]] bool writes_to(Epoch epoch) const;
  /// Somebody may read from this segment: it has a live record.
  [[nodiscard]] bool has_records(Epoch epoch) const;

  /// The file operation to do next, if any: preparing the next segment, retiring old ones. One at
  /// a time; answer with step_done() or step_failed() before asking again.
  [[nodiscard]] std::optional<FileStep> next_step();
  /// A segment is open; the next one is for when it is full.
  [[nodiscard]] bool has_active() const { return active_.has_value(); }
  /// So many bytes of the active segment are not used yet. Precondition: has_active().
  [[nodiscard]] std::uint64_t active_bytes_left() const {
    return options_.segment_bytes - active_->end_offset;
  }
  /// Precondition: has_active().
  [[nodiscard]] std::uint64_t active_live_bytes() const {
    return table_.find(active_->epoch)->live_bytes;
  }
  /// The spare on its way is wanted as it is: what of it has no zeros yet need not get them.
  /// Precondition: kAllocate succeeded, so that it reads as zeros all the same. (Chunks are written
  /// into it at half the speed, which is much faster than zeros first.) False: it needs them, since
  /// a full disk showed that what it allocates need not be there.
  [[nodiscard]] bool skip_zeros();
  /// What kWriteHeader and kWriteManifest write: one block or two, valid until step_done().
  [[nodiscard]] std::span<const std::byte> header_bytes() const;
  void step_done();
  /// The step could not be done for want of space. It is offered again by next_step() after
  /// retry_steps(); meanwhile next_step() offers what frees space. Any other error stops the node,
  /// and so does any failure to sync, whatever its reason (S35): checked here. (Only the sync of an
  /// unfinished spare may fail so; its zeros are written again from the beginning.)
  void step_failed_no_space();
  /// A step of kind kExchange has changed nothing. The next step does without it.
  void exchange_failed();
  void retry_steps();
  [[nodiscard]] bool out_of_space() const;
  /// False while a step that found no space keeps the spares from becoming segments.
  [[nodiscard]] bool can_use_spares() const;
  /// The disk was full, and the reserve is not whole or not usable yet. Unlike out_of_space() this
  /// stays while the disk is asked again.
  [[nodiscard]] bool reserve_is_short() const { return reserve_is_short_; }
  /// While the filesystem refuses the writes of chunks, the reserve counts as short.
  void set_writes_refused(bool refused);
  /// While another stream on the disk is full, this one frees its dead records as if it were.
  void set_other_is_full(bool is_full);
  [[nodiscard]] bool space_is_wanted() const { return reserve_is_short_ || other_is_full_; }
  /// A spare of the reserve was given up for a stub, and neither a stub nor a spare was made since.
  [[nodiscard]] bool keeps_room_for_stub() const;
  /// This process cannot take over for want of space.
  [[nodiscard]] bool cannot_begin() const;
  /// Empty segments: the prepared one and the spares.
  [[nodiscard]] std::uint32_t empty_segments() const { return empty_segments_; }
  [[nodiscard]] SpaceUse space_use() const;
  /// Unlinks the spares that the reserve does not need: another stream may lack the space.
  std::size_t give_back_spares(std::size_t count_max = ~std::size_t{0});
  /// As in FilePlan.
  void allow_unlinks(std::size_t count);
  [[nodiscard]] std::size_t retiring_count() const;
  /// The dead segments behind a live one that stubs are about to replace.
  [[nodiscard]] std::size_t awaiting_stubs() const;
  [[nodiscard]] std::size_t surplus_spares() const;

  [[nodiscard]] static std::string segment_name(Epoch epoch);  // "%016x.segment"

  [[nodiscard]] const Options& options() const { return options_; }

 private:
  /// A closed chunk whose write has not completed, or completed before one in front of it.
  struct Inflight {
    ChunkSeq seq;
    bool written = false;
  };
  /// From chunk `seq` on, chunks say that nothing before `oldest` is needed.
  struct Statement {
    ChunkSeq seq;
    Epoch oldest;
  };
  struct Active {
    Epoch epoch;
    std::uint64_t end_offset = 0;  // of the last closed chunk
    bool has_chunks = false;
    bool damaged = false;
    bool is_left = false;  // see leave_sparse_active()
  };

  Result<Placed> append(const ChunkBuilder::Identity& identity, std::span<const std::byte> bytes);
  Result<Location> append_own(GroupId group, RecordKind kind, std::span<const std::byte> bytes);
  void count_empty_segments();
  void retire_below(Epoch oldest);
  void leave_stub_if_due();
  /// So many bytes of dead records may lie between live ones before something is done about them.
  [[nodiscard]] std::uint64_t dead_bytes_allowed(std::uint64_t share) const;
  [[nodiscard]] std::vector<Epoch> segments_for_full_disk() const;
  /// Those that are worth cleaning on a full disk, the best first. Nothing: it is not the time.
  [[nodiscard]] std::optional<std::vector<const SegmentInfo*>> gainful_segments() const;
  [[nodiscard]] std::uint64_t bytes_when_moved(std::uint64_t live_bytes) const;
  [[nodiscard]] std::uint64_t room_for_moves() const;
  [[nodiscard]] std::uint64_t room_for_large_move() const;
  [[nodiscard]] bool may_lose_records(const SegmentInfo& segment) const;
  void plan_stub(const SegmentInfo& first, const SegmentInfo& last);
  void stub_left();
  void take_over_if_due();
  void taken_over();

  Options options_;
  ChunkSeq last_seq_, written_seq_, durable_seq_, marked_seq_;
  std::uint64_t last_checksum_ = 0;

  ChunkBuilder builder_;
  bool chunk_open_ = false;
  bool chunk_durable_at_once_ = false;
  std::vector<Inflight> inflight_;  // by seq, from written_seq_ + 1

  SegmentTable table_;                 // live, active, prepared
  std::vector<SegmentInfo> stale_;     // found below the oldest epoch: a retirement cut short
  std::vector<Statement> statements_;  // not durable yet, by seq
  /// A stub on its way, at the place of `epoch`, for the chunks up to those of `last`.
  struct Stub {
    Epoch epoch, last;
  };
  std::optional<Stub> stub_;
  std::uint64_t stubbable_bytes_ = 0;                              // at the last search for one
  std::uint64_t chunk_records_bytes_ = 0, chunk_moved_bytes_ = 0;  // of the open one
  bool some_died_ = true;  // since leave_stub_if_due() looked
  ChunkSeq last_death_;    // the newest SegmentInfo::died_in that is not durable yet; 0: none
  std::optional<Active> active_;
  std::optional<Epoch> prepared_;
  std::uint32_t empty_segments_ = 0;
  bool reserve_is_short_ = false;
  bool writes_refused_ = false;
  bool other_is_full_ = false;
  std::uint64_t segments_gone_ = 0;
  Epoch held_to_;
  Epoch erase_to_;  // the last segment of the erasure; 0: there is none
  bool erasure_presses_ = false;
  Epoch next_epoch_;

  const StreamBase base_;     // of the start: chunks and segments behind it are this process's
  const Epoch rewrite_from_;  // 0: nothing is written again
  const Epoch kept_epoch_;    // the last segment that goes on to count
  bool rewrite_due_;
  bool taken_over_ = false;
  bool take_over_asked_ = false;
  ChunkSeq complete_seq_;  // chunks up to it hold all that the start writes
  ChunkSeq stored_seq_;    // on stable storage, and not counted before taken_over_
  std::unique_ptr<FilePlan> files_;
  std::vector<DeadSpan> dead_spans_;
};

}  // namespace sluice::segments
