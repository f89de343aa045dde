// An Io over another one, whose disk cannot read one block of each file.
#pragma once

#include <cerrno>
#include <deque>
#include <vector>

#include "engine/io/io.h"

namespace sluice::storage {

class BadBlockIo final : public io::Io {
 public:
  /// `inner` outlives it.
  explicit BadBlockIo(io::Io& inner) : inner_(inner) {}

  /// A read that has this byte fails with EIO.
  std::uint64_t bad_offset = ~std::uint64_t{0};
  std::vector<io::OpenFlags> opens;

  void read(io::Completion& c, io::Handle file, std::span<std::byte> buffer,
            std::uint64_t offset) override {
    if (bad_offset < offset || bad_offset - offset >= buffer.size())
      return inner_.read(c, file, buffer, offset);
    c.begin();
    const auto fail_read = [](void* read, std::int32_t) {
      static_cast<io::Completion*>(read)->complete(-EIO);
    };
    inner_.timer(failures_.emplace_back(&c, fail_read), now_ns());
  }

  void run_once() override { inner_.run_once(); }
  std::size_t pending() const override { return inner_.pending(); }
  std::uint64_t now_ns() const override { return inner_.now_ns(); }
  std::uint64_t wall_ns() const override { return inner_.wall_ns(); }
  void open(io::Completion& c, const char* path, io::OpenFlags flags) override {
    opens.push_back(flags);
    inner_.open(c, path, flags);
  }
  void close(io::Handle handle) override { inner_.close(handle); }

  // What a reader never does.
  std::uint64_t random() override { return 0; }
  void timer(io::Completion&, std::uint64_t) override {}
  std::unique_ptr<io::Waker> make_waker() override { return nullptr; }
  void wait_for_wake(io::Completion&, io::Waker&) override {}
  void cancel(io::Completion&) override {}
  void write(io::Completion&, io::Handle, std::span<const std::byte>, std::uint64_t,
             bool) override {}
  void allocate(io::Completion&, io::Handle, std::uint64_t) override {}
  void sync(io::Completion&, io::Handle) override {}
  void rename(io::Completion&, const char*, const char*) override {}
  void unlink(io::Completion&, const char*) override {}
  Result<io::Endpoint> resolve(std::string_view) override { return fail(Errc::kIo); }
  Result<io::Handle> listen(const io::Endpoint&, int&) override { return fail(Errc::kIo); }
  std::uint16_t local_port(io::Handle) const override { return 0; }
  void accept(io::Completion&, io::Handle) override {}
  void connect(io::Completion&, const io::Endpoint&) override {}
  void recv(io::Completion&, io::Handle, std::span<std::byte>) override {}
  void send(io::Completion&, io::Handle, std::span<const iovec>) override {}
  void shutdown(io::Handle) override {}
  Result<std::vector<std::string>> list_directory(const char*, int&) override {
    return fail(Errc::kIo);
  }
  Result<void> make_directory(const char*, int&) override { return fail(Errc::kIo); }
  Result<io::Handle> lock_file(const char*, int&) override { return fail(Errc::kIo); }
  Result<std::uint64_t> file_size(const char*, int&) override { return fail(Errc::kIo); }

 private:
  io::Io& inner_;
  std::deque<io::Completion> failures_;
};

}  // namespace sluice::storage
