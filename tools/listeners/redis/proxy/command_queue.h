// The commands of a client that Redis has not got yet. It does no IO.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string_view>

#include "tools/listeners/redis/log/framer.h"
#include "tools/listeners/redis/proxy/buffer.h"

namespace sluice::redis {

class CommandQueue {
 public:
  /// A larger command can come in several parts.
  static constexpr std::size_t kWholeBytesMax = 32u << 10;

  enum class Part : std::uint8_t {
    kNone,
    kWhole,
    kHead,
    kRest,
    kMalformed,  // all bytes from a malformed command on: Redis reports that
  };

  void add(std::string_view bytes) { bytes_.append(bytes); }

  /// Returns the same until pop().
  [[nodiscard]] Part front() {
    if (part_ != Part::kNone || bytes_.empty()) return part_;
    std::string_view rest = bytes_.view().substr(scanned_);
    const bool has_ended = !command_.is_lost() && command_.take(rest);
    scanned_ = bytes_.size() - (command_.is_lost() ? 0 : rest.size());
    if (command_.is_lost()) return part_ = Part::kMalformed;
    if (is_inside_) return part_ = Part::kRest;
    if (has_ended) return part_ = Part::kWhole;
    return part_ = scanned_ >= kWholeBytesMax ? Part::kHead : Part::kNone;
  }
  /// These two describe front().
  [[nodiscard]] std::string_view bytes() const { return bytes_.view().substr(0, scanned_); }
  [[nodiscard]] const Framer& command() const { return command_; }

  void pop() {
    bytes_.consume(scanned_);
    scanned_ = 0;
    is_inside_ = !command_.is_between_messages();
    part_ = Part::kNone;
  }

  /// True if the last part has not ended a command.
  [[nodiscard]] bool is_inside_command() const { return is_inside_; }
  /// True if front() has found a part, and pop() has not followed.
  [[nodiscard]] bool has_part() const { return part_ != Part::kNone; }
  [[nodiscard]] std::size_t size_bytes() const { return bytes_.size(); }

 private:
  Buffer bytes_;
  Framer command_{Framer::Source::kClient};
  std::size_t scanned_ = 0;
  Part part_ = Part::kNone;
  bool is_inside_ = false;
};

}  // namespace sluice::redis
