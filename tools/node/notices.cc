#include "tools/node/notices.h"

#include <fmt/format.h>
#include <poll.h>
#include <spdlog/async_logger.h>
#include <spdlog/details/thread_pool.h>
#include <spdlog/sinks/base_sink.h>
#include <spdlog/spdlog.h>
#include <unistd.h>

#include <atomic>
#include <cerrno>
#include <climits>
#include <csignal>

#include "tools/cli/json.h"
#include "tools/cli/version.h"
#include "wire/printable.h"

namespace sluice::tools {
namespace {

constexpr std::chrono::seconds kRepeatAfter{60};
constexpr std::size_t kTextsMax = 1024;
constexpr std::size_t kWaitingMax = 4096;

spdlog::level::level_enum level_of(Notice::Level level) {
  switch (level) {
    case Notice::Level::kDebug:
      return spdlog::level::debug;
    case Notice::Level::kInfo:
      return spdlog::level::info;
    case Notice::Level::kWarning:
      return spdlog::level::warn;
    case Notice::Level::kError:
      break;
  }
  return spdlog::level::err;
}

/// The thread that writes. Signals are for others: it starts before StopSignal blocks them.
std::shared_ptr<spdlog::details::thread_pool> start_writer() {
  sigset_t all, before;
  ::sigfillset(&all);
  ::pthread_sigmask(SIG_SETMASK, &all, &before);
  auto writer = std::make_shared<spdlog::details::thread_pool>(kWaitingMax, 1);
  ::pthread_sigmask(SIG_SETMASK, &before, nullptr);
  return writer;
}

}  // namespace

/// Standard error. It waits for a slow reader, but only for a short time once the log ends.
class Notices::Sink final : public spdlog::sinks::base_sink<std::mutex> {
 public:
  void end_soon() { end_ = std::chrono::steady_clock::now() + kEndTimeMax; }

 private:
  using Time = std::chrono::steady_clock::time_point;
  static constexpr std::chrono::seconds kEndTimeMax{2};
  static constexpr int kLookMs = 100;

  void sink_it_(const spdlog::details::log_msg& message) override {
    spdlog::memory_buf_t line;
    formatter_->format(message, line);
    std::string_view rest(line.data(), line.size());
    while (!rest.empty()) {
      const bool is_late = std::chrono::steady_clock::now() >= end_.load();
      pollfd log{STDERR_FILENO, POLLOUT, 0};
      if (::poll(&log, 1, is_late ? 0 : kLookMs) != 1) {
        if (is_late) return;
        continue;
      }
      // A writable pipe takes PIPE_BUF bytes without blocking.
      const ssize_t done =
          ::write(STDERR_FILENO, rest.data(), std::min<std::size_t>(rest.size(), PIPE_BUF));
      if (done < 0 && errno != EINTR && errno != EAGAIN) return;
      if (done > 0) rest.remove_prefix(static_cast<std::size_t>(done));
    }
  }
  void flush_() override {}

  std::atomic<Time> end_ = Time::max();
};

void LogOptions::declare(OptionSet& options) {
  options.choice("log-level", level, {"debug", "info", "warning", "error"},
                 "write log lines of this level and above, to standard error");
  options.choice("log-format", format, {"text", "json"},
                 "form of a log line: text for people, or a JSON object for programs");
}

Notices::Notices(const LogOptions& options)
    : sink_(std::make_shared<Sink>()),
      writer_(start_writer()),
      logger_(std::make_shared<spdlog::async_logger>(
          "sluice", sink_, writer_, spdlog::async_overflow_policy::overrun_oldest)),
      json_(options.format == "json") {
  logger_->set_level(spdlog::level::from_str(options.level));
  // %v is the line of take(); a JSON object goes on with the fields of the notice.
  logger_->set_pattern(json_ ? R"({"time":"%Y-%m-%dT%H:%M:%S.%e%z","level":"%l",%v})"
                             : "%Y-%m-%dT%H:%M:%S.%e%z %l %v");
}

Notices::~Notices() { sink_->end_soon(); }

bool Notices::repeats(const Notice& notice) {
  if (!notice.event.empty()) return false;
  const std::lock_guard lock(mutex_);
  const auto now = std::chrono::steady_clock::now();
  if (last_.size() >= kTextsMax) last_.clear();
  const auto [at, fresh] = last_.emplace(notice.text, now);
  if (!fresh && now - at->second < kRepeatAfter) return true;
  at->second = now;
  return false;
}

void Notices::take(Notice notice) {
  const spdlog::level::level_enum level = level_of(notice.level);
  if (!logger_->should_log(level)) return;
  notice.text = printable(notice.text, kNoticeBytesMax);
  if (repeats(notice)) return;
  logger_->log(level, "{}", json_ ? fields_json(notice) : notice.line());
}

std::string fields_json(const Notice& notice) {
  Json json;
  json["event"] = notice.event.empty() ? "notice" : notice.event;
  if (notice.shard) json["shard"] = notice.shard->value();
  if (!notice.groups.empty()) json["groups"] = notice.groups;
  for (const auto& [name, number] : notice.numbers) json[std::string(name)] = number;
  json["message"] = notice.text;
  const std::string object = json.dump(-1, ' ', false, Json::error_handler_t::replace);
  return object.substr(1, object.size() - 2);
}

std::string json_line(const Notice& notice) {
  return fmt::format(R"({{"time":"{}","level":"{}",{}}})", date_now(),
                     spdlog::level::to_string_view(level_of(notice.level)), fields_json(notice));
}

}  // namespace sluice::tools
