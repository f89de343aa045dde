// Verifies passwords that clients send as they are. Each takes some 30 ms, so a thread of its own
// does it. The clients' hosts take turns, so that one with many logins delays
// mostly itself. Any thread may call check().
//
// A login whose client has gone is dropped. That is not enough under overload: the oldest login
// that is left is the one whose client gives up next, most likely while it is verified. So while
// clients give up, every second turn goes to the newest login.
#pragma once

#include <condition_variable>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <list>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <thread>
#include <vector>

#include "engine/access/node_access.h"

namespace sluice::listener {

class PasswordChecker {
 public:
  struct Job {
    std::string host, user, password;
    std::shared_ptr<const access::Policy> policy;
    std::weak_ptr<const void> request;  // it expires when the client has gone
    /// It runs on the checker's thread when the job has its turn. False: it has ended the job.
    std::function<bool()> may_verify;
    /// It runs there next, and gets a token if the password is right.
    std::function<void(const std::optional<std::string>&)> done;
    /// It runs there in place of `done`, if the password is not verified.
    std::function<void()> dropped;
    std::uint64_t number = 0;  // check() counts it up
  };

  /// False: too many jobs wait. The jobs that wait at the end are dropped.
  [[nodiscard]] bool check(Job job);

 private:
  void run(const std::stop_token& stop);
  // These need the lock. The last two also need a job.
  [[nodiscard]] std::vector<Job> take_abandoned();
  [[nodiscard]] Job take_in_turn();
  [[nodiscard]] Job take_newest();

  std::mutex mutex_;
  std::condition_variable_any added_;
  std::list<std::deque<Job>> queues_;  // one for each host that waits; the first is next
  std::size_t job_count_ = 0;
  std::uint64_t next_number_ = 0;
  std::jthread thread_;  // begins with the first job; last: it uses the others
};

}  // namespace sluice::listener
