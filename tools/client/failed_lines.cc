#include "tools/client/failed_lines.h"

#include <fmt/format.h>

#include <utility>

#include "tools/client/answers.h"

namespace sluice::tools {

void FailedLines::add(std::uint64_t line, const client::AppendOutcome& outcome, std::string why) {
  ++(outcome.status == client::Status::kUnknown ? unknown_ : refused_);
  const bool goes_on = first_ != 0 && line == last_ + 1 && outcome.status == outcome_.status &&
                       outcome.code == outcome_.code && why == why_;
  if (!goes_on) {
    end_range();
    first_ = line;
    outcome_ = outcome;
    why_ = std::move(why);
  }
  last_ = line;
}

void FailedLines::end_range() {
  if (first_ == 0) return;
  if (++ranges_ <= kRangesMax) {
    const std::string lines = first_ == last_ ? fmt::format("line {}", first_)
                                              : fmt::format("lines {} to {}", first_, last_);
    std::string reason = why_.empty() ? explain(outcome_.code) : why_;
    if (outcome_.code == Errc::kForbidden && !why_forbidden_.empty()) reason = why_forbidden_;
    if (outcome_.code == Errc::kSequenceGap) reason = "an earlier line was not appended";
    print_(fmt::format("{}: {} ({}): {}", lines,
                       outcome_.status == client::Status::kUnknown ? "unknown" : "refused",
                       code_name(outcome_.code), reason));
  } else if (ranges_ == kRangesMax + 1) {
    print_("more lines were not acknowledged; only their number follows");
  }
  first_ = 0;
}

void FailedLines::finish() {
  end_range();
  if (ranges_ > 1)
    print_(fmt::format("{} lines were not acknowledged: {} refused, {} unknown", count(), refused_,
                       unknown_));
}

}  // namespace sluice::tools
