#include "engine/storage/ballast.h"

#include <cerrno>
#include <utility>

#include "engine/io/blocking.h"

namespace sluice::storage {
namespace {
constexpr std::uint64_t kBallastPollNs = 5'000'000;
/// An attempt that fails takes the last space for a moment.
constexpr std::uint64_t kRefillPauseNs = 3'000'000'000;

std::string ballast_path(const std::string& directory, std::size_t number) {
  return directory + "/" + std::string(Ballast::kNamePrefix) + std::to_string(number);
}
}  // namespace

bool Ballast::release_now(io::Io& io, const std::string& directory) {
  for (std::size_t i = kFiles; i-- > 0;) {
    const std::string path = ballast_path(directory, i);
    int error = 0;
    if (!io.file_size(path.c_str(), error)) continue;
    if (io::run_blocking(io, [&](io::Completion& c) { io.unlink(c, path.c_str()); }) == 0)
      return true;
  }
  return false;
}

Ballast::Ballast(io::Io& io, const std::string& directory, std::function<void()> on_done)
    : io_(io), metadata_(io::MetadataIo::of(io)), on_done_(std::move(on_done)) {
  if (metadata_ == nullptr || !metadata_->needs_metadata_space(directory.c_str())) return;
  for (std::size_t i = 0; i < kFiles; ++i) {
    std::string path = ballast_path(directory, i);
    int error = 0;
    (io.file_size(path.c_str(), error) ? present_ : missing_).push_back(std::move(path));
  }
}

bool Ballast::release() {
  if (busy()) return true;
  if (present_.empty() || io_.now_ns() < release_after_ns_) return false;
  io_.unlink(removed_, present_.back().c_str());
  return true;
}

void Ballast::on_removed(std::int32_t result) {
  if (result < 0 && result != -ENOENT) {
    release_after_ns_ = io_.now_ns() + kRefillPauseNs;
    return on_done_();
  }
  missing_.push_back(std::move(present_.back()));
  present_.pop_back();
  lacks_space_ = true;
  refill_after_ns_ = io_.now_ns() + kRefillPauseNs;
  on_done_();
}

void Ballast::refill() {
  if (missing_.empty() || busy() || io_.now_ns() < refill_after_ns_) return;
  metadata_->begin_metadata_file(missing_.back(), kFileBytes);
  io_.timer(poll_, io_.now_ns() + kBallastPollNs);
}

void Ballast::on_poll(std::int32_t) {
  const auto result = metadata_->metadata_file_result();
  if (!result) return io_.timer(poll_, io_.now_ns() + kBallastPollNs);
  if (*result == 0) {
    present_.push_back(std::move(missing_.back()));
    missing_.pop_back();
    lacks_space_ &= !missing_.empty();
    fails_ = false;
  } else {
    // After another error the log goes on without the file.
    lacks_space_ = *result == -ENOSPC || *result == -EDQUOT;
    if (!lacks_space_ && !std::exchange(fails_, true)) untold_error_ = -*result;
    refill_after_ns_ = io_.now_ns() + kRefillPauseNs;
  }
  on_done_();
}

}  // namespace sluice::storage
