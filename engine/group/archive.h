// What a node needs from the archive of its cluster (README.md, "The archive"). tools/archive
// implements it, so the engine knows no object store.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>

#include "engine/catalogue/catalogue.h"
#include "segments/record.h"
#include "wire/history_start.h"
#include "wire/ids.h"
#include "wire/result.h"

namespace sluice {

/// About the entries between the start of a log and its first one on this node.
struct HistoryQuestion {
  /// What a later start must keep.
  struct Keep {
    Index from{};                          // this entry, and all later ones
    std::optional<std::uint64_t> bytes{};  // of history. With this or the next, it is a retention
    std::optional<std::uint64_t> since_ns{};
  };

  GroupId group{};
  HistoryStart start{};
  segments::TrimPoint end{};  // of the last evicted batch

  Index from{};                               // asks for found_count; 0: it does not
  std::optional<std::uint64_t> from_count{};  // asks for found_index
  bool wants_batches = false;                 // at found_index, or else at `from`
  bool reads_on = false;                      // so the next batches are worth fetching
  std::uint64_t since_ns = 0;                 // asks for older_below
  std::optional<Keep> keep{};                 // asks for `start` and oldest_ns
  bool only_confirms = false;       // that the archive has the batch `end`. Else it is kOverloaded
  std::uint32_t patience_ms = 500;  // a client takes a second of silence for a dead node
};

struct HistoryAnswer {
  Errc code = Errc::kOverloaded;  // the store cannot tell now. kDamaged: it lacks these entries
  std::uint64_t found_count = 0;  // of the data entries before `from`
  Index found_index{};            // of the data entry with `from_count` such entries before it
  /// They are whole and verified, and end before the first entry on this node.
  std::span<const std::byte> batches{};
  std::shared_ptr<const void> memory{};
  std::uint64_t batches_count = 0;  // of the data entries before them
  Index older_below{};
  HistoryStart start{};
  std::uint64_t oldest_ns = 0;  // of the first data behind `start`; 0: the history has none
};

/// The shards call it from their threads, so no function may block.
class Archive {
 public:
  struct Node {
    std::shared_ptr<const catalogue::Catalogue> members;
    bool leads = false;  // group 0, so it is the one that uploads
  };

  virtual ~Archive() = default;

  /// Once a second, while the node takes part in its cluster.
  virtual void tell(const Node& node) = 0;
  /// Returns the end of the last batch that a published manifest has of the log.
  [[nodiscard]] virtual std::optional<segments::TrimPoint> end_of(GroupId group) const = 0;
  /// True if the archive has the deletion of the log, and so all of its entries.
  [[nodiscard]] virtual bool has_deletion(GroupId group) const = 0;
  /// Calls `done` at most once, on any thread.
  virtual void ask(const HistoryQuestion& question, std::function<void(HistoryAnswer)> done) = 0;
};

}  // namespace sluice
