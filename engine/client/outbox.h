// Outcomes of appends between the moment they are known and the end of the completion's handler:
// the caller's code runs only when nothing of the client is half done, and may append again.
#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

#include "engine/client/client.h"

namespace sluice::client {

class Outbox {
 public:
  /// The outcome of an append that ended at once.
  void add(std::uint64_t tag, const AppendOutcome& outcome) {
    waiting_.emplace_back(tag, outcome);
    ++added_;
  }
  /// An append was taken: its outcome comes through report().
  void expect() { ++expected_; }
  void report(std::uint64_t tag, const AppendOutcome& outcome) {
    --expected_;
    add(tag, outcome);
  }
  /// Appends that were taken and have no outcome yet.
  [[nodiscard]] std::size_t expected() const { return expected_; }
  /// added() counts all outcomes so far, and handed_out() those that the caller has. The caller
  /// knows the n-th outcome when handed_out() >= n.
  [[nodiscard]] std::uint64_t added() const { return added_; }
  [[nodiscard]] std::uint64_t handed_out() const {
    return added_ - static_cast<std::uint64_t>(size());
  }
  [[nodiscard]] bool empty() const { return waiting_.empty(); }
  [[nodiscard]] std::size_t size() const { return waiting_.size() + (handed_out_.size() - next_); }

  /// Hands out what is there now, not what the caller's handlers add. If a handler throws, the
  /// outcomes behind it wait for the next call (S107). A handler may change `events`.
  void deliver(Events* const& events) {
    if (waiting_.empty()) return;  // nor does the memory change sides: both have their size soon
    handed_out_.swap(waiting_);
    try {
      for (next_ = 0; next_ < handed_out_.size();) {
        const Item& item = handed_out_[next_++];
        events->on_append(item.tag, item.outcome);
      }
    } catch (...) {
      waiting_.insert(waiting_.begin(), handed_out_.begin() + static_cast<std::ptrdiff_t>(next_),
                      handed_out_.end());
      end_round();
      throw;
    }
    end_round();
  }

 private:
  void end_round() {
    handed_out_.clear();
    next_ = 0;
  }

  struct Item {
    std::uint64_t tag;
    AppendOutcome outcome;
  };
  std::vector<Item> waiting_;
  std::vector<Item> handed_out_;
  std::size_t next_ = 0;  // of handed_out_
  std::uint64_t added_ = 0;
  std::size_t expected_ = 0;
};

}  // namespace sluice::client
