// One TCP connection to one shard of one node: dialling, the hello, frames in, one send at a time
// out.
//
//   kDown -> kConnecting -> kGreeting -> kReady -> kBreaking -> kDown
//
// Whatever goes wrong leads to kBreaking, where the operations in flight are waited for; from kDown
// it is dialled again on demand, after a pause that doubles with each failure.
//
// Batches grow with the load, because a connection has one send at a time: everything that is asked
// for meanwhile gathers, and leaves together in the next one.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>

#include "engine/client/client_io.h"
#include "engine/client/send_buffer.h"
#include "engine/io/io.h"
#include "wire/feature_set.h"
#include "wire/ids.h"
#include "wire/result.h"

namespace sluice::tls {
class ScramClient;
class Stream;
}  // namespace sluice::tls

namespace sluice::client {

struct Login;

class Connection {
 public:
  enum class State : std::uint8_t { kDown, kConnecting, kGreeting, kReady, kBreaking };

  /// The address and shard at the other end. `number` counts the client's connections.
  struct Destination {
    std::size_t address = 0;
    ShardId shard;
    std::size_t number = 0;
  };

  /// The user of the connections. These functions must not destroy the connection.
  class Owner {
   public:
    /// Builds the Hello in the buffer's envelope.
    virtual void write_hello(Connection&, SendBuffer&) = 0;
    /// kOk: the node is the one that is wanted, the connection is ready from now on.
    [[nodiscard]] virtual Errc on_hello(Connection&, const wire::HelloReply&) = 0;
    virtual void on_ready(Connection&) = 0;
    /// Returns false if the frame is invalid. The connection is then closed.
    [[nodiscard]] virtual bool on_frame(Connection&, const FrameView&) = 0;
    /// The connection has sent everything, and can take the next send: see next_send().
    virtual void pump(Connection&) = 0;
    /// The send in progress, if any, no longer reads its batches.
    virtual void on_send_over(Connection&) = 0;
    /// The connection is lost, or could not be made. Sends may still be in progress.
    virtual void on_lost(Connection&, Errc) = 0;
    /// Each handler of the connection calls this last.
    virtual void on_handler_end() = 0;

   protected:
    ~Owner() = default;
  };

  /// `endpoint` is what `address` stands for; empty: not known. After a failure the address is
  /// looked up anew, for it may stand for another host by then (S64). `login` outlives it;
  /// nullptr: no TLS.
  Connection(ClientIo& io, Owner& owner, std::string address, const io::Endpoint& endpoint,
             Destination place, Login* login = nullptr);
  ~Connection();

  /// Dials if it is down and the pause is over.
  void want();
  /// The empty buffer of the next send. nullptr: it is not ready, or a send is under way.
  [[nodiscard]] SendBuffer* next_send();
  /// Sends the content of this buffer, if it has any.
  void send();
  /// Closes it and dials again at once, for a hello that can say more. Call it in
  /// Owner::on_hello().
  void dial_again();
  /// Gives it up now. No-op if it is down already.
  void lose(Errc why);
  /// Gives it up and never dials again.
  void stop();
  /// Gives up a dial or hello that takes too long, and a silence in which nobody waits any more.
  void check_time(std::uint64_t now_ns);
  /// An answer is due that a node in order gives at once. Paired with expect_no_more(), at the
  /// latest in on_lost().
  void expect();
  void expect_no_more();
  /// Reads that the node may answer late. Each finds out by itself if the connection is dead.
  std::uint32_t waiting_reads = 0;
  /// An answer that was to come later is overdue: as silent as one that was due at once.
  void suspect() { asked_ = true; }
  /// A request is held back because of the node's hello. If that may be outdated, the next
  /// check_time() gives the connection up.
  void doubt_hello(std::uint64_t now_ns);

