#include "engine/tls/pem_warnings.h"

#include <cstdio>
#include <map>
#include <mutex>
#include <utility>

namespace sluice::tls {
namespace {

struct WarningState {
  std::mutex mutex;
  std::function<void(const std::string&)> take;
  std::map<std::string, std::string> last_lines;
};

/// It is never destroyed, because a client's thread can outlive main().
WarningState& warning_state() {
  static auto* const state = new WarningState;
  return *state;
}

void set_receiver(std::function<void(const std::string&)> take) {
  const std::lock_guard lock(warning_state().mutex);
  warning_state().take = std::move(take);
}

}  // namespace

PemWarnings::PemWarnings(std::function<void(const std::string&)> take) {
  set_receiver(std::move(take));
}

PemWarnings::~PemWarnings() { set_receiver(nullptr); }

void PemWarnings::tell(const std::string& subject, const std::string& line) {
  WarningState& state = warning_state();
  const std::lock_guard lock(state.mutex);
  if (line.empty()) {
    state.last_lines.erase(subject);
    return;
  }
  if (std::exchange(state.last_lines[subject], line) == line) return;
  if (state.take) return state.take(line);
  (void)std::fputs(("sluice: warning: " + line + '\n').c_str(), stderr);
}

}  // namespace sluice::tls
