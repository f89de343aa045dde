// Sends the batches of all lanes: finds a connection for each lane, and fills the frames of a send.
//
// A lane with batches is in one of these places, or waits for answers:
//
//   fresh                   it has entries since the last flush()
//   waiting                 it has no connection, or waits until Lane::retry_at_ns
//   Port::lanes             it has a batch for the next send of this connection
//
// go_on() moves a lane to the right place when a part of it has ended.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <vector>

#include "engine/client/append_batch.h"
#include "engine/client/client_io.h"
#include "engine/client/connection.h"
#include "engine/client/intrusive_list.h"
#include "engine/client/lane.h"
#include "engine/client/router.h"
#include "engine/client/send_pace.h"
#include "wire/messages_generated.h"

namespace sluice::client {

class AppendSender {
 public:
  /// Connections with something to send are added to `to_pump`.
  AppendSender(ClientIo& io, Router& router, BatchPool& batches, std::vector<Connection*>& to_pump)
      : io_(io), router_(router), batches_(batches), to_pump_(to_pump) {}

  /// The lane has a new entry, which leaves with the next flush().
  void add(Lane& lane) {
    if (!active_.contains(lane)) active_.push_back(lane);
    if (!lane.placed()) fresh_.push_back(lane);
  }
  void flush();
  /// Looks again for a connection for the waiting lanes.
  void retry_waiting();
  /// Adds the next batches of a connection to a send.
  void fill(Connection& connection, SendBuffer& out);
  /// The send reads its batches no longer.
  void on_send_over(Connection& connection);

  void note_crowd(const Connection& connection, bool crowded) {
    port_of(connection).crowded = crowded_ = crowded;
  }
  /// So many entries of all lanes have no outcome yet.
  void note_open_entries(const Connection& connection, std::size_t count) {
    port_of(connection).is_sparse = SendPace::is_sparse(count, active_.size());
  }
  /// Entries are open, the last answer came from a crowded node, and no connection was lost since.
  [[nodiscard]] bool is_in_crowd() const { return crowded_ && !active_.empty(); }
  /// Lanes that check_time() visits.
  [[nodiscard]] std::size_t active_count() const { return active_.size(); }

  /// All entries of this batch that the node was asked for have their answer.
  void end_request(AppendBatch& batch);
  /// Takes a batch out of its lane: nobody waits for it.
  void drop(AppendBatch& batch);
  /// Brings a lane on after a part of it has ended: drops it if nobody waits, rewinds it if it has
  /// drained, and sends it if it may go on.
  void go_on(Lane& lane);

  /// why: kShuttingDown if the node has said that it took none of the unanswered batches.
  void on_lost(Connection& connection, Errc why);
  /// Reports the entries that timed out, and continues without nodes that do not answer. Adds
  /// connections that seem dead to `suspects`.
  void check_time(std::uint64_t now_ns, std::vector<Connection*>& suspects);
  /// Reports everything.
  void close();

 private:
  using Places = IntrusiveList<Lane, &Lane::place>;
  using ActiveLanes = IntrusiveList<Lane, &Lane::active>;

  /// The state of a connection.
  struct Port : PortLoad {
    Places lanes;                       // that have something for it
    std::vector<AppendBatch*> sending;  // whose bytes the send under way reads
  };

  // append_sender.cc
  Port& port_of(const Connection& connection);
  void want_pump(Connection& connection);
  void dispatch(Lane& lane);
  [[nodiscard]] bool find_route(Lane& lane, std::uint64_t now_ns);
  [[nodiscard]] bool must_leave(const Lane& lane) const;
  bool refuse_all(Lane& lane, Errc code);
  void unplace(Lane& lane);
  std::size_t fill_frame(Connection& connection, Port& port, std::size_t batches_max);
  void launch(Lane& lane, Connection& connection, Port& port, std::uint64_t now_ns);
  void free_window(const AppendBatch& batch);

  // append_silence.cc
  void drop_resolved(Lane& lane);
  void stop_draining(Lane& lane);
  void leave_silent(Lane& lane, std::uint64_t now_ns);
  void leave_behind(Lane& lane);
  void end_unanswered(Lane& lane);

  ClientIo& io_;
  Router& router_;
  BatchPool& batches_;
  std::vector<Connection*>& to_pump_;

  bool crowded_ = false;
  ActiveLanes active_;  // that have batches
  Places fresh_;
  Places waiting_;
  std::vector<std::unique_ptr<Lane>> left_behind_;
  std::vector<std::unique_ptr<Port>> ports_;       // by connection number
  std::vector<wire::AppendItem> items_;            // of the frame that is being built
  std::vector<wire::AppendCondition> conditions_;  // likewise
  std::vector<std::uint32_t> of_owner_;            // likewise
};

}  // namespace sluice::client
