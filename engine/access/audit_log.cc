#include "engine/access/audit_log.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstdio>
#include <cstring>
#include <ctime>

#include "engine/io/clock.h"

namespace sluice::access {
namespace {

/// Of one write: less than half of the smallest log.
constexpr std::size_t kWriteBytesMax = 448u << 10;
/// It is large, because a full disk needs trims before the log can be written again.
constexpr std::uint64_t kQueueBytesMax = 32u << 20;
/// At its rate, one user needs half of this time to fill a file. That is about 100 lines per second
/// with the default size.
constexpr std::uint64_t kSecondsPerLog = 4096;
constexpr std::uint64_t kBytesPerSLeast = 4096;
constexpr std::size_t kValueBytesMax = 4096;

void add_field(std::string& out, std::string_view name, std::string_view value) {
  constexpr std::string_view kDigits = "0123456789abcdef";
  if (value.empty()) return;
  out.append(",\"").append(name).append("\":\"");
  for (const char c : value.substr(0, kValueBytesMax)) {
    const auto byte = static_cast<unsigned char>(c);
    if (byte >= ' ' && byte <= '~' && c != '"' && c != '\\') {
      out += c;
    } else {
      out.append("\\u00").append(1, kDigits[byte / 16u]).append(1, kDigits[byte % 16u]);
    }
  }
  out += value.size() > kValueBytesMax ? "...\"" : "\"";
}

/// "2026-01-31T12:00:00.123Z"
std::string time_text() {
  std::timespec now{};
  ::clock_gettime(CLOCK_REALTIME, &now);
  std::tm parts{};
  std::array<char, 32> text{};
  std::strftime(text.data(), text.size(), "%FT%T.", ::gmtime_r(&now.tv_sec, &parts));
  return text.data() + std::to_string(1000 + now.tv_nsec / 1'000'000).substr(1) + "Z";
}

}  // namespace

std::string AuditLog::text_of(const Line& line) const {
  std::string text = R"({"time":")" + time_text() + R"(","node":)" + std::to_string(node_.value());
  add_field(text, "event", line.event);
  add_field(text, "user", line.user);
  add_field(text, "address", line.address);
  if (line.group) text += ",\"group\":" + std::to_string(line.group->value());
  add_field(text, "outcome", line.outcome);
  add_field(text, "detail", line.detail);
  return text + "}\n";
}

/// A burst of changes is larger, so that one command can move or delete many thousand groups.
Meter& AuditLog::rate_of(Source source, std::string_view user) {
  const bool is_stranger = source == Source::kStranger;
  const std::uint64_t bytes_per_s =
      std::max(bytes_max_ / kSecondsPerLog, kBytesPerSLeast) / (is_stranger ? 10 : 1);
  const std::uint64_t burst_bytes = bytes_max_ / (source == Source::kAdmin ? 8 : 32);
  return rates_
      .try_emplace({source, std::string(is_stranger ? "" : user)}, bytes_per_s,
                   burst_bytes / bytes_per_s * 1'000'000'000)
      .first->second;
}

/// Changes alone fill the second half of the queue.
std::uint64_t AuditLog::queue_bytes_max() const { return std::min(bytes_max_ / 2, kQueueBytesMax); }

bool AuditLog::has_room(bool for_admin) {
  const std::lock_guard lock(mutex_);
  return queue_.size() < queue_bytes_max() + (for_admin ? queue_bytes_max() / 2 : 0);
}

bool AuditLog::admits_change(std::string_view user) {
  const std::lock_guard lock(mutex_);
  return rate_of(Source::kAdmin, user).admits(io::clock_ns(CLOCK_MONOTONIC));
}

void AuditLog::reserve(const Line& line) {
  const std::size_t size_bytes = text_of(line).size();
  const std::lock_guard lock(mutex_);
  rate_of(Source::kAdmin, line.user).charge(size_bytes, io::clock_ns(CLOCK_MONOTONIC));
}

void AuditLog::release(const Line& line) {
  const std::size_t size_bytes = text_of(line).size();
  const std::lock_guard lock(mutex_);
  rate_of(Source::kAdmin, line.user).refund(size_bytes);
}

void AuditLog::add(const Line& line) {
  const std::lock_guard lock(mutex_);
  const std::uint64_t now_ns = io::clock_ns(CLOCK_MONOTONIC);
  Meter* const rate = line.source < Source::kFailure ? &rate_of(line.source, line.user) : nullptr;
  const bool is_crowded = line.source != Source::kAdmin && queue_.size() >= queue_bytes_max() / 2;
  if (is_crowded || (rate != nullptr && !rate->admits(now_ns))) {
    ++dropped_;
    return;
  }
  const std::string text = text_of(line);
  if (rate != nullptr) rate->charge(text.size(), now_ns);
  queue_ += text;
}

std::string AuditLog::flush() {
  std::unique_lock lock(mutex_);
  const std::uint64_t now_ns = io::clock_ns(CLOCK_MONOTONIC);
  std::erase_if(rates_, [&](const auto& rate) { return rate.second.is_idle(now_ns); });
  if (dropped_ > 0 && was_written_) {
    const std::string count = std::to_string(std::exchange(dropped_, 0));
    queue_ += text_of({Source::kAdmin, "dropped", "", "", "", count});
  }
  for (std::size_t left = queue_.size(); left > 0 || !was_written_;) {
    // A piece ends with a line, because the file may be rotated after it.
    const std::size_t size = left <= kWriteBytesMax ? left : queue_.rfind('\n', kWriteBytesMax) + 1;
    const std::string piece = queue_.substr(0, size);
    lock.unlock();
    std::string_view rest = piece;
    const int error = write(rest);
    lock.lock();
    queue_.erase(0, size - rest.size());  // the rest waits for the next try
    left -= size - rest.size();
    was_written_ = error == 0;
    if (error != 0) return "cannot write the audit log " + path_ + ": " + std::strerror(error);
  }
  return {};
}

/// Removes the written bytes from `text`. Returns 0 or errno. The file is opened each time, so
/// another program may move it away.
int AuditLog::write(std::string_view& text) const {
  struct stat now{};
  const bool is_full = ::lstat(path_.c_str(), &now) == 0 && S_ISREG(now.st_mode) &&
                       static_cast<std::uint64_t>(now.st_size) + text.size() > bytes_max_ / 2;
  if (is_full && std::rename(path_.c_str(), (path_ + ".1").c_str()) != 0) return errno;
  const int file =
      ::open(path_.c_str(), O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC | O_NONBLOCK, 0640);
  if (file < 0) return errno;
  ssize_t done = 0;
  while (!text.empty() && (done = ::write(file, text.data(), text.size())) > 0) {
    text.remove_prefix(static_cast<std::size_t>(done));
  }
  const int error = done < 0 || (::fdatasync(file) != 0 && errno != EINVAL) ? errno : 0;
  ::close(file);
  return error;
}

}  // namespace sluice::access
