#include "engine/access/audit_log.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <cstring>
#include <ctime>

#include "engine/io/clock.h"

namespace sluice::access {
namespace {

/// Less than half of the smallest log. Admins alone fill the second half of the queue.
constexpr std::size_t kQueueBytesMax = 448u << 10;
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

void AuditLog::add(const Line& line) {
  const std::lock_guard lock(mutex_);
  bool has_room = queue_.size() < kQueueBytesMax;
  if (line.source != Source::kAdmin) {
    Meter& rate = rates_.at(static_cast<std::size_t>(line.source));
    const std::uint64_t now_ns = io::clock_ns(CLOCK_MONOTONIC);
    has_room = queue_.size() < kQueueBytesMax / 2 && rate.admits(now_ns);
    if (has_room) rate.charge(1, now_ns);
  }
  if (has_room) {
    queue_ += text_of(line);
  } else {
    ++dropped_;
  }
}

std::string AuditLog::flush() {
  std::unique_lock lock(mutex_);
  if (dropped_ > 0 && was_written_) {
    const std::string count = std::to_string(std::exchange(dropped_, 0));
    queue_ += text_of({Source::kAdmin, "dropped", "", "", "", count});
  }
  if (queue_.empty() && was_written_) return {};
  const std::string text = queue_;
  lock.unlock();
  std::string_view rest = text;
  const int error = write(rest);
  was_written_ = error == 0;
  lock.lock();
  queue_.erase(0, text.size() - rest.size());  // the rest waits for the next try
  return error == 0 ? "" : "cannot write the audit log " + path_ + ": " + std::strerror(error);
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
