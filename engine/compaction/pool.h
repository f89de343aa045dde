// The passes that wait, and the loop that runs them. It starts no thread: in a node the threads of
// compaction.cc run the loop, and in the simulator a fiber does.
#pragma once

#include <deque>
#include <memory>
#include <mutex>
#include <vector>

#include "engine/compaction/compaction.h"
#include "engine/replica/sleeper.h"
#include "engine/state/compaction_port.h"

namespace sluice::shard {
class Mailbox;
}

namespace sluice::compaction {

/// A group that uses the pool. Any thread may call its functions, which are those of Compaction.
struct Member {
  const std::shared_ptr<state::CompactionPort> port = std::make_shared<state::CompactionPort>();
  std::shared_ptr<shard::Mailbox> mailbox;
  std::mutex running;                    // held during a pass
  std::shared_ptr<Compactor> compactor;  // under that lock

  void set_options(const CompactionOptions& options);
  void request_pass();
  [[nodiscard]] CompactionStatus status() const;
  [[nodiscard]] bool is_cancelled() const { return port->cancelled || port->closed; }
  /// Waits for the end of a running pass.
  void close();
};

/// What one loop works with.
struct Worker {
  explicit Worker(io::Io& of) : io(of) {}
  io::Io& io;
  const std::shared_ptr<io::Waker> waker = io.make_waker();
  replica::Sleeper sleeper{io, *waker};
  io::AlignedBuffer cache;  // for BatchCache; it is freed some time after the last pass
  void (*give_way)() = [] {};
};

class Pool : public std::enable_shared_from_this<Pool> {
 public:
  /// Returns nullptr if the shard has ended.
  [[nodiscard]] std::shared_ptr<Member> join(GroupId group, const CompactionOptions& options,
                                             std::shared_ptr<Compactor> compactor,
                                             std::shared_ptr<shard::Mailbox> mailbox);
  /// Runs passes in the order of their arrival, until stop().
  void run(Worker& worker, const Config& config);
  void stop();

 private:
  void enqueue(const std::weak_ptr<Member>& member);

  std::mutex mutex_;
  std::deque<std::weak_ptr<Member>> queue_;
  std::vector<std::shared_ptr<io::Waker>> wakers_;
  bool stopping_ = false;
};

}  // namespace sluice::compaction
