#include "tools/postgres/take_over.h"

#include <fmt/format.h>
#include <unistd.h>

#include <array>

#include "tools/cli/errors.h"

namespace sluice::postgres {

std::string host_and_process() {
  std::array<char, 256> host{};
  (void)::gethostname(host.data(), host.size() - 1);
  return fmt::format("{}, process {}", host.data(), ::getpid());
}

WalPosition claim_log(Log& log, bool may_lose) {
  return claim_log(log, [may_lose] { return may_lose; }, Timeline());
}

WalPosition claim_log(Log& log, const std::function<bool()>& may_lose, Timeline standby) {
  // A receiver that starts at this moment may take the log in between.
  constexpr int kTries = 20;
  for (int i = 1;; ++i) {
    try {
      log.own();
      const std::optional<LogRecord> last = log.last();
      if (!last) throw tools::Failure("the log is empty: there is nothing to take over");
      RecordWriter writer(last->system());
      log.append(writer.claim(last->end(), host_and_process(), may_lose(), standby));
      log.settle();
      return last->end();
    } catch (const Fenced&) {
      if (i == kTries) throw;
    } catch (const Interrupted&) {
      if (i == kTries) throw;
    }
  }
}

}  // namespace sluice::postgres
