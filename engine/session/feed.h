// One log, while a consumer owns it: the entries that are read ahead, and how far the application
// is.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>

#include "engine/session/data_path.h"
#include "engine/session/entry_ids.h"
#include "engine/session/log_tail.h"

namespace sluice::session {

class Feed {
 public:
  struct Start {
    Offset stored;                // the log's place in the ledger
    EntryId entry{};              // of this place
    std::optional<Index> from{};  // replaces it
    bool rewound = false;         // the first batch says so
  };
  /// `options` must outlive the feed.
  Feed(Cluster& cluster, const client::ConsumerOptions& options, const Start& start, Wake wake);

  /// Reads on if it holds less than `bytes_max`, or nothing.
  void read_ahead(std::uint64_t bytes_max);
  /// Returns the next batch, or else a failure, or else nothing.
  [[nodiscard]] std::optional<Outcome<Batch>> take();
  /// Returns false if take() has nothing.
  [[nodiscard]] bool has_output() const { return !batches_.empty() || failure_ || deleted_; }

  [[nodiscard]] std::uint64_t token() const { return token_; }
  /// Returns true once it is stored where the feed begins, or a read has failed.
  [[nodiscard]] bool is_placed() const {
    return (read_to_ != Index(0) && is_anchored()) || failure_ || deleted_;
  }
  /// Returns true if take() has reported that the log is deleted.
  [[nodiscard]] bool is_deleted() const { return deleted_ && deletion_told_; }
  /// Returns true if the log has lost entries that this feed has read, and the consumer goes on.
  /// It needs a new token then, so that no commit of the lost entries counts for the new ones.
  [[nodiscard]] bool is_obsolete() const { return obsolete_; }
  /// Returns the index behind the entries that take() has returned.
  [[nodiscard]] Index delivered() const { return delivered_; }
  [[nodiscard]] Index committed() const { return committed_; }
  /// Returns true if the ledger has a commit of all delivered entries.
  [[nodiscard]] bool is_settled() const {
    return (is_anchored() || deleted_) && stored_ >= delivered_;
  }
  /// Takes the outcome of a commit. After a failure, free_commit() repeats it.
  void on_commit(Index next, bool is_stored);
  /// Notes a commit, and returns the offset to store: it never goes back.
  [[nodiscard]] Index commit(Index next);
  /// Returns the entry that identifies the offset of the last commit().
  [[nodiscard]] EntryId committed_entry() { return ids_.take_before(committed_); }
  /// Returns an offset that can be stored without the application: the place where the feed began,
  /// or one behind entries of the cluster itself. Otherwise a trim of these would look like a loss.
  [[nodiscard]] std::optional<Index> free_commit() const;

 private:
  /// Without a stored offset, the next owner would choose a later start. So entries wait for it.
  [[nodiscard]] bool is_anchored() const { return start_ != Index(0) || stored_ != Index(0); }
  Chore find_place();
  void on_entries(const LogTail::Entries& entries);
  void on_conflict(const Error& error);
  Chore search_fork();
  void fail(Error error);

  Cluster& cluster_;
  const client::ConsumerOptions& options_;
  const GroupId group_;
  const std::uint64_t token_;
  Index start_;  // 0: ConsumerOptions::start decides
  EntryId start_entry_;
  const Wake wake_;
  LogTail tail_;
  bool needs_end_ = true;  // at the start, and at a trimmed part
  std::uint64_t retry_at_ms_ = 0;
  std::optional<Error> trimmed_;
  std::optional<Error> failure_;
  std::optional<ForkSearch> fork_;
  bool obsolete_ = false;
  bool deleted_ = false;
  bool deletion_told_ = false;

  std::deque<Batch> batches_;
  std::uint64_t held_bytes_ = 0;
  std::uint64_t skipped_ = 0;  // for the next batch
  bool rewound_;               // likewise
  EntryIds ids_;
  Index read_to_;
  Index delivered_;
  Index committed_;
  Index stored_;  // the part of committed_ that the ledger has
  bool commit_failed_ = false;
  Chore search_;  // the tail rests until it is done
};

}  // namespace sluice::session
