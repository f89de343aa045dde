// Fills the empty stream of a shard that does not run. Blocks; for start-up and tools.
//
// After a failure every call does nothing, so it is enough to look at failure() now and then.
#pragma once

#include <cstddef>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "engine/io/io.h"
#include "engine/storage/group_commit.h"

namespace sluice::group {

class StreamWriter : private storage::GroupCommit::Events {
 public:
  /// The directory and its manifest must be there.
  StreamWriter(io::Io& io, std::string directory, const segments::Options& options);

  /// `remembered`: the pieces of the producers' snapshot.
  void begin_log(GroupId group, const segments::TrimPoint& start,
                 std::span<const std::vector<std::byte>> remembered);
  /// Cuts what was written of its group from its index on.
  void append(BatchView batch);
  /// For a batch that belongs before one that was written.
  void insert(BatchView batch);
  void set_hard_state(GroupId group, Term term, NodeId vote);
  void set_deleted(GroupId first, const segments::DeletedPage& page);
  void set_peer(const segments::PeerDirectory& peer);
  /// Returns when everything is durable.
  void finish();
  /// Awaits what is in flight. Call it before the destructor, also after a failure.
  void end();

  /// For people, one line. Empty: there was none.
  [[nodiscard]] const std::string& failure() const { return failure_; }

 private:
  [[nodiscard]] bool make_room(std::size_t size_bytes);
  void turn();
  void on_chunks_stable(ChunkSeq) override {}
  void on_commit_failed(const std::string& why) override { failure_ = why; }

  io::Io& io_;
  std::string directory_, failure_;
  std::optional<storage::GroupCommit> commit_;
};

}  // namespace sluice::group
