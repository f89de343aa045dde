// An Io over another one, whose disk can be full. It has no sockets.
#pragma once

#include <cerrno>
#include <deque>
#include <memory>
#include <utility>

#include "engine/io/io.h"

namespace sluice::storage {

class FullDiskIo final : public io::Io {
 public:
  explicit FullDiskIo(std::unique_ptr<io::Io> inner) : inner_(std::move(inner)) {}

  /// No file can be created.
  bool is_full = false;

  void open(io::Completion& c, const char* path, io::OpenFlags flags) override {
    if (!is_full || !flags.create) return inner_->open(c, path, flags);
    c.begin();
    const auto fail_open = [](void* open, std::int32_t) {
      static_cast<io::Completion*>(open)->complete(-ENOSPC);
    };
    inner_->timer(failures_.emplace_back(&c, fail_open), now_ns());
  }

  void run_once() override { inner_->run_once(); }
  std::size_t pending() const override { return inner_->pending(); }
  std::uint64_t now_ns() const override { return inner_->now_ns(); }
  std::uint64_t wall_ns() const override { return inner_->wall_ns(); }
  std::uint64_t random() override { return inner_->random(); }
  void timer(io::Completion& c, std::uint64_t at_ns) override { inner_->timer(c, at_ns); }
  void cancel(io::Completion& c) override { inner_->cancel(c); }
  void close(io::Handle handle) override { inner_->close(handle); }
  void read(io::Completion& c, io::Handle file, std::span<std::byte> buffer,
            std::uint64_t offset) override {
    inner_->read(c, file, buffer, offset);
  }
  void write(io::Completion& c, io::Handle file, std::span<const std::byte> bytes,
             std::uint64_t offset, bool durable) override {
    inner_->write(c, file, bytes, offset, durable);
  }
  void allocate(io::Completion& c, io::Handle file, std::uint64_t size_bytes) override {
    inner_->allocate(c, file, size_bytes);
  }
  void sync(io::Completion& c, io::Handle file) override { inner_->sync(c, file); }
  void rename(io::Completion& c, const char* from, const char* to) override {
    inner_->rename(c, from, to);
  }
  void unlink(io::Completion& c, const char* path) override { inner_->unlink(c, path); }
  Result<std::vector<std::string>> list_directory(const char* path, int& error) override {
    return inner_->list_directory(path, error);
  }
  Result<void> make_directory(const char* path, int& error) override {
    return inner_->make_directory(path, error);
  }
  Result<std::uint64_t> file_size(const char* path, int& error) override {
    return inner_->file_size(path, error);
  }
  io::FileTraits file_traits(const char* path) override { return inner_->file_traits(path); }

  // What a stream never does.
  std::unique_ptr<io::Waker> make_waker() override { return nullptr; }
  void wait_for_wake(io::Completion&, io::Waker&) override {}
  Result<io::Endpoint> resolve(std::string_view) override { return fail(Errc::kIo); }
  Result<io::Handle> listen(const io::Endpoint&, int&) override { return fail(Errc::kIo); }
  std::uint16_t local_port(io::Handle) const override { return 0; }
  void accept(io::Completion&, io::Handle) override {}
  void connect(io::Completion&, const io::Endpoint&) override {}
  void recv(io::Completion&, io::Handle, std::span<std::byte>) override {}
  void send(io::Completion&, io::Handle, std::span<const iovec>) override {}
  void shutdown(io::Handle) override {}
  Result<io::Handle> lock_file(const char*, int&) override { return fail(Errc::kIo); }

 private:
  std::deque<io::Completion> failures_;
  std::unique_ptr<io::Io> inner_;
};

}  // namespace sluice::storage
