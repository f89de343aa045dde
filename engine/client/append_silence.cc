// AppendSender without answers: entries that time out, connections that are lost, nodes that stand
// still with their sockets open, and leaders that were deposed and owe their answers.
//
// Entries with a producer are sent again, in order, to the next leader. If both transmissions
// arrive, they land once. Entries without a producer wait for their time-out, and later entries do
// not wait for them.
#include "engine/client/append_sender.h"

namespace sluice::client {
namespace {

/// A lane waits for answers this long before it goes on without them.
constexpr std::uint64_t kDrainNs = 100'000'000;

}  // namespace

void AppendSender::on_lost(Connection& connection, Errc why) {
  note_crowd(connection, false);
  for (Lane* lane = active_.front(); lane;) {
    Lane* const next = ActiveLanes::after(*lane);
    if (lane->connection == &connection) {
      if (port_of(connection).lanes.contains(*lane)) unplace(*lane);
      if (lane->inflight_batches() > 0) lane->drain(io_.now_ns());
      for (AppendBatch* batch = lane->batches().front(); batch;) {
        AppendBatch* const following = Lane::Batches::after(*batch);
        if (batch->state == AppendBatch::State::kInFlight) {
          if (why == Errc::kShuttingDown) {
            lane->take_dismissal(*batch);
          } else {
            lane->take_loss(*batch);
          }
          end_request(*batch);
        }
        batch = following;
      }
      go_on(*lane);
    }
    lane = next;
  }
}

void AppendSender::check_time(std::uint64_t now_ns, std::vector<Connection*>& suspects) {
  for (Lane* lane = active_.front(); lane;) {
    Lane* const next = ActiveLanes::after(*lane);
    if (lane->expire(now_ns, suspects)) {
      drop_resolved(*lane);
      go_on(*lane);
    }
    if (lane->drains_too_long(kDrainNs, now_ns)) stop_draining(*lane);
    leave_silent(*lane, now_ns);
    if (!lane->placed()) dispatch(*lane);  // its answers may be late by now
    lane = next;
  }
  for (const auto& port : ports_) {
    if (Lane* lane = port->lanes.front()) want_pump(*lane->connection);  // it has waited, perhaps
  }
  std::erase_if(left_behind_, [](const auto& lane) { return lane->batches().empty(); });
}

void AppendSender::close() {
  for (Lane* lane = active_.front(); lane;) {
    Lane* const next = ActiveLanes::after(*lane);
    lane->report_all();
    go_on(*lane);
    lane = next;
  }
}

void AppendSender::drop_resolved(Lane& lane) {
  for (AppendBatch* batch = lane.batches().front(); batch;) {
    AppendBatch* const following = Lane::Batches::after(*batch);
    if (batch->unresolved == 0) drop(*batch);
    batch = following;
  }
}

/// Takes a lane off a connection that has fallen silent.
void AppendSender::leave_silent(Lane& lane, std::uint64_t now_ns) {
  if (lane.directed() || lane.phase() == Lane::Phase::kLeftBehind || !lane.connection) return;
  if (!lane.connection->silent(now_ns)) return;
  const bool queued = port_of(*lane.connection).lanes.contains(lane);
  if (queued) unplace(lane);
  if (lane.inflight_batches() > 0 && lane.has_producer()) {
    lane.drain(now_ns);
    end_unanswered(lane);
  } else if (lane.inflight_batches() > 0 && lane.next_unsent() &&
             lane.phase() != Lane::Phase::kDraining) {
    leave_behind(lane);
  } else if (!queued) {
    return;
  }
  go_on(lane);
}

/// Ends a drain that has waited for answers for long enough.
void AppendSender::stop_draining(Lane& lane) {
  if (lane.has_producer()) {
    end_unanswered(lane);
  } else {
    leave_behind(lane);
  }
  go_on(lane);
}

void AppendSender::leave_behind(Lane& lane) {
  left_behind_.push_back(lane.leave_behind());
  active_.push_back(*left_behind_.back());
}

/// Waits no longer for what is in flight. A positive answer to it still counts.
void AppendSender::end_unanswered(Lane& lane) {
  for (AppendBatch* batch = lane.batches().front(); batch;) {
    AppendBatch* const following = Lane::Batches::after(*batch);
    if (batch->state == AppendBatch::State::kInFlight) {
      lane.take_silence(*batch);
      end_request(*batch);
    }
    batch = following;
  }
}

}  // namespace sluice::client
