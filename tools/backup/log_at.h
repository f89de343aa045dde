// Reads the ends and the batches of a running cluster's logs. All calls throw as Endpoint::run().
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <vector>

#include "tools/backup/batches.h"
#include "tools/backup/endpoint.h"
#include "tools/backup/holds.h"

namespace sluice::tools::backup {

/// Every entry that was acknowledged before the call lies at or below these ends. Deleted groups
/// are left out.
[[nodiscard]] std::map<GroupId, client::LogEndOutcome> ends_of(Endpoint& at,
                                                               std::span<const GroupId> groups);
/// The same, but a group that fails does not stop the others: its end has the code.
[[nodiscard]] std::map<GroupId, client::LogEndOutcome> try_ends_of(Endpoint& at,
                                                                   std::span<const GroupId> groups);

/// The same without the properties of the groups, in one request for many. The code can be
/// kUnknownGroup for a group that exists.
[[nodiscard]] std::map<GroupId, client::LogEndOutcome> try_bare_ends_of(
    Endpoint& at, std::span<const GroupId> groups);

/// The answer to one read.
struct Piece {
  /// They are whole and committed, and the first one has the wanted index. Empty: it is trimmed.
  std::span<const std::byte> batches;
  Index first_index;
  std::optional<client::LogStart> start;  // if it is trimmed
  std::unique_ptr<std::byte[]> memory;    // of `batches`

  [[nodiscard]] bool is_trimmed() const { return start.has_value(); }
  [[nodiscard]] BatchView front() const { return BatchView::trusted(batches); }
};

struct LogAt {
  /// The answer has the position of `producer`: a reserved one, or one without epochs.
  [[nodiscard]] client::LogEndOutcome end(ProducerId producer = kNoProducer) const;
  /// Precondition: `from` is committed. `count_max` 0: what one answer takes, and the group's hold
  /// moves on to `from`.
  [[nodiscard]] Piece read(Index from, std::uint32_t count_max = 0) const;
  /// The parts of read(). Without a piece, the answer has failed or is of a node that is behind.
  /// The caller throttles.
  [[nodiscard]] client::ReadOptions read_options(Index from, std::uint32_t count_max) const;
  [[nodiscard]] std::optional<Piece> piece_of(admin::Read answer) const;

  /// The same as tasks, for many logs at once. The caller keeps the holds.
  admin::Task<client::LogEndOutcome> ask_end(ProducerId producer) const;
  admin::Task<Piece> ask_piece(Index from, std::uint32_t count_max,
                               std::uint32_t bytes_max = client::kCopiesBytesMax) const;

  Endpoint& at;
  GroupId group;
  Holds* holds = nullptr;  // null: reads get no entries that are trimmed
};

}  // namespace sluice::tools::backup
