// The receiving end of a connection: one large receive into a stream, a check of each batch, and
// one answer for all that became durable.
#pragma once

#include <cstdint>

#include "bench/floor/batch.h"
#include "bench/floor/byte_ring.h"
#include "bench/floor/options.h"
#include "bench/floor/uring.h"

namespace sluice::floor {

class Intake {
 public:
  /// The tags below this one are its own.
  static constexpr std::uint64_t kTagsEnd = 4;

  /// `options` and `stream` outlive it.
  Intake(const Options& options, const ByteRing& stream, int socket)
      : options_(options), stream_(stream), socket_(socket) {}

  /// Acknowledges the entries below `sequence`, and receives more. The stream before `released_end`
  /// may be overwritten.
  void submit(Uring& uring, std::uint64_t sequence, std::uint64_t released_end);
  /// Throws std::runtime_error if a batch is not the next one or not what its checksum says.
  void handle(std::uint64_t tag, int result);

  [[nodiscard]] bool closed() const { return closed_; }
  /// The end of the batches that are complete and sound.
  [[nodiscard]] std::uint64_t end() const { return verified_end_; }
  [[nodiscard]] std::uint64_t next_sequence() const { return verified_sequence_; }
  [[nodiscard]] std::uint64_t batches() const { return batches_; }
  [[nodiscard]] std::uint64_t acks() const { return acks_; }

 private:
  void on_received(int result);
  void verify_batches();

  const Options& options_;
  const ByteRing& stream_;
  int socket_;
  bool receiving_ = false;
  bool closed_ = false;
  std::uint64_t received_end_ = 0;
  std::uint64_t verified_end_ = 0;
  std::uint64_t verified_sequence_ = 0;
  Ack ack_{};  // the one in flight, or the last
  bool sending_ = false;
  std::uint64_t batches_ = 0;
  std::uint64_t acks_ = 0;
};

}  // namespace sluice::floor
