#include "tools/bench/session.h"

#include <memory>

#include "tools/cli/usage.h"

namespace sluice::tools {

BenchSession::BenchSession(Link& link, BenchLoad& load, bool has_writers)
    : load_(load),
      slots_(load.options().outstanding),
      newest_(load.options().groups, kNoTag),
      callbacks_(std::make_shared<session::CallbackQueue>([&link] { link.wake(); })),
      session_(checked(client::Session::open({.client = client_options(link.options()),
                                              .timeout_ms = load.options().timeout_ms,
                                              .executor = callbacks_}))) {
  std::vector<Future<client::Outcome<client::LogWriter>>> opening;
  for (std::uint32_t group = 0; has_writers && group < load.options().groups; ++group)
    opening.push_back(session_.writer(load.options().ids.at(group)));
  for (auto& writer : opening) writers_.push_back(checked(writer.get()));
}

BenchSession::~BenchSession() {
  is_closing_ = true;
  (void)session_.close();
  callbacks_->poll();  // a callback that is due keeps its queue alive
}

void BenchSession::append(std::uint64_t tag, const client::AppendOptions& options,
                          std::span<const std::byte> data) {
  const auto own = static_cast<std::uint32_t>(tag);
  slots_[own].next = kNoTag;
  if (writers_.empty()) {
    slots_[own].future = session_.append(options.group, data);
  } else {
    slots_[own].written = writers_[load_.group_of(tag)].append(data);
  }
  const std::uint32_t before = std::exchange(newest_[load_.group_of(tag)], own);
  if (before == kNoTag) return call_back_for(own);
  slots_[before].next = own;
}

void BenchSession::check_owners(Histogram& latency, std::size_t position) {
  writers_[position % writers_.size()].check_owner().then(
      [=, this, &latency, began_ns = monotonic_ns()](const client::Outcome<void>& outcome) {
        if (is_closing_) return;
        if (!outcome) problem_ = outcome.error().message;
        latency.record(monotonic_ns() - began_ns);
        check_owners(latency, position + 1);
      });
}

std::optional<BenchSession::Outcome> BenchSession::ready_outcome(std::uint32_t tag) {
  Slot& slot = slots_[tag];
  if (writers_.empty())
    return slot.future.ready() ? std::optional(slot.future.get()) : std::nullopt;
  if (!slot.written.ready()) return std::nullopt;
  return slot.written.get().transform([](const client::Written& written) { return written.last; });
}

void BenchSession::call_back_for(std::uint32_t tag) {
  if (!writers_.empty()) {
    return slots_[tag].written.then([this, tag](const client::Outcome<client::Written>& outcome) {
      called_back_.emplace_back(
          tag, outcome.transform([](const client::Written& written) { return written.last; }));
    });
  }
  slots_[tag].future.then(
      [this, tag](Outcome outcome) { called_back_.emplace_back(tag, std::move(outcome)); });
}

void BenchSession::take_outcomes() {
  callbacks_->poll();
  const std::uint64_t now_ns = monotonic_ns();
  for (const auto& [oldest, outcome] : called_back_) {
    std::uint32_t tag = finish(oldest, outcome, now_ns);
    while (tag != kNoTag) {
      const std::optional<Outcome> next = ready_outcome(tag);
      if (!next) break;
      tag = finish(tag, *next, now_ns);
    }
    if (tag != kNoTag) call_back_for(tag);
  }
  called_back_.clear();
  if (!problem_.empty()) throw Failure("a check of the owner has failed: " + problem_);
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
