// One TCP connection of a node, dialled or accepted: frames in, frames out. What the frames mean is
// its owner's business.
//
// Back-pressure: an owner that cannot take a frame now says kLater; the frame stays in the receive
// buffer, nothing more is received, and TCP slows the other side down. resume() tries again.
//
// Life: close() may be called at any time, also from inside on_frame(). The object must stay until
// gone(): operations in flight still point into it.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "engine/io/io.h"
#include "engine/net/send_queue.h"
#include "wire/frame.h"
#include "wire/ids.h"
#include "wire/result.h"

namespace sluice::tls {
class Context;
class Session;
class Stream;
}  // namespace sluice::tls

namespace sluice::net {

class Connection {
 public:
  enum class Taken : std::uint8_t {
    kYes,
    kLater,  // keep the frame and ask again at resume()
    kMoved,  // the socket goes elsewhere: take it with release()
    kClose,  // nonsense: close the connection
  };

  class Owner {
   public:
    virtual ~Owner() = default;
    virtual Taken on_frame(Connection& connection, const FrameView& frame) = 0;
    /// The next bytes are not a frame, for this reason. The connection parses nothing more.
    virtual void on_no_frame(Connection& connection, Errc) { connection.close(); }
    /// All gathered bytes are sent. The owner can add more.
    virtual void on_sent(Connection& connection) = 0;
    /// The connection is closing, for whatever reason; called once.
    virtual void on_closing(Connection& connection) = 0;
  };

  struct Options {
    std::size_t frame_bytes_max = 0;
    std::size_t receive_bytes = 64u << 10;  // first size of the receive buffer
  };

  Connection(io::Io& io, io::Handle socket, Options options, Owner& owner);
  ~Connection();

  /// Begins to receive; `received` are bytes that somebody else received on this socket already.
  void start(std::span<const std::byte> received = {});

  /// Before start(): this side begins TLS.
  void connect_tls(const tls::Context& context);
  /// In Owner::on_no_frame(): goes on with TLS if the first bytes begin it, and returns true.
  [[nodiscard]] bool accept_tls(const tls::Context& context);
  /// Before start(): goes on with Moved::tls.
  void resume_tls(std::shared_ptr<tls::Stream> stream);
  /// nullptr: the connection is plain.
  [[nodiscard]] const tls::Session* tls() const;

  /// Passes the frame that the owner did not accept to the owner again.
  void resume();
  [[nodiscard]] bool stalled() const { return stalled_; }

  /// Sends what gathered, if no send is in flight. Each round asks each connection, so the test is
  /// inline.
  void pump() {
    if (out_.has_gathered() && !closing_ && !send_.pending()) send_gathered();
  }
  [[nodiscard]] SendQueue& out() { return out_; }
  /// Returns true if no bytes are gathered and no send is in flight.
  [[nodiscard]] bool can_gather() const { return out_.idle() && !out_.has_gathered(); }

  void close();
  [[nodiscard]] bool closing() const { return closing_; }

  /// Closes it behind `last_frame`. If a send is under way, only the frame that it is in the middle
  /// of goes before: whatever memory the others lie in is given back at once. No frame is taken any
  /// more. Closes when the other side has closed, or kFinishNsMax later, whatever was read (S43).
  void finish(std::vector<std::byte> last_frame);
  [[nodiscard]] bool finishing() const { return finish_by_ns_ != 0; }
  [[nodiscard]] bool finish_is_late() const { return finishing() && io_.now_ns() >= finish_by_ns_; }
  /// Closed, with nothing in flight any more: may be destroyed.
  [[nodiscard]] bool gone() const {
    return closing_ && !recv_.pending() && !send_.pending() && !parsing_;
  }

  /// After kMoved: the socket and every byte received from the beginning of the frame that moved
  /// it. This connection is closing then, without its socket.
  struct Moved {
    io::Handle socket = io::Handle::kNone;
    std::vector<std::byte> received;
    std::shared_ptr<tls::Stream> tls{};
    std::string user{};  // for the owner: who has logged in by password
  };
  [[nodiscard]] Moved release();

