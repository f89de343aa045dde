// From lanes to a send: routes and frames, and what ends there.
#include "engine/client/append_sender.h"

#include "engine/client/append_rules.h"
#include "engine/client/constants.h"
#include "engine/client/repack.h"
#include "wire/check.h"

namespace sluice::client {
namespace {

constexpr std::size_t kSendBytesMax = 4u << 20;
constexpr std::size_t kSendPiecesMax = 1000;
constexpr std::uint64_t kRedialNs = 1000 * kMillisecond;

}  // namespace

// --- finding a connection ------------------------------------------------------------------------

AppendSender::Port& AppendSender::port_of(const Connection& connection) {
  const std::size_t number = connection.place().number;
  while (ports_.size() <= number) ports_.push_back(std::make_unique<Port>());
  return *ports_[number];
}

void AppendSender::want_pump(Connection& connection) {
  if (connection.pump_wanted) return;
  connection.pump_wanted = true;
  to_pump_.push_back(&connection);
}

void AppendSender::flush() {
  while (Lane* lane = fresh_.pop_front()) dispatch(*lane);
}

void AppendSender::retry_waiting() {
  for (std::size_t count = waiting_.size(); count > 0 && !waiting_.empty(); --count) {
    dispatch(*waiting_.pop_front());
  }
}

/// Puts a lane that is in no queue into the one where it belongs now.
void AppendSender::dispatch(Lane& lane) {
  SLUICE_CHECK(!lane.placed());
  if (!lane.next_unsent()) return;
  const std::uint64_t now_ns = io_.now_ns();
  if (!lane.may_send(router_.batch_bytes_max(), now_ns)) return;
  if (lane.inflight_batches() == 0) {
    if (!find_route(lane, now_ns)) return;
  } else if (lane.connection->silent(now_ns) && !lane.directed()) {
    return leave_silent(lane, now_ns);
  } else if (must_leave(lane)) {
    return;  // it finds a new route when its batches are answered
  }
  lane.queued_ns = now_ns;
  port_of(*lane.connection).lanes.push_back(lane);
  want_pump(*lane.connection);
}

/// True if the node that has the lane's batches may have been declared lost.
bool AppendSender::must_leave(const Lane& lane) const {
  return lane.group.leader != lane.connection->peer() && !lane.directed() &&
         router_.is_outdated(*lane.connection);
}

/// Chooses a connection for a lane that has nothing in flight. False: the lane waits, or its
/// entries were refused.
bool AppendSender::find_route(Lane& lane, std::uint64_t now_ns) {
  if (now_ns < lane.retry_at_ns) {
    waiting_.push_back(lane);
    return false;
  }
  const Route route = lane.directed() ? router_.to_node(lane.key.node, lane.key.group)
                                      : router_.to_leader(lane.group);
  if (route.kind == Route::Kind::kNever) {
    return refuse_all(lane, route.code);
  }
  lane.connection = route.kind == Route::Kind::kGo ? route.connection : nullptr;
  if (route.kind != Route::Kind::kGo) {
    // The reason of the wait outlasts the new dial after Connection::doubt_hello().
    if (now_ns >= lane.retry_at_ns + kRedialNs) lane.awaits_floor = false;
  } else {
    lane.awaits_floor = !router_.admits(*route.connection, lane.directed() ? nullptr : &lane.group);
    if (!lane.awaits_floor) return true;
    lane.retry_at_ns = now_ns + kPauseNs;
  }
  waiting_.push_back(lane);
  return false;
}

/// Ends what the lane has not sent. Returns false, for find_route().
bool AppendSender::refuse_all(Lane& lane, Errc code) {
  lane.refuse_unsent(code);
  while (lane.next_unsent()) drop(*lane.next_unsent());
  go_on(lane);
  return false;
}

void AppendSender::unplace(Lane& lane) {
  if (!lane.placed()) return;
  if (fresh_.contains(lane)) {
    fresh_.remove(lane);
  } else if (waiting_.contains(lane)) {
    waiting_.remove(lane);
  } else {
    port_of(*lane.connection).lanes.remove(lane);
  }
}

// --- sending -------------------------------------------------------------------------------------

void AppendSender::fill(Connection& connection, SendBuffer& out) {
  Port& port = port_of(connection);
  while (!port.lanes.empty() && out.size_bytes() < kSendBytesMax &&
         out.piece_count() < kSendPiecesMax && SendPace::has_window(port)) {
    const std::size_t first = port.sending.size();
    const std::size_t frame_bytes =
        fill_frame(connection, port, kSendPiecesMax - out.piece_count());
    if (items_.empty()) return;
    auto& envelope = out.envelope();
    const auto items = envelope.CreateVectorOfStructs(items_);
    const auto conditions = conditions_.empty() ? 0 : envelope.CreateVectorOfStructs(conditions_);
    const auto of_owner = of_owner_.empty() ? 0 : envelope.CreateVector(of_owner_);
    envelope.Finish(wire::CreateClientAppend(envelope, items, conditions, of_owner));
    out.add_frame(FrameKind::kClientAppend, frame_bytes);
    for (std::size_t i = first; i < port.sending.size(); ++i) {
      out.add_batch(port.sending[i]->bytes());
    }
  }
}

/// Launches the batches of one frame and lists them in items_. Returns their size.
///
/// Together they are no larger than one batch may be, which every node takes. A node handles a
/// frame once it has arrived as a whole, so a large batch has a frame of its own: others are worked
/// on beside it.
std::size_t AppendSender::fill_frame(Connection& connection, Port& port, std::size_t batches_max) {
  const std::uint64_t now_ns = io_.now_ns();
  std::size_t frame_bytes = 0;
  items_.clear();
  conditions_.clear();
  of_owner_.clear();
  while (Lane* lane = port.lanes.front()) {
    // The first lane has waited longest. If it has to wait on, its batch may grow: do not seal it.
    if (!SendPace::has_turn(lane->queued_ns, port, now_ns)) break;
    const AppendBatch* const batch = next_to_send(*lane, router_, now_ns);
    if (!batch) {
      unplace(*lane);
      go_on(*lane);
      continue;
    }
    const bool alone = batch->size_bytes() >= BatchSplit::kSmallestBytes;
    const bool fits = frame_bytes + batch->size_bytes() <= router_.batch_bytes_max();
    if (frame_bytes > 0 && (alone || !fits)) break;
    if (items_.size() >= batches_max) break;
    frame_bytes += batch->bytes().size();
    port.lanes.remove(*lane);
    launch(*lane, connection, port, now_ns);
    if (lane->next_unsent() && lane->may_send(router_.batch_bytes_max(), now_ns) &&
        !must_leave(*lane)) {
      lane->queued_ns = now_ns;
      port.lanes.push_back(*lane);
    }
    if (alone || !SendPace::has_window(port)) break;
  }
  return frame_bytes;
}

/// Counts the lane's next batch as sent. From here on it may be in a log.
void AppendSender::launch(Lane& lane, Connection& connection, Port& port, std::uint64_t now_ns) {
  AppendBatch& batch = *lane.next_unsent();
  lane.launch(connection, port, now_ns);
  batches_.begin_send(batch, connection.place().number);
  connection.expect();
  port.inflight_bytes += batch.size_bytes();
  ++port.inflight_batches;
  port.sending.push_back(&batch);
  const auto item = static_cast<std::uint32_t>(items_.size());
  if (batch.condition.kind != Condition::Kind::kNone) {
    conditions_.push_back(condition_on_wire(batch.condition, item));
  }
  if (lane.group.sender == Sender::kOwner) of_owner_.push_back(item);
  items_.emplace_back(batch.request_id, lane.key.group.value(),
                      static_cast<std::uint32_t>(batch.bytes().size()));
}

void AppendSender::on_send_over(Connection& connection) {
  Port& port = port_of(connection);
  for (AppendBatch* batch : port.sending) {
    batch->left_ns = io_.now_ns();
    batches_.end_send(*batch);
  }
  port.sending.clear();
}

// --- ending --------------------------------------------------------------------------------------

void AppendSender::go_on(Lane& lane) {
  if (lane.unreported() == 0) {
    while (AppendBatch* batch = lane.batches().front()) drop(*batch);
  }
  if (lane.batches().empty()) {
    unplace(lane);
    lane.rest();
    if (active_.contains(lane)) active_.remove(lane);
    return;
  }
  if (lane.phase() == Lane::Phase::kDraining && lane.inflight_batches() == 0) {
    unplace(lane);
    lane.rewind();
  }
  if (!lane.placed()) dispatch(lane);
}

void AppendSender::end_request(AppendBatch& batch) {
  if (batch.unresolved == 0) return drop(batch);
  batches_.end_request(batch);
  free_window(batch);
  batch.lane->hold(batch);
}

void AppendSender::drop(AppendBatch& batch) {
  if (batch.state == AppendBatch::State::kInFlight) free_window(batch);
  batch.lane->drop(batch);
}

/// The batch is in flight no longer. Waiting lanes can use its part of the connection's window.
void AppendSender::free_window(const AppendBatch& batch) {
  Connection& connection = *batch.lane->connection;
  Port& port = port_of(connection);
  port.inflight_bytes -= batch.size_bytes();
  --port.inflight_batches;
  if (batch.unanswered == 0) {
    // As TCP smooths its round-trip times (RFC 6298, section 2).
    const std::uint64_t answer_ns = io_.now_ns() - batch.sent_ns;
    port.answer_ns = port.answer_ns == 0 ? answer_ns : (7 * port.answer_ns + answer_ns) / 8;
  }
  connection.expect_no_more();
  want_pump(connection);
}

}  // namespace sluice::client
