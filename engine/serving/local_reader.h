// Reads of the clients in this process: a copy of committed entries, from the tail in memory or
// else from disk. A copy holds no memory of the shard, however long the client keeps it.
#pragma once

#include <cstddef>
#include <memory>
#include <vector>

#include "engine/codec/decompressor.h"
#include "engine/group/groups.h"
#include "engine/local/group_view.h"
#include "engine/serving/request_events.h"
#include "engine/storage/read_window.h"

namespace sluice::serving {

class LocalReader : private storage::ReadWindow::Events {
 public:
  LocalReader(io::Io& io, group::Groups& groups, storage::GroupCommit& commit,
              RequestEvents& events)
      : io_(io), groups_(groups), commit_(commit), events_(events) {}

  /// True: `outcome` is complete. False: call it again, with the same `window`, after
  /// RequestEvents::on_window_read() or a tick.
  [[nodiscard]] bool read(const LocalRead& what, storage::ReadWindow::Hold& window,
                          LocalReadOutcome& outcome);
  /// True if no read from disk is under way.
  [[nodiscard]] bool gone() const;

 private:
  /// Why no further batch joins the outcome.
  enum class End : std::uint8_t { kComplete, kNotInMemory, kUnreadable };

  [[nodiscard]] End gather(const group::Group& group, const LocalRead& what, std::size_t& position,
                           const storage::ReadWindow* window);
  void copy(Index from, LocalReadOutcome& outcome) const;
  [[nodiscard]] storage::ReadWindow::Hold hold_window();
  void read_from_disk(storage::ReadWindow& window, const group::Group& group, std::size_t position,
                      std::size_t bytes_max);
  void on_read(storage::ReadWindow& window, int error) override;

  io::Io& io_;
  group::Groups& groups_;
  storage::GroupCommit& commit_;
  RequestEvents& events_;
  std::vector<std::unique_ptr<storage::ReadWindow>> windows_;  // made on demand
  std::vector<BatchView> batches_;                             // of the read at hand, all plain
  std::size_t payload_bytes_ = 0;                              // of those
  codec::Decompressor decompressor_;
};

}  // namespace sluice::serving
