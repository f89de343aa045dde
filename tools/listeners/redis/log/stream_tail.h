// Measures the part of a command, or of a transaction, at the end of the replication stream. It
// does no IO.
#pragma once

#include <cstdint>
#include <string_view>

#include "tools/listeners/redis/log/framer.h"

namespace sluice::redis {

class StreamTail {
 public:
  /// The first bytes begin a command outside of a transaction.
  void add(std::string_view bytes) {
    while (!bytes.empty() && !framer_.is_lost()) {
      const std::size_t before = bytes.size();
      const bool has_ended = framer_.take(bytes);
      partial_bytes_ += before - bytes.size();
      command_bytes_ += before - bytes.size();
      if (!has_ended) continue;
      command_bytes_ = 0;
      if (framer_.name() == "multi") is_in_transaction_ = true;
      if (framer_.name() == "exec") is_in_transaction_ = false;
      if (!is_in_transaction_) partial_bytes_ = 0;
    }
  }

  /// Returns 0 if the stream is malformed: Redis reports that.
  [[nodiscard]] std::uint64_t partial_bytes() const {
    return framer_.is_lost() ? 0 : partial_bytes_;
  }

  /// The part of those that belongs to an unfinished command.
  [[nodiscard]] std::uint64_t command_bytes() const { return command_bytes_; }
  [[nodiscard]] bool is_malformed() const { return framer_.is_lost(); }

 private:
  Framer framer_{Framer::Source::kStream};
  bool is_in_transaction_ = false;
  std::uint64_t partial_bytes_ = 0, command_bytes_ = 0;
};

}  // namespace sluice::redis
