// The bytes of a backup's manifest and records (README.md, "Files"). No IO.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "engine/catalogue/age_pauses.h"
#include "tools/backup/batches.h"
#include "wire/group_names.h"
#include "wire/result.h"
#include "wire/settings.h"

namespace sluice::tools::backup {

/// A time that is further ahead of the clock of a run comes from a wrong clock.
inline constexpr std::uint64_t kClockSkewNsMax = 10'000'000'000;

/// What the batches of a log in an archive add up to, before some place. A backup has zeros.
struct Sums {
  std::uint64_t stretch = 0;  // it is higher after the log was archived anew
  std::uint64_t entries = 0;  // that count as data
  std::uint64_t bytes = 0;
  std::uint64_t time_ns = 0;  // the latest of data

  /// A batch is not younger than `time_ns_max`, whatever the clock of its leader was.
  void add(BatchView batch, std::uint64_t time_ns_max);
};

struct Record {
  enum class Kind : std::uint32_t {
    kStart = 1,    // the log begins anew behind `point`; `bytes`: what it remembers
    kBatches = 2,  // they continue the log. Without any it is a torn_mark()
    kPiece = 3,    // of the snapshot at `point`, which has `size_bytes`; `number`: its offset
    kDeleted = 4,  // the group was gone at the time `number`; see deletion_of()
    kEnd = 5,      // of a run, which has all entries up to the time `number`; RunVerdict
    kPacked = 6,   // `bytes`: a record of `size_bytes`, as a zstd frame. The store unpacks it
  };
  Kind kind{};
  GroupId group{};
  Point point{};
  std::uint64_t number = 0;
  std::uint64_t size_bytes = 0;
  std::span<const std::byte> bytes{};
  Sums before{};  // of kBatches, which stores them in place of `point` and `size_bytes`
};
inline constexpr std::size_t kRecordHeaderBytes = 64;

[[nodiscard]] Bytes encode_record(const Record& record);
/// The size of the whole record with this header. Errors: kTruncated, kBadMagic, kTooLarge.
[[nodiscard]] Result<std::size_t> record_size(std::span<const std::byte> header);
/// Verifies one record, and the batches in it. `bytes` is aligned to 8.
[[nodiscard]] Result<Record> decode_record(std::span<const std::byte> bytes);
/// Finds the index that a log must reach to be restored with a snapshot. That is a later one than
/// its own if its first or its last bytes say so (README.md, "Files").
class NeededIndex {
 public:
  /// Takes the pieces of a snapshot in their order.
  void take(const Record& piece);
  [[nodiscard]] Index index() const { return index_; }

 private:
  Index index_;
  Bytes end_;  // the last bytes so far
};
/// True for the last piece of the base of a compacted log.
[[nodiscard]] bool ends_base(const Record& piece);
/// Returns the groups that a run left out, rising. Its kEnd has them as `bytes`.
[[nodiscard]] std::vector<GroupId> missed_groups(const Record& end);
/// Returns the record that names `group` as torn in the run that ends at `time_ns`.
[[nodiscard]] Record torn_mark(GroupId group, std::uint64_t time_ns);
/// Returns the record of a deleted group. `last`: its last entry that a backup should have; nothing
/// if that is not known.
[[nodiscard]] Record deletion_of(GroupId group, std::uint64_t time_ns, std::optional<Index> last);
/// True if it has a GroupConfig record, in a batch or in the start of a log.
[[nodiscard]] bool needs_group_config(const Record& record);
/// Returns the checksum of a part after one more record.
[[nodiscard]] std::uint64_t chained(std::uint64_t before, std::span<const std::byte> record);

/// Finds what each run has said about its cut. A checked run has a torn_mark() for each torn group
/// before its kEnd, whose `size_bytes` is their number plus 1. In other runs that is 0.
class RunVerdict {
 public:
  /// Takes each record but a kEnd. Returns true for a torn_mark().
  bool take(const Record& record);
  /// Returns the torn groups, rising, or nothing if the run was not checked or has lost a mark.
  [[nodiscard]] std::optional<std::vector<GroupId>> take_end(const Record& end);

 private:
  std::map<GroupId, std::uint64_t> marks_;  // with the time of their run
};

/// Entries that were trimmed or deleted before a run had them.
struct Gap {
  GroupId group;
  Index first, last;        // `last` is 0 if the end of a deleted log is not known
  bool of_offsets = false;  // a restore takes earlier offsets, so no entry is lost
  bool is_deleted = false;  // the whole log was

  /// "entries 5 to 9 were trimmed before a backup had them"
  [[nodiscard]] std::string text() const;
};

/// Returns the gap that this record of a deletion leaves in a backup whose log ends at `saved`.
[[nodiscard]] std::optional<Gap> gap_of(const Record& deletion, Index saved);

/// The name of a deleted group, which another group has taken.
struct FormerName {
  GroupId group;
  std::string name;
  std::uint64_t time_ns = 0;  // of the last run before that
};

/// A line of a part's table of contents, which follows its records.
struct RecordPlace {
  std::uint64_t offset = 0;
  std::uint32_t group = 0, size_bytes = 0;
  std::uint64_t checksum = 0;  // chained() behind 0

  [[nodiscard]] std::uint64_t end() const { return offset + size_bytes; }
};
static_assert(sizeof(RecordPlace) == 24);

/// True for the kStart with which an archive takes a log anew. The `number` of another kStart in an
/// archive is the trim for which an expiry has written it, or 0.
[[nodiscard]] inline bool is_start_anew(const Record& record) {
  return record.kind == Record::Kind::kStart && record.size_bytes == 1;
}

/// A record in the index of an archive (index.h).
struct IndexItem {
  static constexpr std::uint32_t kNoStretch = ~std::uint32_t{0};  // it is no record of batches

