#include "bench/floor/link.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstring>
#include <stdexcept>

#include "bench/floor/batch.h"

namespace sluice::floor {

void Link::open(Uring& uring, int socket, std::uint64_t first_tag) {
  socket_ = socket;
  ack_tag_ = first_tag;
  receive(uring);
}

void Link::send(Uring& uring, const ByteRing& stream, std::uint64_t end) {
  uring.send(socket_, stream.at(sent_end_), std::min(end - sent_end_, kTransferBytesMax),
             ack_tag_ + 1);
  sending_ = true;
}

void Link::handle(Uring& uring, std::uint64_t tag, int result, std::uint64_t next_sequence) {
  if (tag == ack_tag_) {
    on_ack(result, next_sequence);
    return receive(uring);
  }
  if (result <= 0) throw std::runtime_error(fmt::format("sending: {}", std::strerror(-result)));
  sent_end_ += static_cast<std::uint64_t>(result);  // it may have been short
  sending_ = false;
}

void Link::receive(Uring& uring) {
  uring.recv(socket_, acks_.data() + acks_bytes_, acks_.size() - acks_bytes_, ack_tag_);
}

void Link::on_ack(int result, std::uint64_t next_sequence) {
  if (result == 0) throw std::runtime_error("the other end closed its connection");
  if (result < 0)
    throw std::runtime_error(fmt::format("receiving an answer: {}", std::strerror(-result)));
  acks_bytes_ += static_cast<std::size_t>(result);
  const std::size_t whole = acks_bytes_ / sizeof(Ack) * sizeof(Ack);
  if (whole == 0) return;
  Ack last;
  std::memcpy(&last, acks_.data() + whole - sizeof last, sizeof last);
  if (last.sequence < acknowledged_ || last.sequence > next_sequence)
    throw std::runtime_error(fmt::format("the other end has entries up to {}, after {} of {}",
                                         last.sequence, acknowledged_, next_sequence));
  acknowledged_ = last.sequence;
  acks_bytes_ -= whole;
  std::memmove(acks_.data(), acks_.data() + whole, acks_bytes_);
}

}  // namespace sluice::floor
