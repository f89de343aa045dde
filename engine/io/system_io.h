// The part of Io that io_uring and epoll share: pending operations, timers, clocks, names, and
// all that is a normal system call. Its methods live in the files system_*.cc.
#pragma once

#include <sys/socket.h>

#include <algorithm>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <future>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "engine/io/dialer.h"
#include "engine/io/gathering.h"
#include "engine/io/io.h"
#include "engine/io/metadata_io.h"
#include "engine/io/name_lookup.h"
#include "engine/io/page_io.h"
#include "engine/io/polling_io.h"
#include "engine/io/space_io.h"
#include "engine/io/timer_heap.h"

namespace sluice::io {

/// The kernel moves at most 2 GiB less a page at a time; a multiple of 4,096 keeps the rest
/// aligned.
inline constexpr std::size_t kTransferBytesMax = std::size_t{1} << 30;

/// Other users of the machine cannot read a log. The umask takes away more.
inline constexpr unsigned kDirectoryMode = 0750;
inline constexpr unsigned kFileMode = 0640;

/// Of the first addresses.
[[nodiscard]] bool is_same(const Endpoint& a, const Endpoint& b);

/// On btrfs: for files that are created in this directory from now on. Elsewhere it does nothing.
void overwrite_in_place(const char* directory);
/// For SystemIo::in_use(). forks: fork_count() before `fd` was opened.
/// Returns the descriptor that takes the place of `fd`.
[[nodiscard]] int mark_in_use(int fd, std::uint64_t forks);

/// The process that holds the lock of this file (proc(5), /proc/locks); 0: not known.
[[nodiscard]] int lock_holder(int fd);

inline int descriptor(Handle handle) { return static_cast<int>(handle); }
inline const sockaddr* system_address(const Endpoint& endpoint) {
  return reinterpret_cast<const sockaddr*>(endpoint.storage);
}
/// Returns the flags for open(2).
[[nodiscard]] int system_flags(OpenFlags flags);
/// Returns a TCP socket of the endpoint's family, or -errno.
[[nodiscard]] int make_socket(const Endpoint& endpoint);

/// An eventfd that the loop reads. Between two completions only the first wake() costs a system
/// call; the flag also carries the memory order that a write and a read of the kernel do not show.
class EventWaker final : public Waker {
 public:
  /// `flags`: of eventfd(2). Without a free descriptor, fd() is negative.
  explicit EventWaker(int flags);
  ~EventWaker() override;
  void wake() override;

  [[nodiscard]] int fd() const { return fd_; }
  /// Acquires what every wake() up to here released, and lets the next one write again.
  void on_read() { signalled_.exchange(false, std::memory_order_acq_rel); }
  std::uint64_t count = 0;  // the loop reads into it

 private:
  int fd_;
  std::atomic<bool> signalled_{false};
};

class SystemIo : public Io, public MetadataIo, public SpaceIo, public PollingIo, public PageIo {
 public:
  ~SystemIo() override;

  [[nodiscard]] std::size_t pending() const override { return pending_; }
  [[nodiscard]] std::uint64_t now_ns() const override { return now_ns_; }
  [[nodiscard]] std::uint64_t wall_ns() const override;
  [[nodiscard]] std::uint64_t boot_ns() const override;
  [[nodiscard]] std::uint64_t boot_id() const override;
  [[nodiscard]] std::uint64_t random() override;
  void timer(Completion& completion, std::uint64_t deadline_ns) override;
  void cancel(Completion& completion) override;
  void close(Handle handle) override;
  [[nodiscard]] std::optional<std::uint64_t> free_bytes(const char* path) override;
  [[nodiscard]] bool has_name(Handle file) override;
  void end_read_ahead(Handle file) override;
  void drop_cached(Handle file) override;
  [[nodiscard]] int shorten(Handle file, std::uint64_t size_bytes) override;
  [[nodiscard]] std::unique_ptr<Waker> make_waker() override;
  [[nodiscard]] std::unique_ptr<PagePreparer> prepare_pages(std::span<std::byte> memory,
                                                            std::size_t first_bytes) override;

