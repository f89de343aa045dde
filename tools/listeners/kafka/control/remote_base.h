// The base of a compacted partition, read from one node over Sluice's own port.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <stdexcept>

#include "tools/listeners/kafka/compaction/base_format.h"
#include "tools/listeners/kafka/control/cluster.h"
#include "tools/listeners/kafka/state/offset_numbers.h"

namespace sluice::kafka {

class RemoteBase {
 public:
  /// The engine ends a base with a trailer of this size, which has the notes at this position.
  static constexpr std::size_t kTrailerBytes = 48, kNotesPosition = 24;

  /// The node has replaced the base, or does not answer. Another attempt may succeed.
  struct Lost : std::runtime_error {
    using std::runtime_error::runtime_error;
  };

  /// Returns nullptr if the node has no base. Throws Lost. `cluster` outlives the result.
  [[nodiscard]] static std::unique_ptr<RemoteBase> of_node(Cluster& cluster, GroupId group,
                                                           NodeId node);
  RemoteBase(Cluster& cluster, GroupId group, NodeId node, client::SnapshotPiece first);
  RemoteBase(const RemoteBase&) = delete;
  RemoteBase& operator=(const RemoteBase&) = delete;

  /// The log continues the base after this index.
  [[nodiscard]] Index mark() const { return place_.index; }
  [[nodiscard]] std::uint64_t size_bytes() const { return piece_.size_bytes; }
  /// Throws Lost.
  [[nodiscard]] BaseNotes notes();
  /// Its functions throw Lost.
  [[nodiscard]] BaseScanner& scanner() { return scanner_; }

 private:
  void read(std::uint64_t position, std::span<std::byte> buffer);

  Cluster& cluster_;
  client::SnapshotOptions place_;  // of piece_
  client::SnapshotPiece piece_;
  const std::size_t piece_bytes_;
  BaseScanner scanner_;
};

}  // namespace sluice::kafka
