#include "engine/replica/subscription.h"

#include <poll.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <cerrno>
#include <chrono>
#include <climits>
#include <cstring>
#include <mutex>
#include <utility>
#include <vector>

#include "engine/codec/decompressor.h"
#include "engine/replica/entries.h"
#include "engine/replica/state_host.h"
#include "engine/shard/common/mailbox.h"
#include "engine/state/port.h"

namespace sluice {
namespace {

class EventWaker final : public io::Waker {
 public:
  explicit EventWaker(int descriptor) : descriptor_(descriptor) {}
  ~EventWaker() override { ::close(descriptor_); }
  void wake() override { (void)::eventfd_write(descriptor_, 1); }

 private:
  int descriptor_;
};

/// A lease that counts against the budget of pins.
class Pinned {
 public:
  using Total = std::shared_ptr<std::atomic<std::uint64_t>>;
  Pinned(state::Lease lease, codec::Decompressor::Memory plain, std::uint64_t size_bytes,
         Total total)
      : lease_(std::move(lease)),
        plain_(std::move(plain)),
        size_bytes_(size_bytes),
        total_(std::move(total)) {
    *total_ += size_bytes_;
  }
  ~Pinned() { *total_ -= size_bytes_; }

 private:
  state::Lease lease_;
  codec::Decompressor::Memory plain_;
  std::uint64_t size_bytes_;
  Total total_;
};

class PortSubscription final : public Subscription {
 public:
  PortSubscription(std::shared_ptr<state::Port> port, int descriptor, std::uint64_t pin_bytes_max)
      : port_(std::move(port)), descriptor_(descriptor), pin_bytes_max_(pin_bytes_max) {}

  ~PortSubscription() override {
    port_->closed = true;
    port_->call();
  }

  Result<std::span<const LogEntry>> next(std::uint32_t timeout_ms) override {
    using namespace std::chrono;
    const auto deadline = steady_clock::now() + milliseconds(timeout_ms);
    entries_.clear();
    pin_.reset();
    while (entries_.empty()) {
      if (current_) port_->give_back(current_);
      if (failure_ != Errc::kOk) return fail(failure_);
      if (taken_ < deliveries_.size() || take_deliveries()) {
        current_ = std::move(deliveries_[taken_++]);
        list_current();
        continue;
      }
      if (end_ != Errc::kOk) return fail(end_);
      const auto left_ms = ceil<milliseconds>(deadline - steady_clock::now()).count();
      if (left_ms <= 0) break;
      pollfd event{.fd = descriptor_, .events = POLLIN, .revents = 0};
      (void)::poll(&event, 1, static_cast<int>(std::min<std::int64_t>(left_ms, INT_MAX)));
    }
    return entries_;
  }

  Result<Pin> pin() override {
    if (!current_) return fail(Errc::kInvalidRequest);
    if (Pin known = pin_.lock()) return known;
    const std::uint64_t size_bytes = current_->memory_bytes + decompressor_.size_bytes();
    if (*pinned_bytes_ + size_bytes > pin_bytes_max_) return fail(Errc::kOverloaded);
    Pin made = std::make_shared<const Pinned>(current_.share(), decompressor_.share(), size_bytes,
                                              pinned_bytes_);
    pin_ = made;
    return made;
  }

  int descriptor() const override { return descriptor_; }

 private:
  /// The entries end before a batch that cannot be decompressed, and so does the subscription.
  void list_current() {
    decompressor_.clear();
    for (const BatchView batch : current_->batches) {
      const Result<BatchView> plain = decompressor_.plain(batch);
      if (!plain) {
        failure_ = plain.error();
        return;
      }
      replica::list_entries(*plain, port_->from, entries_);
    }
  }

  /// False: there are none, and the descriptor will tell of the next ones.
  bool take_deliveries() {
    deliveries_.clear();
    taken_ = 0;
    for (const bool sleeps : {false, true}) {
      eventfd_t count = 0;
      if (sleeps) (void)::eventfd_read(descriptor_, &count);
      const std::lock_guard lock(port_->mutex);
      std::swap(deliveries_, port_->deliveries);
      if (!deliveries_.empty()) return true;
      end_ = port_->end;
      port_->owner_sleeps = sleeps;
    }
    return false;
  }

  std::shared_ptr<state::Port> port_;
  int descriptor_;
  std::uint64_t pin_bytes_max_;
  Pinned::Total pinned_bytes_ = std::make_shared<std::atomic<std::uint64_t>>(0);
  std::vector<state::Lease> deliveries_;
  std::size_t taken_ = 0;
  Errc end_ = Errc::kOk;
  Errc failure_ = Errc::kOk;  // of a decompression
  // What next() returned last.
  state::Lease current_;
  codec::Decompressor decompressor_;
  std::vector<LogEntry> entries_;
  std::weak_ptr<const void> pin_;
};

}  // namespace

std::expected<std::unique_ptr<Subscription>, std::string> Engine::subscribe(
    GroupId group, const SubscribeOptions& options) {
  if (options.credit_bytes == 0) return std::unexpected("credit_bytes must be at least 1");
  const auto host = StateHost::of(*this, group);
  if (!host) return std::unexpected(host.error());
  const int descriptor = ::eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
  if (descriptor < 0) {
    return std::unexpected(std::string("no descriptor for a subscription: ") +
                           std::strerror(errno));
  }
  const auto mailbox = (*host)->mailbox_of(group);
  auto port = std::make_shared<state::Port>();
  port->group = group;
  port->from = options.from;
  port->credit_bytes = options.credit_bytes;
  port->waker = std::make_unique<EventWaker>(descriptor);
  port->ring = [mailbox] { mailbox->ring(); };
  port->owner_sleeps = true;
  if (mailbox == nullptr || !mailbox->attach(port)) return std::unexpected(kNodeHasStopped);
  return std::make_unique<PortSubscription>(std::move(port), descriptor, options.pin_bytes_max);
}

}  // namespace sluice