  [[nodiscard]] Result<Endpoint> resolve(std::string_view address) override;
  [[nodiscard]] std::vector<Result<Endpoint>> resolve_all(std::span<const std::string> addresses,
                                                          std::uint64_t patience_ns) override;
  void look_up(Completion& completion, const char* address, Endpoint& endpoint) override;
  [[nodiscard]] Result<Handle> listen(const Endpoint& endpoint, int& error) override;
  [[nodiscard]] std::uint16_t local_port(Handle socket) const override;
  [[nodiscard]] std::string peer_address(Handle socket) const override;
  void shutdown(Handle socket) override;
  [[nodiscard]] Result<Handle> bind(const Endpoint& endpoint, int& error) override;
  [[nodiscard]] Result<void> begin_listening(Handle socket, int& error) override;
  [[nodiscard]] bool is_lost(Handle socket) override;

  [[nodiscard]] Result<std::vector<std::string>> list_directory(const char* path,
                                                                int& error) override;
  [[nodiscard]] Result<void> make_directory(const char* path, int& error) override;
  void remove_directory(const char* path) override;
  [[nodiscard]] Result<Handle> lock_file(const char* path, int& error) override;
  [[nodiscard]] Result<std::uint64_t> file_size(const char* path, int& error) override;
  [[nodiscard]] bool in_use(const char* path) override;
  [[nodiscard]] FileTraits file_traits(const char* path) override;
  void add_orphan() override { ++orphans_; }
  void remove_orphan() override { --orphans_; }
  bool add_tenant(Tenant& tenant) override;
  void remove_tenant(Tenant& tenant) override { std::erase(tenants_, &tenant); }

  [[nodiscard]] SlowCalls slow_calls() const override { return slow_calls_; }
  [[nodiscard]] bool needs_metadata_space(const char* directory) override;
  void begin_metadata_file(std::string path, std::size_t size_bytes) override;
  [[nodiscard]] std::optional<std::int32_t> metadata_file_result() override;

 protected:
  SystemIo();

  /// Flags of the eventfd that this loop reads in wait_for_wake().
  [[nodiscard]] virtual int waker_flags() const = 0;

  // Completion::io_state: what the operation is, and what its end has to take care of.
  static constexpr std::size_t kKind = 0;
  static constexpr std::size_t kFd = 1;      // of a recv; with epoll, of all that wait there
  static constexpr std::size_t kDetail = 2;  // slot, descriptor or waker, by kind
  static_assert(TimerHeap::kPlace != kKind && TimerHeap::kPlace != kDetail);
  enum class Kind : std::uint64_t {
    kPlain,          // the kernel's result is the result
    kTimer,          // in timers_
    kReady,          // in ready_: its result is known
    kWake,           // detail: the EventWaker
    kLookup,         // in lookups_; detail: its id
    kOpenDirectory,  // the new descriptor is a directory
    kOpenInUse,      // the new descriptor gets a shared lock, for in_use()
    kSendMessage,    // a send of several slices
    kConnect,        // detail: its id in dialer_
    kAccept,
    kRecv,
    kSend,
  };
  static Kind kind(const Completion& completion) {
    return static_cast<Kind>(completion.io_state[kKind]);
  }

  /// Makes an operation pending.
  void enter(Completion& completion, Kind kind, std::uint64_t detail = 0) {
    completion.begin();
    completion.io_state[kKind] = static_cast<std::uint64_t>(kind);
    completion.io_state[kDetail] = detail;
    ++pending_;
  }
  /// The result of a pending operation is known. Its handler runs in run_ready().
  void make_ready(Completion& completion, std::int32_t result) {
    ready_.push_back({&completion, result, kind(completion)});
    completion.io_state[kKind] = static_cast<std::uint64_t>(Kind::kReady);
  }
  /// For an operation whose result is known before the kernel saw it.
  void begin_ready(Completion& completion, std::int32_t result) {
    enter(completion, Kind::kReady);
    make_ready(completion, result);
  }
  void finish(Completion& completion, std::int32_t result) {
    finish(completion, result, kind(completion));
  }
  /// An implementation calls these for each recv and each send (quick_ack.h, gathering.h).
  /// True: the recv gathers, so it must wait for the socket before it takes a byte.
  bool before_recv(const Completion& completion, Handle socket, std::size_t lacking_bytes);
  void before_send(Handle socket);
  /// For a pending operation that is no timer and no look-up, and is not ready.
  virtual void cancel_in_kernel(Completion& completion) = 0;

