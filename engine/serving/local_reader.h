// Reads of the clients in this process: a copy of committed entries, from the tail in memory or
// else from disk. A copy holds no memory of the shard, however long the client keeps it. On
// request, large batches from disk are lent (window_loans.h). The tail is not: a slow borrower
// would cost a whole new ring.
//
// The batches of many groups lie side by side in a segment. So the reads that wait for the disk are
// planned together, in the order of the file, and share a window.
#pragma once

#include <cstddef>
#include <memory>
#include <optional>
#include <span>
#include <vector>

#include "engine/codec/decompressor.h"
#include "engine/group/groups.h"
#include "engine/local/group_view.h"
#include "engine/serving/request_events.h"
#include "engine/serving/window_loans.h"
#include "engine/storage/read_window.h"

namespace sluice::serving {

class LocalReader : private storage::ReadWindow::Events {
 public:
  LocalReader(io::Io& io, group::Groups& groups, storage::GroupCommit& commit,
              RequestEvents& events)
      : io_(io), groups_(groups), commit_(commit), events_(events) {}

  /// A read, with its progress.
  struct Read {
    const LocalRead* what = nullptr;
    /// The first batch, if it is only on disk, and an index in it.
    std::optional<segments::Location> location{};
    Index index{};
    storage::ReadWindow* window = nullptr;  // whose plan has that batch
    /// While the archive is asked, this is empty.
    std::shared_ptr<std::optional<HistoryAnswer>> history{};
    Index without_data_below{};  // as far as the history has been read
  };

  /// True: `outcome` is complete. False: pass the read to start(), and call this again after
  /// RequestEvents::on_window_read() or a tick.
  [[nodiscard]] bool read(Read& read, LocalReadOutcome& outcome);
  /// True if start() can begin a read from disk.
  [[nodiscard]] bool may_start() const;
  /// Begins to fill the free windows. `reads` are those that wait, the oldest first.
  void start(std::span<Read* const> reads);
  /// True if no read from disk is under way.
  [[nodiscard]] bool gone() const;

 private:
  /// Why no further batch joins the outcome.
  enum class End : std::uint8_t { kComplete, kNotInMemory, kUnreadable };
  /// A batch that a read needs from disk.
  struct Wanted {
    segments::Location location;
    Read* read = nullptr;
    bool is_first = false, is_last = false;  // of that read's
  };

  [[nodiscard]] End gather(const group::Group& group, const LocalRead& what, std::size_t& position,
                           const storage::ReadWindow* window);
  [[nodiscard]] bool read_history(Read& read, const group::Group& group, Index from,
                                  LocalReadOutcome& outcome);
  /// Returns false if the history has no data for the read in this answer.
  [[nodiscard]] bool take_history(Read& read, const HistoryAnswer& answer, Index from,
                                  LocalReadOutcome& outcome);
  void deliver(Index from, LocalReadOutcome& outcome) const;
  [[nodiscard]] storage::ReadWindow& free_window();
  void list_wanted(std::span<Read* const> reads);
  [[nodiscard]] std::size_t add_wanted(Read& read);
  void plan(storage::ReadWindow& window, const Read& oldest);
  void on_read(storage::ReadWindow& window, int error) override;

  io::Io& io_;
  group::Groups& groups_;
  storage::GroupCommit& commit_;
  RequestEvents& events_;
  std::vector<std::unique_ptr<storage::ReadWindow>> windows_;  // made on demand
  WindowLoans loans_;
  std::vector<BatchView> batches_;  // of the read at hand, all plain
  std::size_t payload_bytes_ = 0;   // of those
  bool are_in_window_ = false;      // all of those
  std::vector<Wanted> wanted_;      // for the plan at hand, in the order of the file
  codec::Decompressor decompressor_;
};

}  // namespace sluice::serving
