#include "bench/floor/intake.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstring>
#include <stdexcept>

namespace sluice::floor {
namespace {

enum IntakeTag : std::uint64_t { kReceived = 1, kSent = 2 };

constexpr std::uint64_t kReceiveBytesMax = 1u << 20;

}  // namespace

void Intake::handle(std::uint64_t tag, int result) {
  if (tag == kReceived) return on_received(result);
  sending_ = false;
  if (result != sizeof(Ack) && !closed_)
    throw std::runtime_error(fmt::format("sending an answer: {}", std::strerror(-result)));
}

void Intake::on_received(int result) {
  receiving_ = false;
  if (result < 0) throw std::runtime_error(fmt::format("receiving: {}", std::strerror(-result)));
  closed_ = result == 0;
  received_end_ += static_cast<std::uint64_t>(result);
  verify_batches();
  if (closed_ && verified_end_ != received_end_)
    throw std::runtime_error("the connection ended within a batch");
}

void Intake::verify_batches() {
  const std::uint64_t one_bytes = sizeof(EntryLength) + options_.entry_bytes;
  BatchHeader header;
  while (received_end_ - verified_end_ >= sizeof header) {
    std::memcpy(&header, stream_.at(verified_end_), sizeof header);
    if (header.magic != BatchHeader::kMagic || header.first_sequence != verified_sequence_ ||
        header.payload_bytes > options_.batch_bytes_max ||
        header.payload_bytes != header.entries * one_bytes)
      throw std::runtime_error(
          fmt::format("entry {} was to come next, and what came is not its batch (magic {:x}, "
                      "first entry {}, {} entries in {} bytes)",
                      verified_sequence_, header.magic, header.first_sequence, header.entries,
                      header.payload_bytes));
    const std::uint64_t payload = verified_end_ + sizeof header;
    if (received_end_ - payload < header.payload_bytes) return;
    if (payload_checksum(stream_.at(payload), header.payload_bytes, header.first_sequence) !=
        header.checksum)
      throw std::runtime_error(
          fmt::format("the batch of entry {} is not what its checksum says", verified_sequence_));
    verified_end_ = payload + header.payload_bytes;
    verified_sequence_ += header.entries;
    ++batches_;
  }
}

void Intake::submit(Uring& uring, std::uint64_t sequence, std::uint64_t released_end) {
  if (!sending_ && !closed_ && sequence > ack_.sequence) {
    ack_.sequence = sequence;
    uring.send(socket_, &ack_, sizeof ack_, kSent);
    sending_ = true;
    ++acks_;
  }
  // The block that the oldest write shares with its predecessor is still read from memory.
  const std::uint64_t free_bytes =
      stream_.size_bytes() - (received_end_ - align_down(released_end));
  if (!receiving_ && !closed_ && free_bytes > 0) {
    uring.recv(socket_, stream_.at(received_end_), std::min(free_bytes, kReceiveBytesMax),
               kReceived);
    receiving_ = true;
  }
}

}  // namespace sluice::floor
