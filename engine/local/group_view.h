// What a LocalClient learns of a group: its state on this node, and its committed entries.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <vector>

#include "wire/ids.h"
#include "wire/result.h"
#include "wire/retention.h"

#pragma GCC visibility push(default)
namespace sluice {

/// The base of a compacted log on this node (compactor.h).
struct BaseView {
  Index index{};               // it covers the entries up to this mark; 0: there is no base
  std::uint64_t checksum = 0;  // names its bytes
  std::uint64_t size_bytes = 0;
  std::uint64_t data_count = 0;          // the number of data entries before the mark
  std::uint64_t time_ns = 0;             // of the mark, since 1970
  std::array<std::uint64_t, 2> notes{};  // of the compactor (PassResult)
  bool operator==(const BaseView&) const = default;
};

/// The state of a group, as this node knows it. Another node may know more: a leader that was
/// replaced does not notice it at once. LocalClient::log_end() asks a majority.
struct GroupView {
  GroupId group{};
  NodeId leader{};  // kNoNode: not known
  Term term{};
  /// This node is the leader, and an entry of its term is committed. So the indexes below include
  /// everything that earlier leaders acknowledged.
  bool leads = false;
  bool deleted = false;  // the other fields then mean nothing

  Index first_index{};  // of the log
  Index commit_index{};
  /// The last committed entry with data, also if it is trimmed. 0: there is none. Entries that the
  /// cluster appends for itself have no data.
  Index data_index{};
  /// The last entry with data that is trimmed. 0: there is none. A reader that continues behind it
  /// has missed nothing, even if it is below `first_index`.
  Index trimmed_index{};
  Retention retention{};

  std::array<NodeId, 7> voter_slots{};  // ascending, then kNoNode
  [[nodiscard]] std::span<const NodeId> voters() const {
    std::size_t count = 0;
    while (count < voter_slots.size() && voter_slots[count] != kNoNode) ++count;
    return {voter_slots.data(), count};
  }

  /// The number of data entries before `first_index`, and up to `commit_index`. Trimmed ones count,
  /// and so do those that `sluice salvage` could not read. See LocalEpochAppend::counted.
  std::uint64_t trimmed_count = 0, data_count = 0;

  bool compacted = false;
  /// The log needs a base that this node does not have now, so send readers to another node. The
  /// node fetches one, and gives its leadership to a node that has one.
  bool lacks_base = false;
  BaseView base{};  // the log continues it, and can still have entries that it covers

  bool placed = false;  // it lives on some of the nodes
  /// This node has no copy, or has only begun one. The other fields are from the last report of the
  /// leader, and can be seconds old. Term 0: there was none, so nothing is known of the log.
  bool elsewhere = false;
  std::array<NodeId, 7>
      wish_slots{};  // of a placed group: its voters after the move, if there is one

  /// Its log demands the fsync policy `always`, whatever the policy of its nodes is. False for a
  /// group that is `elsewhere`.
  bool demands_always = false;
  /// With `leads`: the voters that are connected and have room for entries, this node included.
  std::uint8_t able_voters = 0;
  /// With `leads`: the log outruns its compaction or its snapshots, and the disk is short of room.
  /// Hold appends back while this is true, or they will soon be refused with kNoSpace.
  bool throttled = false;

  bool operator==(const GroupView&) const = default;
};

struct BaseRead {
  std::uint64_t checksum = 0;  // BaseView::checksum
  std::uint64_t offset = 0;
};

struct LocalRead {
  GroupId group{};
  Index from{};  // it may be any index behind GroupView::trimmed_index
  /// Of the data, with 4 more bytes for each normal entry. A read takes whole batches, and at most
  /// 8 MiB.
  std::uint32_t bytes_max = 1u << 20;
  /// The first batch comes even if it is larger than `bytes_max`.
  bool at_least_one = true;
  /// Large batches from disk may come as a loan of the node's read buffer, and not as a copy.
  bool may_borrow = false;
  /// Replaces `from`: the read begins at the data entry that has so many such entries before it.
  /// At the leader it also makes the log counted, as LocalEpochAppend::counted does.
  std::optional<std::uint64_t> from_count{};
  /// Reads `bytes_max` bytes of the base instead of the log: at most 8 MiB, and fewer at its end.
  /// The outcome has bytes() and no entries. The node reads and verifies whole pieces of 256 KiB.
  /// kTrimmed: that base is gone, and the outcome's view has the present one. kDamaged: it waits
  /// for its repair. kOverloaded: try again later.
  std::optional<BaseRead> base{};
  /// A read that finds no entries answers at once, although this node may lack acknowledged ones.
  /// Otherwise it first confirms the end of the log, as LocalLogEnd::at_any_node does.
  bool may_be_stale = false;
};

/// An entry with data, or an atomic batch.
struct LocalEntry {
  Index index{};
  /// For an atomic batch: its number of records, each with an index, from `index` on. The batch
  /// comes whole and can begin before LocalRead::from. 0: a normal entry with one index.
  std::uint32_t records = 0;
  Codec codec{};                  // of an atomic batch
  std::uint64_t time_ns = 0;      // the leader's clock when it appended the entry, since 1970
  std::span<std::byte> data;      // in LocalReadOutcome::bytes(), or in its loan
  std::uint64_t data_before = 0;  // the number of data entries before `index`; only with from_count

  [[nodiscard]] Index next() const { return index + (records == 0 ? 1 : records); }
};

/// It owns a copy of the entries, unless it has a `loan`. Move it to keep them, to change them, or
/// to send them.
struct LocalReadOutcome {
  /// kTrimmed: `from` is at or below GroupView::trimmed_index, or `from_count` is below
  /// GroupView::trimmed_count. kUnknownGroup: there is no such group, or it is deleted. kNotLeader:
  /// this node has no copy (see `view`). kDamaged: this node's copy waits for its repair.
  /// kTimeout and kOverloaded: no majority confirmed the end of the log. kShuttingDown: the client
  /// or the node ended first.
  Errc code = Errc::kShuttingDown;
  GroupView view{};  // at the time of the read; with kOk, kTrimmed and kDamaged
  /// With kOk they are empty only if `from` is behind GroupView::data_index, or if the first batch
  /// is too large without `at_least_one`. There can be fewer than `bytes_max` allows.
  std::vector<LocalEntry> entries{};

  /// Returns the data of all entries, one directly behind the other. Empty with a `loan`.
  [[nodiscard]] std::span<std::byte> bytes() const { return {memory.get(), loan ? 0 : size_bytes}; }
  std::unique_ptr<std::byte[]> memory{};
  std::size_t size_bytes = 0;  // of the data of all entries
  /// Only with LocalRead::may_borrow. It keeps the data in place of `memory`, which must then not
  /// be changed. It may end on any thread, and after the node. While 8 buffers of a shard are lent,
  /// its reads give copies.
  std::shared_ptr<const void> loan{};
};

}  // namespace sluice
#pragma GCC visibility pop
