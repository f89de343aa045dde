// The bytes of a connection. connection_requests.cc has its requests and answers.
#include "tools/listeners/kafka/net/connection.h"

#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <utility>

#include "tools/listeners/kafka/net/listener.h"

namespace sluice::kafka {
namespace {

constexpr std::uint64_t kFirstRequestNs = 30'000 * kMsNs;
/// Kafka's default. Clients close their own idle connections a minute earlier.
constexpr std::uint64_t kIdleNs = 600'000 * kMsNs;

}  // namespace

Connection::Connection(Listener& listener, std::uint64_t id, io::Handle socket)
    : listener_(&listener),
      loop_(&listener.loop()),
      id_(id),
      socket_(socket),
      address_(loop_->io().peer_address(socket)),
      gate_(listener.shared().options.make_gate(address_)),
      hold_(listener.memory()),
      progress_ns_(loop_->now_ns()),
      connected_ns_(std::chrono::steady_clock::now().time_since_epoch() /
                    std::chrono::nanoseconds(1)) {
  ++listener_->shared().connection_count;
}

Connection::~Connection() {
  // First, so that a client that sees the end finds its place free.
  --listener_->shared().connection_count;
  // On its way to a thread that has stopped, it belongs to no Io.
  if (moves_) {
    ::close(std::to_underlying(socket_));
  } else {
    loop_->io().close(socket_);
  }
}

void Connection::arrive(Listener& listener) {
  listener_ = &listener;
  loop_ = &listener.loop();
  hold_.move_to(listener.memory());
  if (tls_ != nullptr) tls_->move_to(loop_->io());
  moves_ = false;
  touched_ = true;
  progress_ns_ = loop_->now_ns();
  if (paused_until_ns_ > loop_->now_ns())
    resume_ = loop_->at(paused_until_ns_, [this] { touch(); });
}

std::size_t Connection::unpark(std::size_t shard) {
  place_->on_fetch(shard);
  return place_->shard();
}

bool Connection::has_ended() const { return *closed_ && !receive_.pending() && !send_.pending(); }

std::size_t Connection::held_bytes() const {
  if (*closed_) return 0;
  // sweep() frees an empty buffer.
  const std::size_t input_bytes = input_.size_bytes() == 0 ? 0 : input_.capacity_bytes();
  return input_bytes + (producing_ ? 0 : slot_bytes_) + output_.unsent_bytes();
}

void Connection::touch() {
  if (!std::exchange(touched_, true)) listener_->touch(id_);
}

void Connection::advance() {
  if (moves_) return;
  touched_ = false;
  if (!*closed_) write_answers();
  if (!*closed_) begin_requests();
  if (*closed_ || moves_) return;
  if (!output_.empty() && !send_.pending()) send();
  const bool has_work = input_.request().has_value();
  if (refused_ || (input_ended_ && !has_work)) {
    // A client that has gone needs no answer, and its long poll need not end.
    if (!refused_ || (slots_.empty() && output_.empty())) close("");
  } else if (!has_work && !receive_.pending()) {
    receive();
  }
  count_memory();
}

void Connection::count_memory() {
  // The listener's limit of connections bounds the small buffers.
  hold_.set(input_.capacity_bytes() - InputBuffer::kSmallBytes + slot_bytes_ + output_.own_bytes());
}

void Connection::close(std::string_view why) {
  if (closed_->exchange(true)) return;
  if (!why.empty()) listener_->note_refusal(address_, why);
  loop_->cancel(resume_);
  loop_->io().shutdown(socket_);
  end_overdraft();
  abandon_slots();
  touch();
}

void Connection::sweep() {
  if (*closed_) return;
  const std::uint64_t still_ns = loop_->now_ns() - progress_ns_;
  if (!has_request_ && still_ns > kFirstRequestNs) return close("it sent no request for 30 s");
  // A rebalance may take longer. But without a receive, the end of the client would not be noticed.
  if (still_ns > kIdleNs && (slots_.empty() || !receive_.pending())) return close("");
  if (admitted_ && gate_->caller() == nullptr) return close(gate_->refusal());
  const bool too_large = std::exchange(input_peak_bytes_, 0) < input_.capacity_bytes() / 8 ||
                         listener_->memory()->is_full();
  if (too_large && input_.size_bytes() == 0 && input_.capacity_bytes() > InputBuffer::kSmallBytes) {
    shrinks_ = true;
    tls_ != nullptr ? tls_->cancel_recv() : loop_->io().cancel(receive_);
  }
}

void Connection::receive() {
  if (std::exchange(shrinks_, false) && input_.size_bytes() == 0) input_.shrink();
  const bool needs_memory = input_.is_full();
  if (needs_memory && !may_grow()) return;
  if (needs_memory || (input_.should_grow(tls_ != nullptr) && !listener_->memory()->is_tight()))
    input_.grow();
  const std::size_t lacking_bytes = input_.lacking_bytes();
  if (tls_ != nullptr) return tls_->recv_rest(receive_, input_.room(), lacking_bytes);
  loop_->io().recv_rest(receive_, socket_, input_.room(), lacking_bytes);
}

/// After false, the connection is touched when it may ask again.
bool Connection::may_grow() {
  if (!listener_->memory()->is_full()) {
    end_overdraft();
    return true;
  }
  wants_overdraft_ = true;
  return listener_->ask_for_overdraft(id_, input_.announced_bytes().value_or(0));
}

void Connection::end_overdraft() {
  if (std::exchange(wants_overdraft_, false)) listener_->end_overdraft(id_);
}

void Connection::on_receive(std::int32_t result) {
  touch();
  if (*closed_ || result == -ECANCELED) return;
  if (result == -EPROTO && !has_request_) return close("its TLS handshake failed");
  if (result <= 0) {
    input_ended_ = true;
    return;
  }
  const auto size_bytes = static_cast<std::size_t>(result);
  // The time since the last request was no stall.
  if (has_request_ && input_.size_bytes() == 0 && output_.empty()) progress_ns_ = loop_->now_ns();
  input_.received(size_bytes);
  if (!std::exchange(has_transport_, true)) choose_transport();
  input_peak_bytes_ = std::max(input_peak_bytes_, input_.size_bytes());
}

void Connection::choose_transport() {
  const Gate::Transport transport = gate_->begin(input_.bytes().front());
  if (transport == Gate::Transport::kPlain) return;
  if (transport == Gate::Transport::kRefused)
    return close("it uses TLS, and this node has no certificate (--tls-dir)");
  tls_ = gate_->take_socket(loop_->io(), socket_, input_.bytes());
  input_.consume(input_.size_bytes());
}

void Connection::send() {
  if (tls_ != nullptr) return tls_->send(send_, output_.slices());
  loop_->io().send(send_, socket_, output_.slices());
}

void Connection::on_send(std::int32_t result) {
  touch();
  if (result <= 0) return close("");
  output_.sent(static_cast<std::size_t>(result));
  progress_ns_ = loop_->now_ns();
}

}  // namespace sluice::kafka