  [[nodiscard]] bool has_ready() const {
    return !ready_.empty() || running_next_ < running_.size();
  }
  /// Of the timers, and of the receives that gather. ~0: there is none.
  [[nodiscard]] std::uint64_t next_deadline_ns() const {
    const std::uint64_t gathering_ns = gathering_.next_deadline_ns();
    return timers_.empty() ? gathering_ns : std::min(gathering_ns, timers_.next_deadline_ns());
  }
  /// At the start of a round. The last round has ended those whose bytes came in time.
  void end_late_gathering() {
    while (gathering_.next_deadline_ns() <= now_ns_) on_late(gathering_.give_up_oldest());
  }
  /// All due timers become ready before any handler runs. So a timer that a handler sets in the
  /// past waits for the next round.
  void expire_timers() {
    while (!timers_.empty() && timers_.next_deadline_ns() <= now_ns_) make_ready(timers_.pop(), 0);
  }
  void run_ready();
  void reserve_ready(std::size_t count) {
    ready_.reserve(count);
    running_.reserve(count);
  }
  /// The destructor of an implementation calls it first, while its run_once() still works.
  void end_tenants_and_orphans();

  /// The detail of an open is fork_count().
  [[nodiscard]] static Kind kind_of_open(OpenFlags flags);
  /// Returns the caller's result of a kOpenDirectory or kOpenInUse.
  [[nodiscard]] std::int32_t on_opened(const Completion& completion, std::int32_t result);
  /// A directory needs fsync: fdatasync may leave a new name behind if its size did not change.
  [[nodiscard]] bool is_open_directory(Handle file) const;

  std::uint64_t now_ns_;
  TimerHeap timers_;
  Dialer dialer_;

 private:
  /// Adds its own lifetime to `calls`, if that is long.
  class CallTimer {
   public:
    explicit CallTimer(SlowCalls& calls);
    ~CallTimer();

   private:
    SlowCalls& calls_;
    std::uint64_t began_ns_;
  };

  void finish(Completion& completion, std::int32_t result, Kind what) {
    if (what == Kind::kRecv) on_received(completion, result);
    if ((what == Kind::kAccept || what == Kind::kConnect) && result >= 0) on_socket(result, what);
    --pending_;
    completion.complete(result);
  }
  void on_received(const Completion& completion, std::int32_t result);
  void on_late(int fd) const;
  void on_socket(int fd, Kind made_by);
  static void forget_socket(int fd);

  void cancel_lookup(Completion& completion);
  void on_names_found(std::int32_t result);

  std::size_t pending_ = 0;
  std::size_t orphans_ = 0;
  Gathering gathering_;
  SlowCalls slow_calls_;
  std::future<std::int32_t> metadata_file_;
  std::vector<Tenant*> tenants_;
  std::vector<int> directories_;  // that are open

  struct Ready {
    Completion* completion;
    std::int32_t result;
    Kind kind;  // before it was ready
  };
  std::vector<Ready> ready_;    // handlers to run without the kernel's help
  std::vector<Ready> running_;  // those of this turn
  std::size_t running_next_ = 0;

  /// Names on their way. While there are any, names_found_ waits for them.
  struct Lookup {
    std::uint64_t id;
    Completion* completion;
    Endpoint* endpoint;
  };
  std::vector<Lookup> lookups_;
  std::uint64_t next_lookup_ = 1;
  std::shared_ptr<Waker> names_waker_;
  std::unique_ptr<NameLookup> names_;  // made with the first name
  Completion names_found_{Completion::bind<&SystemIo::on_names_found>(this)};
};

}  // namespace sluice::io
