#include "tools/tune/disk_probe.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <unistd.h>

#include <cerrno>
#include <cstdlib>
#include <cstring>
#include <filesystem>
#include <memory>
#include <span>

#include "engine/io/buffer.h"
#include "tools/cli/errors.h"
#include "tools/cli/usage.h"
#include "tools/client/link.h"

namespace sluice::tools {
namespace {

namespace fs = std::filesystem;

/// Large enough that no path comes to its end in the time that it gets, on any disk of today.
constexpr std::uint64_t kFileBytes = 128u << 20;
constexpr std::size_t kFillBytes = 1u << 20;

/// One write after the other in one of several lanes, each durable before the next begins.
class Lane {
 public:
  struct Shared {
    io::Io& io;
    io::Handle file;
    WritePath path;
    std::span<const std::byte> bytes;
    std::uint64_t next_offset = 0;
    std::uint64_t end_ns = 0;
    std::uint32_t busy = 0;
    ProbeResult& result;
  };

  explicit Lane(Shared& shared) : shared_(shared) {}

  void begin() {
    const std::uint64_t now = monotonic_ns();
    if (!shared_.result.problem.empty() || now >= shared_.end_ns) return;
    if (shared_.next_offset + shared_.bytes.size() > kFileBytes) {
      // Into blocks that nobody wrote: there are none left, and what was measured stands.
      if (shared_.path == WritePath::kDirectAllocated) return;
      shared_.next_offset = 0;
    }
    began_ns_ = now;
    ++shared_.busy;
    shared_.io.write(done_, shared_.file, shared_.bytes, shared_.next_offset,
                     shared_.path != WritePath::kBuffered);
    shared_.next_offset += shared_.bytes.size();
  }

 private:
  void on_done(std::int32_t result) {
    if (result >= 0 && shared_.path == WritePath::kBuffered) {
      shared_.io.sync(synced_, shared_.file);
      return;
    }
    finish(result);
  }
  void on_synced(std::int32_t result) { finish(result); }
  void finish(std::int32_t result) {
    --shared_.busy;
    if (result < 0) {
      shared_.result.problem = std::strerror(-result);
      return;
    }
    shared_.result.latency_ns.record(monotonic_ns() - began_ns_);
    begin();
  }

  Shared& shared_;
  std::uint64_t began_ns_ = 0;
  io::Completion done_{io::Completion::bind<&Lane::on_done>(this)};
  io::Completion synced_{io::Completion::bind<&Lane::on_synced>(this)};
};

}  // namespace

std::string_view path_name(WritePath path) {
  switch (path) {
    case WritePath::kDirectZeroed:
      return "direct, DSYNC, zero-filled";
    case WritePath::kDirectAllocated:
      return "direct, DSYNC, allocated only";
    case WritePath::kBuffered:
      return "buffered, fdatasync";
  }
  return "";
}

std::vector<ProbeCase> probe_cases() {
  std::vector<ProbeCase> cases;
  for (const WritePath path :
       {WritePath::kDirectZeroed, WritePath::kDirectAllocated, WritePath::kBuffered})
    for (std::uint32_t depth = 1; depth <= 4; ++depth) cases.push_back({path, depth, 4096});
  for (const std::uint32_t depth : {1u, 2u, 4u})
    cases.push_back({WritePath::kDirectZeroed, depth, 128u << 10});
  return cases;
}

DiskProbe::DiskProbe(const std::string& directory) {
  std::error_code ignored;
  fs::create_directories(directory, ignored);  // mkstemp tells what is wrong
  path_ = fs::absolute(directory).lexically_normal() / "sluice-probe-XXXXXX";
  const int file = ::mkstemp(path_.data());
  if (file < 0)
    throw Failure(fmt::format("cannot make a file in {}: {} (choose another --data-dir)", directory,
                              std::strerror(errno)));
  ::close(file);
}

DiskProbe::~DiskProbe() { ::unlink(path_.c_str()); }

/// Empty, or why it cannot be made.
std::string DiskProbe::make_file(WritePath path) {
  // Zeros serve again and again; what was only allocated is written once.
  const bool zeroed = path != WritePath::kDirectAllocated;
  if (zeroed && zeroed_) return {};
  zeroed_ = zeroed;
  const int file = ::open(path_.c_str(), O_WRONLY | O_TRUNC | O_CLOEXEC);
  if (file < 0) return std::strerror(errno);
  int error = 0;
  if (path == WritePath::kDirectAllocated) {
    error = ::fallocate(file, 0, 0, kFileBytes) == 0 ? 0 : errno;
  } else {
    const std::vector<std::byte> zeros(kFillBytes);
    for (std::uint64_t at = 0; at < kFileBytes && error == 0; at += kFillBytes)
      if (::write(file, zeros.data(), kFillBytes) != static_cast<ssize_t>(kFillBytes))
        error = errno == 0 ? EIO : errno;
  }
  if (error == 0 && ::fdatasync(file) != 0) error = errno;
  ::close(file);
  if (error == 0) return {};
  zeroed_ = false;
  return std::strerror(error);
}

ProbeResult DiskProbe::run(const ProbeCase& asked, double seconds,
                           const std::function<bool()>& stopped) {
  ProbeResult result;
  result.asked = asked;
  result.problem = make_file(asked.path);
  if (!result.problem.empty()) return result;
  int flags = O_WRONLY | O_CLOEXEC;
  if (asked.path != WritePath::kBuffered) flags |= O_DIRECT;
  const int file = ::open(path_.c_str(), flags);
  if (file < 0) {
    result.problem = errno == EINVAL ? "O_DIRECT is not possible here" : std::strerror(errno);
    return result;
  }
  const auto io = open_io({.submission_entries = 16, .completion_entries = 32});
  const io::AlignedBuffer buffer(asked.bytes);
  const std::uint64_t began_ns = monotonic_ns();
  Lane::Shared shared{*io,        static_cast<io::Handle>(file),
                      asked.path, buffer.span(),
                      0,          began_ns + static_cast<std::uint64_t>(seconds * 1e9),
                      0,          result};
  std::vector<std::unique_ptr<Lane>> lanes;
  for (std::uint32_t i = 0; i < asked.depth; ++i) {
    lanes.push_back(std::make_unique<Lane>(shared));
    lanes.back()->begin();
  }
  while (shared.busy > 0) {
    io->run_once();
    if (stopped()) shared.end_ns = 0;
  }
  result.seconds = static_cast<double>(monotonic_ns() - began_ns) / 1e9;
  ::close(file);
  return result;
}

}  // namespace sluice::tools
