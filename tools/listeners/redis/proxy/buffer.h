// A queue of bytes in one block of memory.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

namespace sluice::redis {

class Buffer {
 public:
  [[nodiscard]] std::string_view view() const { return std::string_view(bytes_).substr(begin_); }
  [[nodiscard]] std::size_t size() const { return bytes_.size() - begin_; }
  [[nodiscard]] bool empty() const { return size() == 0; }

  void append(std::string_view bytes) {
    if (begin_ > 0 && begin_ >= size()) {
      bytes_.erase(0, begin_);
      begin_ = 0;
    }
    bytes_ += bytes;
  }

  /// Precondition: `count` is at most size().
  void consume(std::size_t count) {
    begin_ += count;
    if (!empty()) return;
    begin_ = 0;
    bytes_.clear();
    if (bytes_.capacity() > kIdleBytesMax) bytes_.shrink_to_fit();
  }

 private:
  static constexpr std::size_t kIdleBytesMax = 4096;

  std::string bytes_;
  std::size_t begin_ = 0;
};

}  // namespace sluice::redis
