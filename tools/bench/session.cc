#include "tools/bench/session.h"

#include <memory>

#include "tools/cli/usage.h"

namespace sluice::tools {

BenchSession::BenchSession(Link& link, BenchLoad& load)
    : load_(load),
      slots_(load.options().outstanding),
      newest_(load.options().groups, kNoTag),
      callbacks_(std::make_shared<session::CallbackQueue>([&link] { link.wake(); })),
      session_(checked(client::Session::open({.client = client_options(link.options()),
                                              .timeout_ms = load.options().timeout_ms,
                                              .executor = callbacks_}))) {}

BenchSession::~BenchSession() {
  (void)session_.close();
  callbacks_->poll();  // a callback that is due keeps its queue alive
}

void BenchSession::append(std::uint64_t tag, const client::AppendOptions& options,
                          std::span<const std::byte> data) {
  const auto own = static_cast<std::uint32_t>(tag);
  slots_[own] = {session_.append(options.group, data), kNoTag};
  const std::uint32_t before = std::exchange(newest_[load_.group_of(tag)], own);
  if (before == kNoTag) return call_back_for(own);
  slots_[before].next = own;
}

void BenchSession::call_back_for(std::uint32_t tag) {
  slots_[tag].future.then(
      [this, tag](Outcome outcome) { called_back_.emplace_back(tag, std::move(outcome)); });
}

void BenchSession::take_outcomes() {
  callbacks_->poll();
  const std::uint64_t now_ns = monotonic_ns();
  for (const auto& [oldest, outcome] : called_back_) {
    std::uint32_t tag = finish(oldest, outcome, now_ns);
    while (tag != kNoTag && slots_[tag].future.ready())
      tag = finish(tag, slots_[tag].future.get(), now_ns);
    if (tag != kNoTag) call_back_for(tag);
  }
  called_back_.clear();
}

std::uint32_t BenchSession::finish(std::uint32_t tag, const Outcome& outcome,
                                   std::uint64_t now_ns) {
  client::AppendOutcome told;
  if (outcome) {
    told.status = client::Status::kOk;
    told.index = *outcome;
  } else {
    told.status = outcome.error().unknown ? client::Status::kUnknown : client::Status::kRefused;
    told.code = outcome.error().code;
  }
  const std::uint32_t next = slots_[tag].next;
  if (next == kNoTag) newest_[load_.group_of(tag)] = kNoTag;
  load_.on_append(tag, told, now_ns);
  return next;
}

}  // namespace sluice::tools
