// The interface to the kernel: submissions and completions. make_io() makes one with io_uring or
// epoll. The simulator implements it for a whole cluster in one thread.
//
// Contract:
//   - One Io belongs to one thread. Only Waker::wake() may be called from others.
//   - A submission names a Completion that its owner embeds; the Io holds a reference until the
//     handler has run. Each submission runs its handler exactly once, from run_once(), never from
//     inside the submitting call. Buffers, paths and iovecs must live until then. No other
//     operation may use the buffer of a pending read or recv.
//   - A Completion has one operation at a time. pending() is true until its handler runs.
//   - result >= 0 is success (bytes moved; the new handle for open, accept, connect), < 0 is
//     -errno. Reads, writes, sends and receives may be short. Completions come in any order.
//   - Nothing is submitted to the kernel before run_once() or submit_now(): a ring takes one system
//     call per loop, beside those that wait.
//   - An exception of a handler leaves run_once(). The remaining handlers run in the next call.
#pragma once

#include <sys/uio.h>

#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "wire/check.h"
#include "wire/result.h"

#pragma GCC visibility push(default)
namespace sluice::io {

/// An open file or socket.
enum class Handle : std::int32_t { kNone = -1 };

/// An operation in flight. It is a member of its owner, so an operation allocates no memory. It
/// cannot be copied or moved. Destroying a pending one is a programmer error.
class Completion {
 public:
  using Handler = void (*)(void* owner, std::int32_t result);

  Completion(void* owner, Handler handler) : owner_(owner), handler_(handler) {}
  Completion(const Completion&) = delete;
  Completion& operator=(const Completion&) = delete;
  ~Completion() { SLUICE_CHECK(!pending_); }

  /// Binds a member function: Completion recv_{Completion::bind<&Connection::on_recv>(this)};
  template <auto Member, class Owner>
  static Completion bind(Owner* owner) {
    return Completion(owner, [](void* self, std::int32_t result) {
      (static_cast<Owner*>(self)->*Member)(result);
    });
  }

  [[nodiscard]] bool pending() const { return pending_; }

  // For implementations of Io.
  void begin() {
    SLUICE_CHECK(!pending_);
    pending_ = true;
  }
  void complete(std::int32_t result) {
    SLUICE_CHECK(pending_);
    pending_ = false;
    handler_(owner_, result);  // may destroy *this or submit it again
  }
  /// For the simulator: the process that submitted it has ended, so the handler never runs.
  void abandon() { pending_ = false; }
  std::uint64_t io_state[4] = {};  // private to the Io

 private:
  void* owner_;
  Handler handler_;
  bool pending_ = false;
};

/// A resolved address: an IPv4 or IPv6 host and a port. A name can stand for several.
struct Endpoint {
  alignas(8) std::byte storage[32] = {};  // sockaddr_in or sockaddr_in6
  std::uint32_t size_bytes = 0;
  std::vector<Endpoint> others = {};  // in the order of preference; they have no others
};

/// What a filesystem does with the blocks of a file.
struct FileTraits {
  /// Buffers, offsets and sizes of direct reads and writes are multiples of this. 0: O_DIRECT is
  /// not possible.
  std::uint32_t direct_bytes = 4096;
  /// A write to blocks that were written before needs new ones, so that a full disk refuses it.
  bool copies_on_write = false;
  /// The first write to an allocated block needs a commit of the filesystem's journal. It is false
  /// only where that is known.
  bool has_journal = true;
};

struct OpenFlags {
  bool create = false;  // with exclusive: fails with EEXIST
  bool exclusive = false;
  bool read_only = false;
  bool direct = false;     // O_DIRECT: buffers, offsets and sizes are multiples of 4,096
  bool directory = false;  // to sync() a directory
  bool in_use = false;     // Io::in_use() tells others of it
};

/// Ends the wait in run_once() from another thread. Other threads may use only this class.
class Waker {
 public:
  virtual ~Waker() = default;
  /// Thread-safe. Several calls can cause one completion.
  virtual void wake() = 0;
};

/// An object that may outlive the Io that it uses.
class Tenant {
 public:
  /// The Io is being destroyed. The tenant ends its operations, and may call run_once() for that.
  virtual void on_io_end() = 0;

 protected:
  ~Tenant() = default;
};

class Io {
 public:
  virtual ~Io() = default;

  // --- loop ----------------------------------------------------------------------------------

  /// Submits the queued operations, waits until at least one is done, and runs the handlers of all
  /// that are done. It may poll before it sleeps in the kernel. A signal can end it early.
  virtual void run_once() = 0;
  /// Returns the number of operations whose handler has not run. An owner that stops cancels its
  /// operations and runs the loop until this is 0. Destroying an Io before that is a programmer
  /// error.
  [[nodiscard]] virtual std::size_t pending() const = 0;

