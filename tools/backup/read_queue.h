// Keeps reads of many logs under way, within a budget of memory, and gives their answers in order.
// The client sends those of one node as one request. All calls throw as Endpoint::run().
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>

#include "tools/backup/log_at.h"

namespace sluice::tools::backup {

class ReadQueue {
 public:
  struct Request {
    GroupId group{};
    Index from{};                 // it is committed
    std::uint32_t count_max = 0;  // as for LogAt::read()
    std::uint64_t log_bytes = 0;  // roughly; it limits the answer
  };

  ReadQueue(Endpoint& source, Holds& holds) : source_(source), holds_(holds) {}

  void add(const Request& request) { waiting_.push_back(request); }
  /// It passes the reads that have not begun, so that only the logs under way are interleaved.
  void add_sequel(const Request& request) { waiting_.push_front(request); }

  [[nodiscard]] bool empty() const { return open_.empty() && waiting_.empty(); }
  /// Returns the read that take() answers. Precondition of both: !empty().
  [[nodiscard]] Request next() const;
  /// The read leaves the queue, also if it fails as LogAt::read() does.
  [[nodiscard]] Piece take();

 private:
  struct Open {
    Request request;
    std::uint64_t reserved_bytes = 0;
    admin::Task<admin::Read> answer;
  };

  void begin_more();

  Endpoint& source_;
  Holds& holds_;
  std::deque<Request> waiting_;
  std::deque<Open> open_;
  std::uint64_t reserved_bytes_ = 0;
  /// It grows with each answer, so large batches and slow links show before many reads are open.
  std::size_t open_max_ = 1;
  std::uint64_t largest_bytes_ = 0;  // of an answer: one batch comes however large it is
};

}  // namespace sluice::tools::backup
