// What other threads may ask of a shard. Rare things only (a socket that belongs to another shard,
// a client of this process that comes or goes, stop), so a lock is good enough; the data path
// shares nothing between cores but the queues of such clients (local_port.h), and ring() for them.
#pragma once

#include <atomic>
#include <functional>
#include <memory>
#include <mutex>
#include <utility>
#include <vector>

#include "engine/catalogue/catalogue.h"
#include "engine/io/io.h"
#include "engine/net/connection.h"
#include "wire/figures.h"

namespace sluice::serving {
class LocalPort;
}

namespace sluice::state {
struct Port;
}

namespace sluice::shard {

class Mailbox {
 public:
  explicit Mailbox(std::unique_ptr<io::Waker> waker) : waker_(std::move(waker)) {}

  /// Any thread: a connection whose hello names the shard of this mailbox.
  /// False: the shard has ended, or is about to; `moved` stays untouched.
  [[nodiscard]] bool hand_over(net::Connection::Moved& moved) {
    {
      const std::lock_guard lock(mutex_);
      if (refuses_) return false;
      moved_.push_back(std::move(moved));
    }
    waker_->wake();
    return true;
  }
  /// Any thread.
  void request_stop() {
    {
      const std::lock_guard lock(mutex_);
      stop_ = true;
    }
    waker_->wake();
  }

  /// Any thread: another shard has no room on the disk.
  void want_space() {
    {
      const std::lock_guard lock(mutex_);
      space_wanted_ = true;
    }
    waker_->wake();
  }

  /// Any thread. Returns false if the shard has not taken its mail since the call before.
  [[nodiscard]] bool ping() {
    const bool has_answered = !pinged_.exchange(true);
    waker_->wake();
    return has_answered;
  }

  using OnFigures = std::function<void(const Figures&)>;
  /// Any thread: the shard calls `answer` on its own thread, unless too many questions wait.
  void ask_figures(OnFigures answer) {
    constexpr std::size_t kQuestionsMax = 64;
    {
      const std::lock_guard lock(mutex_);
      if (refuses_ || monitors_.size() == kQuestionsMax) return;
      monitors_.push_back(std::move(answer));
    }
    waker_->wake();
  }

  struct News {
    std::shared_ptr<const catalogue::Catalogue> members;  // nullptr: no news
    std::uint32_t groups = 0;  // that a restart of this node will know of, so that they may begin
  };
  /// Any thread: the members of the cluster changed, or its groups.
  void tell(const News& news) {
    {
      const std::lock_guard lock(mutex_);
      news_ = news;
    }
    waker_->wake();
  }

  /// Any thread: a client of this process comes. It lives until its Home heard on_closed().
  /// False: the shard has ended, or is about to; the port stays untouched.
  [[nodiscard]] bool attach(serving::LocalPort& port) { return post({&port, true}); }
  /// Any thread: it wants to go. If the shard has ended meanwhile it has closed all ports.
  void detach(serving::LocalPort& port) { (void)post({&port, false}); }

  /// Any thread: a subscription or a replica comes. False: the shard has ended, or is about to.
  [[nodiscard]] bool attach(std::shared_ptr<state::Port> port) {
    {
      const std::lock_guard lock(mutex_);
      if (refuses_) return false;
      state_ports_.push_back(std::move(port));
    }
    waker_->wake();
    return true;
  }

  /// Any thread: something was put into a queue that the shard looks at in each loop. Wakes it if
  /// it sleeps or is about to: it says so, then looks, then sleeps.
  void ring() {
    if (dozing_.exchange(false)) waker_->wake();
  }
  /// The owner's thread, before it looks and waits, and when it has waited.
  void doze() { dozing_.store(true); }
  void rouse() { dozing_.store(false, std::memory_order_relaxed); }

  struct PortMail {
    serving::LocalPort* port = nullptr;
    bool attach = false;
  };
  struct Mail {
    std::vector<net::Connection::Moved> moved;
    std::vector<PortMail> ports;  // in the order in which they came
    News news;
    bool stop = false;
    bool space_wanted = false;
    std::vector<std::shared_ptr<state::Port>> state_ports;
    std::vector<OnFigures> monitors;
  };
  /// The owner's thread.
  [[nodiscard]] Mail take_mail() {
    pinged_.store(false, std::memory_order_relaxed);
    const std::lock_guard lock(mutex_);
    return {std::exchange(moved_, {}),
            std::exchange(ports_, {}),
            std::exchange(news_, {}),
            stop_,
            std::exchange(space_wanted_, false),
            std::exchange(state_ports_, {}),
            std::exchange(monitors_, {})};
  }
  /// The owner's thread, at its end: attach() and hand_over() say no from now on. What came before
  /// is in the mail.
  void refuse() {
    const std::lock_guard lock(mutex_);
    refuses_ = true;
  }
  [[nodiscard]] io::Waker& waker() { return *waker_; }

 private:
  bool post(PortMail mail) {
    {
      const std::lock_guard lock(mutex_);
      if (refuses_) return false;
      ports_.push_back(mail);
    }
    waker_->wake();
    return true;
  }

  std::unique_ptr<io::Waker> waker_;
  std::atomic<bool> dozing_{false};
  std::atomic<bool> pinged_{false};
  std::mutex mutex_;
  std::vector<PortMail> ports_;
  std::vector<std::shared_ptr<state::Port>> state_ports_;
  bool refuses_ = false;
  std::vector<net::Connection::Moved> moved_;
  bool space_wanted_ = false;
  News news_;
  std::vector<OnFigures> monitors_;
  bool stop_ = false;
};

}  // namespace sluice::shard
