// A fixture for the classes of engine/state, on a node without links. No time-out ends in a test.
#pragma once

#include <gtest/gtest.h>

#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <utility>

#include "engine/state/context.h"
#include "tests/group/lone_node.h"

namespace sluice::state {

class LoneContext : public ::testing::Test, private serving::RequestEvents {
 protected:
  explicit LoneContext(std::unique_ptr<io::Io> io = storage::StreamOnDisk::make_io())
      : node_(std::move(io)) {
    config_.election_timeout_ms = 600'000;
  }

  group::LoneNode node_;
  Config config_;
  RoomBoard board_;
  Context context_{
      .io = node_.io(),
      .config = config_,
      .self = NodeId(1),
      .shards = 1,
      .groups = node_.groups(),
      .commit = node_.commit(),
      .events = *this,
      .links = [] { return std::span<const std::unique_ptr<replication::PeerLink>>(); },
      .peer_count = [] { return 2u; },
      .on_notice = {},
      .age_pauses = [] { return catalogue::AgePauses{}; },
      .room_board = &board_};

 private:
  serving::ClientSession* find(const serving::ClientRef&) override { return nullptr; }
  void on_local_result(const serving::ClientRef&, const wire::AppendResult&) override {}
  void on_local_log_end(const serving::ClientRef&, std::uint64_t, const serving::LogEnd&) override {
  }
  void on_log_damaged(const std::string&) override {}
  void on_given_away(const group::Group&) override {}
  void on_window_read() override {}
};

}  // namespace sluice::state
