// The class behind make_uring_io(). Its methods live in uring_io.cc (loop, wakers), uring_files.cc
// and uring_sockets.cc.
#pragma once

#include <sys/socket.h>

#include <cstddef>
#include <cstdint>
#include <memory>
#include <vector>

#include "engine/io/system_io.h"
#include "engine/io/uring_ring.h"

namespace sluice::io {

/// Not final: a test makes one operation of it fail.
class UringIo : public SystemIo {
 public:
  explicit UringIo(std::unique_ptr<Ring> ring);
  ~UringIo() override;

  void run_once() override;
  void submit_now() override;
  void set_busy_poll_ns(std::uint64_t window_ns) override { ring_->set_busy_poll_ns(window_ns); }
  [[nodiscard]] int waker_flags() const override;
  void wait_for_wake(Completion& completion, Waker& waker) override;

  void open(Completion& completion, const char* path, OpenFlags flags) override;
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
  /// Opens the operation's books and gives its submission, named after the completion.
  io_uring_sqe& begin(Completion& completion, Kind kind, std::uint64_t detail = 0);
  static void name(io_uring_sqe& sqe, const Completion& completion);
  std::int32_t settle(Completion& completion, std::int32_t result);
  void cancel_in_kernel(Completion& completion) override;
  void connect_next(io_uring_sqe& sqe, Completion& completion);
  [[nodiscard]] bool connects_on(Completion& completion, std::int32_t result);
  std::uint32_t take_slot();

  /// Returns true if no handler is ready to run. Sets the kernel's time-out for the next timer.
  [[nodiscard]] bool may_block();
  void run_completions();

  std::unique_ptr<Ring> ring_;
  /// The kernel reads a slot while a sendmsg is in flight. Grows to the most ever in flight.
  std::vector<std::unique_ptr<msghdr>> slots_;
  std::vector<std::uint32_t> free_slots_;
};

}  // namespace sluice::io