  /// Monotonic clock, ns. Constant while one run_once() calls handlers.
  [[nodiscard]] virtual std::uint64_t now_ns() const = 0;
  /// Wall clock, ns since 1970. For time stamps only, never for decisions (S53).
  [[nodiscard]] virtual std::uint64_t wall_ns() const = 0;
  /// Time since the boot of the machine, ns. It includes the time when the machine slept, which
  /// now_ns() leaves out.
  [[nodiscard]] virtual std::uint64_t boot_ns() const { return now_ns(); }
  /// A number that changes with each boot of the machine (proc(5), boot_id). By default it changes
  /// all the time, which is safe: each crash then counts as a power failure.
  [[nodiscard]] virtual std::uint64_t boot_id() const { return wall_ns(); }
  /// A random number from the system, or from the simulator's seed.
  [[nodiscard]] virtual std::uint64_t random() = 0;

  /// Completes once, at or after the time `deadline_ns` of now_ns().
  virtual void timer(Completion& completion, std::uint64_t deadline_ns) = 0;

  [[nodiscard]] virtual std::unique_ptr<Waker> make_waker() = 0;
  /// Completes with 0 after one or more calls of Waker::wake(). Submit it again for later calls.
  virtual void wait_for_wake(Completion& completion, Waker& waker) = 0;

  /// Asks a pending operation to end early. Its handler still runs, with -ECANCELED or with the
  /// result if the operation was already done. Does nothing if it is not pending.
  virtual void cancel(Completion& completion) = 0;

  // --- files ---------------------------------------------------------------------------------

  virtual void open(Completion& completion, const char* path, OpenFlags flags) = 0;
  /// Closes a file or socket without pending operations. Returns at once and reports no errors: a
  /// caller that needs the data on disk calls sync() before.
  virtual void close(Handle handle) = 0;
  virtual void read(Completion& completion, Handle file, std::span<std::byte> buffer,
                    std::uint64_t offset) = 0;
  /// durable: RWF_DSYNC, the bytes are on stable storage at completion.
  virtual void write(Completion& completion, Handle file, std::span<const std::byte> bytes,
                     std::uint64_t offset, bool durable) = 0;
  /// Makes the file `size_bytes` long, with blocks of its own that read as zeros (fallocate(2)).
  /// -EOPNOTSUPP where the filesystem cannot. Not durable before a sync.
  virtual void allocate(Completion& completion, Handle file, std::uint64_t size_bytes) = 0;
  /// fdatasync, or fsync for a directory.
  virtual void sync(Completion& completion, Handle file) = 0;
  virtual void rename(Completion& completion, const char* from, const char* to) = 0;
  virtual void unlink(Completion& completion, const char* path) = 0;

  // --- sockets -------------------------------------------------------------------------------

  /// Resolves "host:port" or "[v6]:port", with a number or a name. Blocks: for start-up only.
  /// All addresses of a name are in the result, in the order of getaddrinfo(3).
  [[nodiscard]] virtual Result<Endpoint> resolve(std::string_view address) = 0;
  /// As resolve() for each address, but all at once, and for at most `patience_ns`. A name whose
  /// answer is still missing then has the error kTimeout.
  [[nodiscard]] virtual std::vector<Result<Endpoint>> resolve_all(
      std::span<const std::string> addresses, std::uint64_t /*patience_ns*/) {
    std::vector<Result<Endpoint>> endpoints;
    for (const std::string& address : addresses) endpoints.push_back(resolve(address));
    return endpoints;
  }
  /// As resolve(), without blocking. `endpoint` is empty (0 bytes) if the address does not resolve
  /// now. `address` and `endpoint` must live until the handler has run.
  virtual void look_up(Completion& completion, const char* address, Endpoint& endpoint) {
    endpoint = resolve(address).value_or(Endpoint{});
    timer(completion, now_ns());
  }
  /// Binds and listens (SO_REUSEADDR), at the first address of `endpoint` only. A connection whose
  /// other side does not answer any more ends with an error after some 30 s.
  /// Errors: kIo, with errno in `error`.
  [[nodiscard]] virtual Result<Handle> listen(const Endpoint& endpoint, int& error) = 0;
  /// The same in two steps: between them, the address is taken, and connections are refused.
  [[nodiscard]] virtual Result<Handle> bind(const Endpoint& endpoint, int& error) {
    return listen(endpoint, error);
  }
  [[nodiscard]] virtual Result<void> begin_listening(Handle, int&) { return {}; }
  /// Returns the port of a listening socket (useful after port 0).
  [[nodiscard]] virtual std::uint16_t local_port(Handle socket) const = 0;
  /// Returns the other side of a connection: "10.0.0.1:4711" or "[::1]:4711". Empty: not known.
  [[nodiscard]] virtual std::string peer_address(Handle) const { return {}; }
  virtual void accept(Completion& completion, Handle listener) = 0;
  /// Makes a socket (TCP_NODELAY) and connects it to the first address of `endpoint` that accepts.
  /// An address that did not answer before is tried last. The socket's handle is the result.
  virtual void connect(Completion& completion, const Endpoint& endpoint) = 0;
  /// The result 0 means that the other side closed. With an empty buffer, it completes with 0 when
  /// there are bytes to receive, and receives none.
  virtual void recv(Completion& completion, Handle socket, std::span<std::byte> buffer) = 0;
  /// Sends all slices in one call. It can send fewer bytes. SIGPIPE is never raised.
  virtual void send(Completion& completion, Handle socket, std::span<const iovec> slices) = 0;
  /// Ends both directions now: pending recv and send complete.
  virtual void shutdown(Handle socket) = 0;
  /// True if the other side's kernel has acknowledged nothing for 30 s, though it was asked several
  /// times. A program that only does not read is not lost, however long that lasts.
  [[nodiscard]] virtual bool is_lost(Handle) { return false; }

