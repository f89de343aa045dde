// The segments of one shard in a new data directory, written by the node's own storage.
#pragma once

#include <cstddef>
#include <span>
#include <string>

#include "engine/group/stream_writer.h"
#include "tools/backup/batches.h"

namespace sluice::tools::backup {

/// All calls throw Failure.
class Stream {
 public:
  Stream(io::Io& io, std::string directory, const segments::Options& options);
  ~Stream() { writer_.end(); }

  void begin_log(GroupId group, const Point& start, std::span<const std::byte> remembered);
  void append(BatchView batch);
  void set_deleted(GroupId first, const segments::DeletedPage& page);
  void set_term(GroupId group, Term term);
  /// Returns when everything is durable.
  void finish();

  [[nodiscard]] const segments::Options& options() const { return options_; }

 private:
  void check() const;

  segments::Options options_;
  group::StreamWriter writer_;
};

}  // namespace sluice::tools::backup
