// The segments of one shard in a new data directory, written by the node's own storage.
#pragma once

#include <cstddef>
#include <optional>
#include <span>
#include <string>

#include "engine/io/io.h"
#include "engine/storage/group_commit.h"
#include "tools/backup/batches.h"

namespace sluice::tools::backup {

/// All calls throw Failure.
class Stream : private storage::GroupCommit::Events {
 public:
  Stream(io::Io& io, std::string directory, const segments::Options& options);
  ~Stream() override;

  void begin_log(GroupId group, const Point& start, std::span<const std::byte> remembered);
  void append(BatchView batch);
  void set_deleted(GroupId first, const segments::DeletedPage& page);
  void set_term(GroupId group, Term term);
  /// Returns when everything is durable.
  void finish();

  [[nodiscard]] const segments::Options& options() { return commit_->log().options(); }

 private:
  void make_room(std::size_t size_bytes);
  void turn();
  void on_chunks_stable(ChunkSeq) override {}
  void on_commit_failed(const std::string& why) override { failure_ = why; }

  io::Io& io_;
  std::string directory_, failure_;
  std::optional<storage::GroupCommit> commit_;
};

}  // namespace sluice::tools::backup