  // --- start-up (blocking, rare) -------------------------------------------------------------

  /// Returns the names in a directory, without "." and "..". Errors: kIo, with errno in `error`.
  [[nodiscard]] virtual Result<std::vector<std::string>> list_directory(const char* path,
                                                                        int& error) = 0;
  /// Creates the last component of the path, unless it exists. Only the user and the group can read
  /// a directory or a file that this interface creates. On btrfs, files that are created in it from
  /// now on are overwritten in place.
  [[nodiscard]] virtual Result<void> make_directory(const char* path, int& error) = 0;
  /// Removes the directory if it is empty and that is possible.
  virtual void remove_directory(const char* /*path*/) {}
  /// Creates and locks a file for this process (flock), until the Io's process ends or close().
  /// Errors: kInUse, with the other process's id in `error` (0: not known); kIo, with errno there.
  [[nodiscard]] virtual Result<Handle> lock_file(const char* path, int& error) = 0;
  /// Returns the size of a regular file in bytes. Errors: kIo, with errno in `error`; EISDIR or
  /// EINVAL if it is no regular file.
  [[nodiscard]] virtual Result<std::uint64_t> file_size(const char* path, int& error) = 0;
  /// True while a handle of this file with OpenFlags::in_use is open, or an operation on one is
  /// under way. The kernel finishes some writes of a killed process after it has released its
  /// locks.
  [[nodiscard]] virtual bool in_use(const char*) { return false; }
  /// Of a regular file.
  [[nodiscard]] virtual FileTraits file_traits(const char*) { return {}; }

  // --- the end -------------------------------------------------------------------------------

  /// An orphan is an object that nobody owns: it has cancelled its operations, and deletes itself
  /// in their last handler. The destructor of the Io runs the loop until each orphan is removed.
  virtual void add_orphan() {}
  virtual void remove_orphan() {}
  /// The destructor of the Io first removes each tenant and calls its on_io_end(). Returns false if
  /// this Io does not do that.
  virtual bool add_tenant(Tenant&) { return false; }
  virtual void remove_tenant(Tenant&) {}

  // --- files, continued --------------------------------------------------------------------------

  /// Swaps the names of two files atomically. It ends with an error, usually -EINVAL, where the
  /// filesystem cannot. Returns false, and begins nothing, if this Io cannot.
  [[nodiscard]] virtual bool exchange(Completion&, const char* /*one*/, const char* /*other*/) {
    return false;
  }

  // --- the loop, continued -----------------------------------------------------------------------

  /// A hint, before long work of this thread: the queued operations should begin now. It costs a
  /// system call, and runs no handler. Only the thread of run_once() may call it.
  virtual void submit_now() {}

  /// Takes the synced pages of a file out of the page cache. It blocks, so no shard calls it.
  virtual void drop_cached(Handle /*file*/) {}
  /// Removes the bytes of a file from `size_bytes` on, and returns 0 or an errno. It blocks.
  [[nodiscard]] virtual int shorten(Handle /*file*/, std::uint64_t /*size_bytes*/) { return 0; }

  // --- sockets, continued ------------------------------------------------------------------------

  /// recv() for a caller that can do nothing before `lacking_bytes` more have come. It may wait
  /// until the socket has them, for some milliseconds at most. So the number is only a hint, and
  /// the result can be smaller. The socket is as before when the handler runs.
  virtual void recv_rest(Completion& completion, Handle socket, std::span<std::byte> buffer,
                         std::size_t /*lacking_bytes*/) {
    recv(completion, socket, buffer);
  }
};

}  // namespace sluice::io
#pragma GCC visibility pop
