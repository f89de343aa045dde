// The log of a running node: a line on stderr for each notice of the engine.
#pragma once

#include <chrono>
#include <map>
#include <memory>
#include <mutex>
#include <string>

#include "engine/notice.h"
#include "tools/cli/option_set.h"

namespace spdlog {
class logger;
namespace details {
class thread_pool;
}
}  // namespace spdlog

namespace sluice::tools {

struct LogOptions {
  std::string level = "info";
  std::string format = "text";
  void declare(OptionSet& options);
};

/// Thread-safe. A text without a kind that repeats itself is written once a minute. The engine
/// limits the others by itself.
class Notices {
 public:
  explicit Notices(const LogOptions& options);
  /// Waits two seconds at most for the reader of the last lines.
  ~Notices();

  /// Writes one line, whatever the text has (wire/printable.h).
  void take(Notice notice);
  [[nodiscard]] bool is_json() const { return json_; }

 private:
  class Sink;

  [[nodiscard]] bool repeats(const Notice& notice);

  // Whoever reads standard error may stand still. The threads of the node do not wait for that:
  // lines wait in memory, and the oldest are dropped.
  std::shared_ptr<Sink> sink_;
  std::shared_ptr<spdlog::details::thread_pool> writer_;
  std::shared_ptr<spdlog::logger> logger_;
  const bool json_;
  std::mutex mutex_;
  std::map<std::string, std::chrono::steady_clock::time_point> last_;
};

/// Returns the fields of a notice as they stand between the braces of a JSON object.
[[nodiscard]] std::string fields_json(const Notice& notice);

/// Returns a notice as a line of the log in JSON, with the present time, for another stream than
/// the log.
[[nodiscard]] std::string json_line(const Notice& notice);

}  // namespace sluice::tools
