// Io without io_uring. Sockets and wakers wait in epoll(7), and threads do the operations on files.
// Its methods live in epoll_io.cc (loop), epoll_sockets.cc and epoll_files.cc.
#pragma once

#include <sys/epoll.h>

#include <array>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <vector>

#include "engine/io/busy_poll.h"
#include "engine/io/file_threads.h"
#include "engine/io/system_io.h"

namespace sluice::io {

class EpollIo final : public SystemIo {
 public:
  /// Errors: kIo, with errno in `error`.
  [[nodiscard]] static Result<std::unique_ptr<Io>> make(std::uint64_t busy_poll_ns, int& error);
  ~EpollIo() override;

  void run_once() override;
  void set_busy_poll_ns(std::uint64_t window_ns) override { busy_poll_ = BusyPoll(window_ns); }
  [[nodiscard]] int waker_flags() const override;
  void wait_for_wake(Completion& completion, Waker& waker) override;

  void open(Completion& completion, const char* path, OpenFlags flags) override;
  void close(Handle handle) override;
  void read(Completion& completion, Handle file, std::span<std::byte> buffer,
            std::uint64_t offset) override;
  void write(Completion& completion, Handle file, std::span<const std::byte> bytes,
             std::uint64_t offset, bool durable) override;
  void sync(Completion& completion, Handle file) override;
  void allocate(Completion& completion, Handle file, std::uint64_t size_bytes) override;
  void rename(Completion& completion, const char* from, const char* to) override;
  bool exchange(Completion& completion, const char* one, const char* other) override;
  void punch_hole(Completion& completion, Handle file, std::uint64_t offset,
                  std::uint64_t size_bytes) override;
  void unlink(Completion& completion, const char* path) override;

  void accept(Completion& completion, Handle listener) override;
  void connect(Completion& completion, const Endpoint& endpoint) override;
  void recv(Completion& completion, Handle socket, std::span<std::byte> buffer) override;
  void recv_rest(Completion& completion, Handle socket, std::span<std::byte> buffer,
                 std::size_t lacking_bytes) final;
  void send(Completion& completion, Handle socket, std::span<const iovec> slices) override;

 private:
  // Completion::io_state of an operation on a socket or a waker. kDetail points to its bytes or
  // slices.
  static constexpr std::size_t kCount = 3;  // of bytes or slices

  /// The pending operations of one descriptor. Without any, nothing is known of the descriptor: it
  /// may go to another Io, or be closed by a library, and its number may be used again.
  struct Watch {
    std::vector<Completion*> waiting;  // in the order of submission
    std::uint32_t armed = 0;           // events that epoll will report, once
    bool is_changed = false;           // it is in changed_
    std::uint32_t jobs = 0;            // in files_
    bool closes = false;               // after its last job
  };
  struct Ended {
    Completion* completion;
    std::int32_t result;
  };

  explicit EpollIo(std::uint64_t busy_poll_ns);
  [[nodiscard]] bool add_own(int fd) const;
  /// Returns true if no handler is ready to run. Sets the alarm for the next timer.
  [[nodiscard]] bool may_block();
  [[nodiscard]] std::span<const epoll_event> wait();
  [[nodiscard]] std::span<const epoll_event> take_events(int timeout_ms);
  void on_event(const epoll_event& event);
  /// Makes an operation ready, or lets a connect try its next address.
  void settle(Completion& completion, std::int32_t result);
  void cancel_in_kernel(Completion& completion) override;

  /// The reference is valid until the next call with another descriptor.
  [[nodiscard]] Watch& watch_of(int fd);
  void add_waiting(Completion& completion, int fd, std::size_t count = 0);
  void mark_changed(int fd);
  void submit_changed();
  /// Tries the operations that wait for `events`. Those that end move to ended_.
  void try_waiting(Watch& watch, std::uint32_t events);
  /// Makes the system call of an operation. Returns -EAGAIN if it must wait.
  [[nodiscard]] std::int32_t attempt(const Completion& completion);
  [[nodiscard]] static std::uint32_t event_of(const Completion& completion);
  void arm(int fd);

  void add_job(Completion& completion, FileJob job, Kind kind = Kind::kPlain,
               std::uint64_t detail = 0);
  void take_jobs();

  static constexpr std::uint64_t kNoAlarm = ~std::uint64_t{0};
  int epoll_ = -1;
  int alarm_ = -1;  // a timerfd: the time-out of epoll_wait() counts whole milliseconds
  std::uint64_t alarm_ns_ = kNoAlarm;
  BusyPoll busy_poll_;
  std::array<epoll_event, 256> events_{};
  std::vector<Watch> watches_;  // by descriptor
  std::vector<int> changed_;    // descriptors for submit_changed()
  std::vector<Ended> ended_;    // empty outside run_once(), and while handlers run
  FileThreads files_;
};

}  // namespace sluice::io
