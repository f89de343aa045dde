// Counts the memory of all calls. One thread uses it.
#pragma once

#include <algorithm>
#include <cstddef>

namespace sluice::etcd::net {

/// Half of the limit is for requests: without room they are refused. The other half is for answers:
/// without room they wait. An answer is built whole, so the last one can exceed its half.
class Memory {
 public:
  explicit Memory(std::size_t bytes_max) : half_bytes_(bytes_max / 2) {}

  [[nodiscard]] bool takes_request(std::size_t size_bytes) const {
    return request_bytes_ + size_bytes <= half_bytes_;
  }
  /// Renewals have a reserve beyond that half: a lease must not expire because of other calls.
  [[nodiscard]] bool takes_renewal(std::size_t size_bytes) const {
    return request_bytes_ + size_bytes <= half_bytes_ + half_bytes_ / 4;
  }
  /// Watches and their streams can last forever, so they leave room for other calls.
  [[nodiscard]] bool takes_watch(std::size_t size_bytes) const {
    return watch_bytes_ + size_bytes <= half_bytes_ / 2;
  }
  [[nodiscard]] bool takes_large_answer() const { return answer_bytes_ < half_bytes_; }
  /// One huge answer does not hold up the small ones.
  [[nodiscard]] bool takes_small_answer() const { return capped_answer_bytes_ < half_bytes_; }
  /// Returns true if calls that stand still should give their memory back.
  [[nodiscard]] bool is_tight() const {
    return !takes_large_answer() || !takes_request(half_bytes_ / 4);
  }
  [[nodiscard]] std::size_t used_bytes() const { return request_bytes_ + answer_bytes_; }
  [[nodiscard]] std::size_t capped_answer_bytes() const { return capped_answer_bytes_; }

  void change_request(std::size_t old_bytes, std::size_t new_bytes) {
    request_bytes_ += new_bytes - old_bytes;
  }
  /// These bytes are also counted as those of requests.
  void change_watch(std::size_t old_bytes, std::size_t new_bytes) {
    watch_bytes_ += new_bytes - old_bytes;
  }
  void change_answer(std::size_t old_bytes, std::size_t new_bytes) {
    answer_bytes_ += new_bytes - old_bytes;
    capped_answer_bytes_ += capped(new_bytes) - capped(old_bytes);
  }

 private:
  [[nodiscard]] std::size_t capped(std::size_t bytes) const {
    return std::min(bytes, half_bytes_ / 8);
  }

  const std::size_t half_bytes_;
  std::size_t request_bytes_ = 0, watch_bytes_ = 0, answer_bytes_ = 0, capped_answer_bytes_ = 0;
};

}  // namespace sluice::etcd::net
