// Accounts for the room that the next snapshots and bases of a shard need, and limits the growth of
// their logs by it (README.md, "Room").
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "engine/state/group_snapshots.h"
#include "engine/state/room_board.h"
#include "engine/state/room_rules.h"
#include "wire/figures.h"
#include "wire/states.h"

namespace sluice::state {

class RoomKeeper {
 public:
  RoomKeeper(Context& context, AllSnapshots& all)
      : context_(context),
        all_(all),
        board_(context.room_board != nullptr ? *context.room_board : own_board_) {}

  /// Runs right after GroupSnapshots::review().
  void tick();
  void hear(NodeId from, const wire::RoomNews& news);
  /// True if the streams of the disk should give back all space that they can.
  [[nodiscard]] bool wants_space() const { return context_.io.now_ns() < wants_space_until_ns_; }
  /// True if the board has nothing of this shard.
  [[nodiscard]] bool is_idle() const { return sums_.logs == 0; }
  void read(Figures& figures) const;

 private:
  struct Sums {
    std::uint64_t logs = 0, owed_bytes = 0, coming_bytes = 0, backlog_bytes = 0;
  };
  struct Disk {
    DiskRoom room;
    std::uint64_t free_bytes = 0;  // for snapshots, as the filesystem says
    std::uint64_t kept_bytes = 0;  // of these, for the next segments
    bool lacks_owed_bytes = false;
    bool is_hopeless = false;  // there would be no room even without the shard's backlogs
  };

  void add_up();
  /// Returns nothing if the filesystem does not tell its free space, and is not full.
  [[nodiscard]] std::optional<Disk> measure() const;
  /// Returns the credit of this node alone.
  [[nodiscard]] std::uint64_t judge(GroupSnapshots& snapshots, const std::optional<Disk>& disk);
  [[nodiscard]] std::uint64_t group_credit(const GroupSnapshots& snapshots, std::uint64_t own,
                                           bool is_hopeless) const;
  void limit(GroupSnapshots& snapshots, std::uint64_t credit_bytes);
  void note_news(GroupSnapshots& snapshots, std::uint64_t credit_bytes);
  void send_news();

  Context& context_;
  AllSnapshots& all_;
  RoomBoard own_board_;
  RoomBoard& board_;
  Sums sums_;  // of this shard, as on the board
  std::vector<wire::RoomNews> news_;
  std::uint64_t next_look_ns_ = 0, next_notice_ns_ = 0, wants_space_until_ns_ = 0;
  bool is_any_short_ = false;
};

}  // namespace sluice::state
