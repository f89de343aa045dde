#include "tools/listeners/common/refusal_log.h"

#include <string>
#include <system_error>

namespace sluice::listeners {

void RefusalLog::note(std::uint64_t now_ns, std::string_view address, std::string_view why) {
  constexpr std::uint64_t kPeriodNs = 10'000'000'000;
  constexpr std::uint32_t kLinesPerPeriod = 10;
  if (now_ns >= period_end_ns_) {
    period_end_ns_ = now_ns + kPeriodNs;
    lines_left_ = kLinesPerPeriod;
  }
  if (lines_left_ == 0) {
    ++skipped_count_;
    return;
  }
  --lines_left_;
  std::string text(opening_);
  text.append(" ").append(address).append(": ").append(why);
  if (skipped_count_ > 0)
    text += " (" + std::to_string(std::exchange(skipped_count_, 0)) + " more were not logged)";
  if (on_notice_) on_notice_({Notice::Level::kWarning, event_, std::move(text)});
}

void RefusalLog::note_failed_accept(std::uint64_t now_ns, int error) {
  note(now_ns, "a client",
       "it cannot be accepted: " + std::generic_category().message(error) +
           "; check the limit of open files");
}

}  // namespace sluice::listeners
