#include "engine/admin/reserved_epoch.h"

#include <algorithm>

#include "wire/writers.h"

namespace sluice::admin {

Task<bool> Succession::begin(ProducerEpoch newest, Sequence first) {
  const std::uint64_t now_ms = cluster_.now_ms();
  const auto left_ms = static_cast<std::uint32_t>(std::max(deadline_ms_, now_ms + 1) - now_ms);
  const client::EpochOptions epoch{.group = group_,
                                   .producer = producer_,
                                   .epoch = successor_of(newest),
                                   .first = first,
                                   .fence = true,
                                   .writer = writer_};
  outcome_ = co_await cluster_.begin_epoch(epoch, left_ms);
  co_return outcome_.status == client::Status::kOk;
}

bool Succession::is_worth_another_try() const {
  return (outcome_.code == Errc::kFenced || outcome_.status == client::Status::kUnknown) &&
         cluster_.now_ms() < deadline_ms_ && !cluster_.closing();
}

std::unexpected<Error> Succession::failure() const {
  const Errc code = outcome_.code == Errc::kFenced ? Errc::kTimeout : outcome_.code;
  return cluster_.failure(group_, code, /*changes=*/true);
}

}  // namespace sluice::admin
