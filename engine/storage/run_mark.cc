#include "engine/storage/run_mark.h"

#include <cerrno>
#include <cstring>
#include <span>
#include <utility>
#include <vector>

#include "engine/io/blocking.h"
#include "engine/storage/ballast.h"
#include "engine/storage/identity_generated.h"
#include "engine/storage/small_file.h"
#include "wire/checksum.h"

namespace sluice::storage {
namespace {

constexpr std::uint32_t kRunMarkMagic = 0x52554C53;  // "SLUR"
constexpr std::uint8_t kRunMarkVersion = 1;
constexpr std::uint8_t kRunning = 1, kWeak = 2, kUnproven = 4;
constexpr std::size_t kRunMarkChecksumOffset = 8, kRunMarkFileBytes = 4096;

std::string failed(const std::string& what, int error) {
  return what + " failed: " + std::strerror(error);
}

/// btrfs keeps a shorter file in its metadata, and needs a free block of data to overwrite it. A
/// failure only leaves the file so.
void pad_to_block(io::Io& io, io::Handle file, const std::string& path, std::size_t mark_bytes) {
  static constexpr std::byte kZeros[kRunMarkFileBytes]{};
  int error = 0;
  if (io.file_size(path.c_str(), error).value_or(0) >= sizeof kZeros) return;
  (void)io::run_blocking(io, [&](io::Completion& c) {
    io.write(c, file, std::span(kZeros).subspan(mark_bytes), mark_bytes, /*durable=*/true);
  });
}

}  // namespace

RunMark::RunMark(io::Io& io, const std::string& directory, bool weak)
    : io_(io),
      directory_(directory),
      weak_(weak),
      replacer_(io, directory, [this](std::int32_t result) { end_write(result >= 0); }) {}

std::expected<std::unique_ptr<RunMark>, std::string> RunMark::open(io::Io& io,
                                                                   const std::string& directory,
                                                                   bool weak) {
  std::unique_ptr<RunMark> mark(new RunMark(io, directory, weak));
  const std::string path = directory + "/run";
  bool exists = false;
  if (auto why = mark->read(path, exists); !why.empty()) return std::unexpected(std::move(why));
  if (!exists && !weak) return mark;
  // On btrfs, an overwrite needs space too. Each attempt writes the whole mark.
  const auto with_space = [&](const auto& attempt) {
    std::int32_t result = attempt();
    while ((result == -ENOSPC || result == -EDQUOT) && Ballast::release_now(io, directory))
      result = attempt();
    return result;
  };
  if (!exists) {
    const auto handle = with_space([&] {
      return io::run_blocking(io, [&](io::Completion& c) {
        io.open(c, path.c_str(), {.create = true, .in_use = true});
      });
    });
    if (handle < 0) return std::unexpected(failed("making " + path, -handle));
    mark->file_ = static_cast<io::Handle>(handle);
  }
  mark->encode(/*running=*/true, mark->unproven_);
  auto result = with_space([&] { return mark->write(); });
  // Also if it was there: whoever made it may have been killed before its name was durable (S33).
  if (result >= 0) result = sync_directory(io, directory);
  if (result < 0) return std::unexpected(failed("writing " + path, -result));
  pad_to_block(io, mark->file_, path, sizeof mark->block_);
  return mark;
}

std::int32_t RunMark::write_unproven(io::Io& io, const std::string& directory) {
  RunMark mark(io, directory, /*weak=*/false);
  mark.encode(/*running=*/false, /*unproven=*/true);
  const auto result = replace_file(io, directory + "/run", mark.block_);
  return result < 0 ? result : sync_directory(io, directory);
}

RunMark::~RunMark() {
  if (file_ != io::Handle::kNone) io_.close(file_);
}

/// Empty, or what went wrong.
std::string RunMark::read(const std::string& path, bool& exists) {
  const auto handle = io::run_blocking(
      io_, [&](io::Completion& c) { io_.open(c, path.c_str(), {.in_use = true}); });
  if (handle == -ENOENT) return {};
  if (handle < 0) return failed("opening " + path, -handle);
  exists = true;
  file_ = static_cast<io::Handle>(handle);
  std::size_t filled = 0;
  while (filled < sizeof block_) {
    const auto got = io::run_blocking(io_, [&](io::Completion& c) {
      io_.read(c, file_, std::span(block_).subspan(filled), filled);
    });
    if (got < 0) return failed("reading " + path, -got);
    if (got == 0) break;
    filled += static_cast<std::size_t>(got);
  }
  // A process that ended before it wrote its first mark acknowledged nothing.
  if (filled == 0) return {};
  Run last;
  std::memcpy(&last, block_, sizeof last);
  const bool sound = filled >= sizeof last && last.magic() == kRunMarkMagic &&
                     last.version() == kRunMarkVersion &&
                     last.checksum() == header_checksum(std::as_bytes(std::span(&last, 1)),
                                                        kRunMarkChecksumOffset);
  constexpr std::uint8_t kRunningWeakly = kRunning | kWeak;
  const bool lost_power =
      (last.flags() & kRunningWeakly) == kRunningWeakly && last.boot_id() != io_.boot_id();
  // Until a clean end, what that run left may not be on the disk yet.
  if ((last.flags() & kRunningWeakly) == kRunningWeakly) weak_ = true;
  unproven_ = !sound || lost_power || (last.flags() & kUnproven) != 0;
  return {};
}

void RunMark::encode(bool running, bool unproven) {
  const int flags = (running ? kRunning : 0) | (weak_ ? kWeak : 0) | (unproven ? kUnproven : 0);
  Run run(kRunMarkMagic, kRunMarkVersion, static_cast<std::uint8_t>(flags), 0, 0, io_.boot_id());
  run.mutate_checksum(header_checksum(std::as_bytes(std::span(&run, 1)), kRunMarkChecksumOffset));
  static_assert(sizeof run <= sizeof block_);
  std::memset(block_, 0, sizeof block_);
  std::memcpy(block_, &run, sizeof run);
}

/// Blocks. A short write is no reason to give up, and is repeated whole.
std::int32_t RunMark::write() {
  std::int32_t result = 0;
  do {
    result = io::run_blocking(
        io_, [&](io::Completion& c) { io_.write(c, file_, block_, 0, /*durable=*/true); });
  } while (result > 0 && result < static_cast<std::int32_t>(sizeof block_));
  return result == 0 ? -EIO : result;
}

void RunMark::begin_write(bool unproven) {
  is_proof_written_ = !unproven;
  encode(/*running=*/true, unproven);
  if (file_ != io::Handle::kNone) return io_.write(written_, file_, block_, 0, /*durable=*/true);
  is_replaced_ = true;
  std::vector<std::byte> bytes(std::begin(block_), std::end(block_));
  bytes.resize(kRunMarkFileBytes);
  replacer_.write("run", std::move(bytes));
}

void RunMark::on_written(std::int32_t result) {
  if (result > 0 && result < static_cast<std::int32_t>(sizeof block_))
    return io_.write(written_, file_, block_, 0, /*durable=*/true);
  end_write(result > 0);
}

void RunMark::end_write(bool succeeded) {
  constexpr std::uint64_t kRetryNs = 1'000'000'000;
  if (!succeeded) {
    retry_ns_ = io_.now_ns() + kRetryNs;
    return;
  }
  is_unsure_ = false;
  if (is_proof_written_) unproven_ = false;
}

void RunMark::note_proven() {
  if (!unproven_ || is_busy() || io_.now_ns() < retry_ns_) return;
  begin_write(/*unproven=*/false);
}

void RunMark::set_weak(bool weak) {
  if (is_weak() == weak || is_busy() || io_.now_ns() < retry_ns_) return;
  weak_ = weak;
  is_unsure_ = true;
  begin_write(unproven_);
}

void RunMark::end(bool clean) {
  while (is_busy()) io_.run_once();
  if (clean && is_replaced_) {
    const std::string path = directory_ + "/run";
    const auto handle = io::run_blocking(
        io_, [&](io::Completion& c) { io_.open(c, path.c_str(), {.in_use = true}); });
    if (handle >= 0) file_ = static_cast<io::Handle>(handle);
  }
  if (file_ == io::Handle::kNone || !clean) return;
  encode(/*running=*/false, unproven_);
  // If this fails, the next start is too careful.
  (void)write();
  io_.close(std::exchange(file_, io::Handle::kNone));
}

}  // namespace sluice::storage