  /// The frame's bytes, writable: they lie in this connection's own buffer.
  [[nodiscard]] std::span<std::byte> writable(std::span<const std::byte> bytes) const {
    return {const_cast<std::byte*>(bytes.data()), bytes.size()};
  }

  /// The owner's position in a frame that it has accepted only in part. Zero for a new frame.
  struct Cursor {
    bool begun = false;  // what is done once for a whole frame is done
    std::uint32_t item = 0;
    std::size_t offset = 0;       // in FrameView::batches
    std::size_t item_offset = 0;  // of those, within the item
    Index prev_index;
    Term prev_term;
    std::uint64_t seen_ns = 0;  // when the owner first saw a part of the frame
  } cursor;

  /// The owner's own mark.
  std::uint32_t tag = 0;

  /// Frames and events go to `owner` from now on. May be called from inside on_frame().
  void hand_to(Owner& owner) { owner_ = &owner; }

  /// Sets the largest frame, and gives the receive buffer at least its usual size. Both are small
  /// until the hello is accepted.
  void allow_frames(std::size_t bytes_max) {
    options_.frame_bytes_max = bytes_max;
    options_.receive_bytes = std::max(options_.receive_bytes, Options{}.receive_bytes);
  }

  /// From now on the receive buffer grows when a receive fills it. For the few connections of
  /// nodes: it never shrinks.
  void let_buffer_grow() { grows_ = true; }

  /// True if bytes came since the last call.
  [[nodiscard]] bool take_received() { return std::exchange(received_, false); }
  /// True if a part of a frame came since the last call of take_received(), and the rest is on its
  /// way.
  [[nodiscard]] bool is_receiving() const { return received_ && begin_ != end_ && !stalled_; }
  /// When bytes moved last, or the send in flight began.
  [[nodiscard]] std::uint64_t last_sent_ns() const { return last_sent_ns_; }
  /// Returns true if a send has taken long, even if bytes move.
  [[nodiscard]] bool send_is_slow() const;
  /// Returns true if a send has made no progress for long.
  [[nodiscard]] bool send_is_stuck() const;
  /// Returns true if the other side's machine does not answer any more. Costs a system call, unless
  /// bytes came lately.
  [[nodiscard]] bool is_lost() const;

  [[nodiscard]] std::size_t memory_bytes() const { return capacity_ + out_.queued_bytes(); }
  /// Sent or queued, since it was opened.
  [[nodiscard]] std::uint64_t total_out_bytes() const { return sent_bytes_ + out_.queued_bytes(); }
  [[nodiscard]] std::uint64_t opened_ns() const { return opened_ns_; }

 private:
  void receive(std::size_t lacking_bytes = 0);
  void send_gathered();
  void send();
  void on_received(std::int32_t result);
  void on_sent(std::int32_t result);
  void parse();
  void make_room(std::size_t frame_bytes);
  void send_last_frame();

  io::Io& io_;
  io::Handle socket_;
  Options options_;
  Owner* owner_;
  io::Completion recv_{io::Completion::bind<&Connection::on_received>(this)};
  io::Completion send_{io::Completion::bind<&Connection::on_sent>(this)};
  std::unique_ptr<std::byte[]> buffer_;
  std::size_t capacity_ = 0;
  std::size_t begin_ = 0, end_ = 0;  // of the bytes not yet consumed
  SendQueue out_;
  std::shared_ptr<tls::Stream> tls_;
  std::uint64_t sent_bytes_ = 0;
  bool closing_ = false;
  bool stalled_ = false;
  bool received_ = false;  // since take_received()
  bool parsing_ = false;
  bool grows_ = false;
  std::uint64_t opened_ns_ = 0;
  std::uint64_t send_began_ns_ = 0;
  std::uint64_t last_sent_ns_ = 0;
  std::uint64_t last_received_ns_ = 0;
  std::uint64_t finish_by_ns_ = 0;     // 0: it goes on
  std::vector<std::byte> last_frame_;  // until the send that was under way has ended
};

}  // namespace sluice::net
