#include "tools/listeners/common/certificate_watch.h"

#include <sys/stat.h>

#include <utility>

namespace sluice::listeners {
namespace {

/// Returns a text that changes with each of the files. The time of the last write is not enough,
/// because `cp -p` sets it.
std::expected<std::string, std::string> stamps_of(const std::vector<std::string>& paths) {
  constexpr off_t kWatchedBytesMax = 256 << 20;
  std::string text;
  for (const std::string& path : paths) {
    text += '\n';
    struct stat file{};
    if (::stat(path.c_str(), &file) != 0) continue;  // The loader names the reason.
    // The loader would block on a pipe.
    if (!S_ISREG(file.st_mode) || file.st_size > kWatchedBytesMax)
      return std::unexpected("cannot use " + path + ": it is no regular file of up to 256 MiB");
    text += std::to_string(file.st_ino) + ' ' + std::to_string(file.st_size) + ' ' +
            std::to_string(file.st_ctim.tv_sec) + ' ' + std::to_string(file.st_ctim.tv_nsec);
  }
  return text;
}

}  // namespace

CertificateWatch::CertificateWatch(std::vector<std::string> paths, Load load)
    : paths_(std::move(paths)), load_(std::move(load)) {}

std::expected<void, std::string> CertificateWatch::start() {
  if (const auto loaded = load_if_changed(); !loaded) return std::unexpected(loaded.error());
  return {};
}

CertificateWatch::News CertificateWatch::check() {
  const auto attempt = load_if_changed();
  return {.has_loaded = attempt.value_or(false), .has_other_problem = reloads_.note(attempt)};
}

std::expected<bool, std::string> CertificateWatch::load_if_changed() {
  const auto stamps = stamps_of(paths_);
  if (!stamps) return std::unexpected(stamps.error());
  const auto now = std::chrono::steady_clock::now();
  if (std::exchange(stamps_, *stamps) == *stamps) {
    if (!reloads_.has_failed()) return false;
    if (!problem().empty() && now < retry_at_) return std::unexpected(problem());
  }
  retry_at_ = now + std::chrono::milliseconds(500);
  if (const auto loaded = load_(); !loaded) return std::unexpected(loaded.error());
  return true;
}

}  // namespace sluice::listeners
