#include "tools/backup/hand_over.h"

#include <fmt/format.h>

#include <algorithm>

#include "tools/backup/copy_place.h"
#include "wire/copy_notes.h"

namespace sluice::tools::backup {

Task<bool> hand_over(LogAt log) {
  const admin::Retry time(log.at.cluster());
  do {
    const client::LogEndOutcome end = co_await log.ask_end(kCopyClaim);
    if (!end.producer) co_return false;
    if (claim_in(end) == kHandedOver) co_return true;
    const Piece last = co_await log.ask_piece(end.commit_index, 1);
    if (last.is_trimmed()) continue;
    Bytes note;
    (void)add_note(last.front().cluster(), log.group, end_of(last.front()),
                   std::max<std::uint64_t>(time_of(last.front()), 1), {kCopyClaim, kHandedOver},
                   note);
    const client::AppendOutcome outcome = co_await log.at.cluster().append_copies(log.group, note);
    const Errc code = outcome.code;
    if (code == Errc::kOk) co_return true;
    if (code != Errc::kConflict && code != Errc::kLeadershipLost) log.at.fail(code, log.group);
  } while (!time.is_over());
  throw Failure(fmt::format("group {} still gets entries: stop 'sluice copy', and try again",
                            log.group.value()));
}

}  // namespace sluice::tools::backup