  [[nodiscard]] State state() const { return state_; }
  /// Rises each time that it connects.
  [[nodiscard]] std::uint32_t dials() const { return dials_; }
  [[nodiscard]] bool ready() const { return state_ == State::kReady; }
  /// On its way to ready().
  [[nodiscard]] bool coming() const {
    return state_ == State::kConnecting || state_ == State::kGreeting;
  }
  [[nodiscard]] bool idle() const { return state_ == State::kDown; }
  /// The last dial that ended found a node of another cluster, or one that does not let this
  /// client in. The next one judges anew.
  [[nodiscard]] bool foreign() const { return failed_code_ == Errc::kWrongCluster || forbidden(); }
  [[nodiscard]] bool forbidden() const { return failed_code_ == Errc::kForbidden; }
  /// In Owner::on_lost(): the dial, the login or the hello got no answer in time.
  [[nodiscard]] bool dial_timed_out() const { return dial_timed_out_; }
  /// In Owner::on_lost(): why TLS or the login failed, for people. Empty: they did not.
  [[nodiscard]] const std::string& problem() const { return problem_; }
  [[nodiscard]] const Destination& place() const { return place_; }
  /// What the address stood for at the last dial.
  [[nodiscard]] const io::Endpoint& endpoint() const { return endpoint_; }
  /// The node at the other end, by its own word (its last hello).
  [[nodiscard]] NodeId peer() const { return peer_; }
  /// When the present dial began.
  [[nodiscard]] std::uint64_t dialled_ns() const { return dialled_ns_; }
  /// Since when nothing was heard: the last receive, or what was asked first after it. Bytes that
  /// the other side takes from a send under way are a sign of life, too (S128).
  [[nodiscard]] std::uint64_t quiet_since_ns() const { return quiet_since_ns_; }
  /// Something was asked, or a send is stuck, and nothing at all was heard for a second: the node
  /// may stand still, with its socket open. What can go elsewhere does so.
  [[nodiscard]] bool silent(std::uint64_t now_ns) const;
  /// When bytes of the send under way moved last.
  [[nodiscard]] std::uint64_t moved_ns() const { return moved_ns_; }

  bool pump_wanted = false;            // for the owner
  bool names_cluster = false;          // for the router: its hello does
  bool has_floor = false;              // from the router: the node has these features active
  Features features = 0;               // from the router: those of its program
  std::uint64_t cluster_identity = 0;  // from the router: as the node has named it

 private:
  void on_found(std::int32_t result);
  void on_connect(std::int32_t result);
  void on_recv(std::int32_t result);
  void on_send(std::int32_t result);
  void greet();
  void begin_tls();
  void send_greeting();
  [[nodiscard]] bool on_login_reply(const FrameView& frame);
  [[nodiscard]] Errc why_not_greeted();
  void submit_recv();
  void submit_send();
  void parse_frames();
  [[nodiscard]] bool on_parsed(const FrameView& frame);
  void make_room(std::size_t frame_bytes);
  void finish_breaking();
  void set_pause();

  ClientIo& io_;
  Owner& owner_;
  const std::string address_;
  io::Endpoint endpoint_;  // the last that was found
  io::Endpoint looked_up_;
  const Destination place_;

  State state_ = State::kDown;
  std::uint32_t dials_ = 0;
  NodeId peer_;
  bool stopped_ = false;
  bool again_ = false;  // dials as soon as it is down
  bool send_failed_ = false;
  bool dial_timed_out_ = false;
  bool parsing_ = false;  // handlers may look at received_
  io::Handle socket_ = io::Handle::kNone;
  std::uint32_t failures_ = 0;
  std::uint32_t late_logins_ = 0;  // TLS handshakes and logins in a row that ran out of time
  Errc failed_code_ = Errc::kOk;   // why it was lost last; kOk again once it is ready
  std::uint64_t retry_at_ns_ = 0;
  std::uint64_t dialled_ns_ = 0;
  std::uint64_t quiet_since_ns_ = 0;
  std::uint64_t moved_ns_ = 0;
  std::uint64_t send_began_ns_ = 0;
  bool hello_doubted_ = false;     // by doubt_hello(), since the last check_time()
  bool asked_ = false;             // an answer is due, or was since the last receive
  std::uint32_t answers_due_ = 0;  // that somebody still waits for

  std::size_t frame_bytes_max_ = 0;        // taken from the node at present
  std::unique_ptr<std::byte[]> received_;  // aligned to 8
  std::size_t capacity_bytes_ = 0;
  std::size_t begin_ = 0;  // of what is not parsed yet; a multiple of 8
  std::size_t end_ = 0;
  SendBuffer out_;

  Login* const login_;
  std::unique_ptr<tls::Stream> tls_;
  std::unique_ptr<tls::ScramClient> scram_;  // while the login is under way
  std::string login_message_;                // its next one
  bool greeting_due_ = false;                // when the send under way ends
  std::string problem_;

  io::Completion found_{io::Completion::bind<&Connection::on_found>(this)};
  io::Completion connect_{io::Completion::bind<&Connection::on_connect>(this)};
  io::Completion recv_{io::Completion::bind<&Connection::on_recv>(this)};
  io::Completion send_{io::Completion::bind<&Connection::on_send>(this)};
};

}  // namespace sluice::client
