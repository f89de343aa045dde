// The answers of a connection that are not sent yet. Records go to the kernel from where they are.
#pragma once

#include <sys/uio.h>

#include <cstddef>
#include <memory>
#include <span>
#include <string_view>
#include <vector>

#include "tools/listeners/kafka/protocol/codec.h"

namespace sluice::kafka {

class OutputQueue {
 public:
  [[nodiscard]] bool empty() const { return unsent_bytes_ == 0; }
  [[nodiscard]] std::size_t unsent_bytes() const { return unsent_bytes_; }
  /// Returns its own memory: that of the owners is not included.
  [[nodiscard]] std::size_t own_bytes() const {
    return next_.message.bytes.size() + sending_.message.bytes.size();
  }

  void add(std::string_view bytes);
  /// `owner` keeps the records of `message` alive.
  void add(const Encoded& message, std::shared_ptr<const void> owner);

  /// Returns the slices for one send. They stay valid until sent(). Precondition: !empty().
  [[nodiscard]] std::span<const iovec> slices();
  void sent(std::size_t size_bytes);

 private:
  struct Part {
    Encoded message{};
    std::vector<std::shared_ptr<const void>> owners{};
  };

  Part next_, sending_;
  std::vector<iovec> slices_;  // of sending_
  std::size_t first_slice_ = 0;
  std::size_t unsent_bytes_ = 0;
};

}  // namespace sluice::kafka
