// LocalClientImpl: its beginning and its end, and how threads wake each other.
#include "engine/local/local_client.h"

#include <poll.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <string>
#include <utility>

#include "engine/codec/codec.h"
#include "engine/local/local_client_impl.h"
#include "engine/local/shard_io.h"
#include "wire/check.h"

namespace sluice {
namespace {

using serving::LocalPort;

constexpr std::uint32_t kBatchBytesDefault = 64u << 10;
constexpr std::uint32_t kBatchBytesMin = 4u << 10;
constexpr std::uint32_t kBatchesMax = 65'536;
/// The limit for the buffers of one shard.
constexpr std::uint64_t kBufferBytesMax = std::uint64_t{4} << 30;

std::string problem_of(const LocalOptions& options, const LocalNode& node) {
  if (options.shard && options.shard->value() >= node.shards) {
    return "LocalOptions::shard: there is no shard " + std::to_string(options.shard->value());
  }
  if (options.batch_bytes < kBatchBytesMin || options.batch_bytes > node.batch_bytes_max ||
      options.batch_bytes % 8 != 0) {
    return "LocalOptions::batch_bytes: choose a multiple of 8 from 4 KiB to what the node "
           "allows, " +
           std::to_string(node.batch_bytes_max);
  }
  if (options.batches == 0 || options.batches > kBatchesMax) {
    return "LocalOptions::batches: choose from 1 to " + std::to_string(kBatchesMax);
  }
  if (std::uint64_t{options.batch_bytes} * options.batches > kBufferBytesMax) {
    return "LocalOptions::batch_bytes * batches: choose at most 4 GiB (" +
           std::to_string(kBufferBytesMax / options.batch_bytes) + " batches of " +
           std::to_string(options.batch_bytes) + " bytes)";
  }
  if (const std::string_view why = codec::problem_with(options.compression); !why.empty()) {
    return "LocalOptions::compression: " + std::string(why);
  }
  return {};
}

}  // namespace

LocalClientImpl::LocalClientImpl(const LocalOptions& options, bool takes_large, int wake_fd,
                                 std::shared_ptr<LocalHost> host, LocalEvents& events)
    : options_(options),
      node_(host->local_node()),
      host_(std::move(host)),
      events_(events),
      wake_fd_(wake_fd),
      process_(::getpid()),
      known_below_(node_.groups),
      takes_large_(takes_large) {
  gathering_.reserve(std::min<std::size_t>(known_below_, GroupMap<OfGroup>::kKept));
  LocalPort::Events& port_events = *this;
  for (std::uint32_t i = 0; i < (options_.shard ? 1 : node_.shards); ++i) {
    queues_.push_back(std::make_unique<ShardQueue>(options_, port_events));
  }
  open_ports_ = queues_.size();
  // From here on the shards may call.
  for (std::uint32_t i = 0; i < queues_.size(); ++i) attach(options_.shard.value_or(ShardId(i)), i);
}

LocalClientImpl::~LocalClientImpl() {
  silent_ = true;
  close();
  if (wake_fd_ >= 0) ::close(wake_fd_);
}

std::size_t LocalClientImpl::poll() {
  SLUICE_CHECK(!options_.shard);
  return deliver_all();
}

void LocalClientImpl::wait(std::uint32_t timeout_ms) {
  SLUICE_CHECK(!options_.shard && options_.waker == nullptr);
  // First we say that we sleep, then we look: what comes in between rings.
  sleeping_.store(true);
  if (!has_news()) {
    pollfd fd{wake_fd_, POLLIN, 0};
    (void)::poll(&fd, 1, static_cast<int>(std::min<std::uint32_t>(timeout_ms, 3'600'000)));
  }
  sleeping_.store(false);
  std::uint64_t count = 0;
  (void)!::read(wake_fd_, &count, sizeof count);
}

void LocalClientImpl::arm() {
  SLUICE_CHECK(!options_.shard);
  std::uint64_t count = 0;
  if (wake_fd_ >= 0) (void)!::read(wake_fd_, &count, sizeof count);
  sleeping_.store(true);
  if (has_news() && sleeping_.exchange(false)) wake();
}

void LocalClientImpl::wake() {
  if (options_.waker != nullptr) return options_.waker->wake();
  const std::uint64_t one = 1;
  (void)!::write(wake_fd_, &one, sizeof one);
}

void LocalClientImpl::call() {
  SLUICE_CHECK(options_.shard.has_value());
  ShardQueue& queue = *queues_.front();
  queue.port.called.store(true);
  // The shard looks at `called` before it sleeps.
  if (std::this_thread::get_id() == shard_thread_.load(std::memory_order_relaxed)) return;
  if (queue.mailbox) queue.mailbox->ring();
}

void LocalClientImpl::turn_at(std::uint64_t deadline_ns) {
  SLUICE_CHECK(options_.shard.has_value());
  std::uint64_t& at_ns = queues_.front()->port.turn_at_ns;
  deadline_ns = std::max<std::uint64_t>(deadline_ns, 1);  // 0 says that none is wanted
  at_ns = at_ns == 0 ? deadline_ns : std::min(at_ns, deadline_ns);
}

void LocalClientImpl::close() {
  if (::getpid() != process_) return;  // no shard would ever answer here
  // Not from within an event. At home in a shard those are all on its thread, and what the shard
  // does at the moment is not for other threads to see.
  SLUICE_CHECK(options_.shard || !delivering_);
  SLUICE_CHECK(std::this_thread::get_id() != shard_thread_.load());
  if (!std::exchange(close_asked_, true)) {
    for (const auto& queue : queues_) {
      if (queue->mailbox) queue->mailbox->detach(queue->port);
    }
    std::unique_lock lock(mutex_);
    changed_.wait(lock, [this] { return open_ports_ == 0; });
  }
  // An event may throw here: the next call tells the rest.
  if (!options_.shard) (void)deliver_all();
  SLUICE_CHECK(silent_ || pending_ == 0);
}

void LocalClientImpl::attach(ShardId shard, std::size_t queue) {
  if (host_->attach(shard, queues_[queue]->port, queues_[queue]->mailbox)) return;
  queues_[queue]->port.closed = true;
  const std::lock_guard lock(mutex_);
  --open_ports_;
}

void LocalClientImpl::on_turn() noexcept {
  if (options_.shard) {
    shard_thread_.store(std::this_thread::get_id(), std::memory_order_relaxed);
    (void)deliver_all();
    if (!silent_) events_.on_turn(*this);
    flush_at_pace();
  } else if (sleeping_.exchange(false)) {
    wake();
  }
}

void LocalClientImpl::on_closed(LocalPort&) {
  // Notified under the lock: whoever waits destroys this object next.
  const std::lock_guard lock(mutex_);
  // The thread ends, and its id may be the next thread's.
  shard_thread_.store(std::thread::id{});
  --open_ports_;
  changed_.notify_all();
}

io::Io* shard_io(const LocalClient& client) {
  const auto* const own = dynamic_cast<const LocalClientImpl*>(&client);
  return own != nullptr ? own->home_io() : nullptr;
}

std::expected<std::unique_ptr<LocalClient>, std::string> make_local_client(
    const LocalOptions& options, std::shared_ptr<LocalHost> host, LocalEvents& events) {
  const LocalNode node = host->local_node();
  LocalOptions resolved = options;
  if (resolved.batch_bytes == 0) {
    resolved.batch_bytes = std::min(kBatchBytesDefault, node.batch_bytes_max);
  }
  if (auto why = problem_of(resolved, node); !why.empty()) return std::unexpected(std::move(why));
  int wake_fd = -1;
  if (!resolved.shard && resolved.waker == nullptr) {
    wake_fd = ::eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    if (wake_fd < 0) {
      return std::unexpected("a local client cannot have an eventfd: " +
                             std::string(std::strerror(errno)));
    }
  }
  return std::make_unique<LocalClientImpl>(resolved, options.batch_bytes == 0, wake_fd,
                                           std::move(host), events);
}

}  // namespace sluice