  std::uint32_t group = 0, stretch = 0;
  Index first{};  // of its batches, or the one behind its point
  std::uint64_t entries_before = 0, bytes_before = 0, time_before_ns = 0;  // as in Sums
  Index trim{};  // the highest target among its batches, or the `number` of a kStart
  std::uint64_t file = 0;
  std::uint32_t offset = 0, size_bytes = 0;
  Record::Kind kind{};
  std::uint32_t has_state = 0;  // 1: it shows that the log has snapshots or bases
};
static_assert(sizeof(IndexItem) == 72);

struct IndexFile {
  std::uint64_t file = 0, ticket = 0;  // as of a part
  std::uint64_t items = 0;
  std::uint64_t checksum = 0;  // of its directory

  [[nodiscard]] std::string name() const;
};

/// Returns the number in the name of a part or an index; nothing if it is no such name.
[[nodiscard]] std::optional<std::uint64_t> file_of_part(std::string_view name);

struct Manifest {
  struct Part {
    std::uint64_t size_bytes = 0, checksum = 0;  // of its records
    std::uint64_t file = 0;    // the number in its name; until an expiry its position, plus 1
    std::uint64_t ticket = 0;  // in a bucket: a random part of its name
    std::uint64_t records = 0, contents_checksum = 0;  // 0: it has no table of contents
    /// The time of the run that ends with it; 0: none does. Nothing: only its records tell.
    std::optional<std::uint64_t> run_end_ns{};

    [[nodiscard]] std::string name() const;
    [[nodiscard]] std::uint64_t object_bytes() const {
      return size_bytes + records * sizeof(RecordPlace);
    }
  };
  /// A part that an expiry has dropped, at this time. A restore may still read it.
  struct Retired {
    std::string name;
    std::uint64_t time_ns = 0;
    std::uint64_t last_file = 0;  // it also stands for the later parts up to this number
  };
  /// Where the next run goes on.
  struct Log {
    Index first{};  // since the last gap
    Point end{};
    std::uint64_t time_ns = 0;        // the latest of its batches
    std::uint64_t snapshot_next = 0;  // the index behind its newest snapshot; 0: none
    bool start_has_state = false;     // the entries before `first` were those of a state machine
    Sums sums{};                      // behind `end`

    [[nodiscard]] bool lacks_snapshot() const {
      return start_has_state && snapshot_next < first.value();
    }
  };

  std::string cluster;
  std::uint64_t origin = 0;   // the random id of the cluster; 0: it has none
  std::vector<GroupId> only;  // empty: all groups
  std::vector<Part> parts;
  std::map<GroupId, Log> logs;
  // Of the last run that ended:
  std::size_t whole_parts = 0;
  std::uint64_t time_ns = 0;
  std::uint32_t numbers = 0;  // of groups that were ever created
  GroupId offsets_group{};    // the default one; 0: none

  std::uint64_t founding = 0;     // as in Survey; version 0.2.0 wrote none
  std::vector<GroupId> missed{};  // the last run that ended left them out; rising
  std::vector<Gap> gaps{};        // those of the newest run, also if it has not ended
  bool has_packed = false;        // a part may have records of the kind kPacked
  std::uint64_t last_file = 0;    // the highest number that a part has had

  // The oldest run that has not expired. It has the logs as it saw them, without trimmed entries.
  std::uint64_t oldest_ns = 0;  // its time; 0: no run has expired
  std::size_t oldest_part = 0;  // the position of its last part. A kEnd before it has no meaning

  std::shared_ptr<const void> hold{};  // see read_manifest()
  std::string version{};               // of the object from which it was read

  /// A part may have a table of contents, or a record that needs_group_config().
  bool is_format_6 = false;
  std::uint64_t ticket = 0;  // in a bucket: random
  std::vector<Retired> retired{};

  // Of the last run that ended. The parts have both for each run (RunVerdict).
  std::vector<GroupId> torn{};  // they are not at the run's cut; rising
  bool is_checked = false;      // the run has looked for torn groups

  // Of the last run that ended.
  ClusterSettings settings{};
  std::vector<GroupId> always{};  // they demand this fsync policy, or did when deleted; rising
  catalogue::AgePauses age_pauses{};
  std::vector<GroupId> scratch{};  // it left them out, but somebody may take them over; rising

  /// Of the last run that ended. A deleted group keeps its name until another group takes it.
  GroupNames names{};
  std::vector<FormerName> former_names{};  // the oldest first

  /// Random, as in ClusterSetting::kArchive. 0: it is a backup, and has no index.
  std::uint64_t archive = 0;
  std::vector<IndexFile> indexes{};    // the oldest first
  std::vector<IndexItem> new_items{};  // of `parts`. The next manifest has an index with them
};

/// Returns the bytes of the first `count` parts.
[[nodiscard]] std::uint64_t size_of_parts(const Manifest& manifest, std::size_t count);
/// The same for all parts, with their tables of contents.
[[nodiscard]] std::uint64_t stored_bytes(const Manifest& manifest);

[[nodiscard]] std::string encode_manifest(const Manifest& manifest);
/// Errors  kBadChecksum, kBadVersion, kBadContent.
[[nodiscard]] Result<Manifest> decode_manifest(std::string_view text);

}  // namespace sluice::tools::backup
