#include "engine/session/roster.h"

#include <utility>

namespace sluice::session {
namespace {

/// It is less than the session's tick, so each tick sweeps.
constexpr std::uint64_t kSweepMs = 16;

}  // namespace

void Roster::add(std::uint64_t number, std::vector<GroupId> groups, client::ConsumerOptions options,
                 bool alone, std::shared_ptr<LossCount> losses) {
  if (options.on_lost == client::ConsumerOptions::OnLost::kRewind)
    cluster_.client().accept_restored_cluster();
  const auto [circle, is_new] = circles_.try_emplace(options.name);
  if (is_new) plan_again(circle->first, circle->second);
  circle->second.numbers.insert(number);
  Slot& slot = slots_[number];
  slot.circle = circle;
  slot.member.emplace(cluster_, log_, circle->second.plan, std::move(groups), std::move(options),
                      alone, std::move(losses), [this, number, &slot] { wake(number, slot); });
  ++running_;
  wake(number, slot);
}

Member* Roster::find(std::uint64_t number) {
  const auto found = slots_.find(number);
  if (found == slots_.end()) return nullptr;
  wake(number, found->second);
  return &*found->second.member;
}

void Roster::remove(std::uint64_t number) {
  const auto gone = slots_.extract(number);
  if (!gone) return;
  Slot& slot = gone.mapped();
  slot.member->end({Errc::kShuttingDown, "the consumer is closed"});
  slot.member.reset();
  if (slot.is_running) --running_;
  slot.circle->second.numbers.erase(number);
  if (slot.circle->second.numbers.empty()) circles_.erase(slot.circle);
}

void Roster::clear() {
  while (!slots_.empty()) remove(slots_.begin()->first);
}

void Roster::wake(std::uint64_t number, Slot& slot) {
  if (!std::exchange(slot.is_due, true)) due_.push_back(number);
}

void Roster::plan_again(const std::string& name, Circle& circle) {
  circle.plan = Plan(log_.ledger().team(name));
  for (const std::uint64_t number : circle.numbers) find(number)->on_plan();
}

void Roster::step() {
  if (log_.was_replaced()) {
    for (auto& [name, circle] : circles_) plan_again(name, circle);
  } else {
    for (const std::string& name : log_.changed_names()) {
      if (const auto found = circles_.find(name); found != circles_.end())
        plan_again(name, found->second);
    }
  }
  stepped_.clear();
  stepped_.swap(due_);
  if (cluster_.turn_ms() - swept_ms_ >= kSweepMs || (log_.fault() && has_running())) {
    swept_ms_ = cluster_.turn_ms();
    for (auto& [number, slot] : slots_) step(slot, /*sweeps=*/true);
    return;
  }
  for (const std::uint64_t number : stepped_) {
    if (const auto found = slots_.find(number); found != slots_.end())
      step(found->second, /*sweeps=*/false);
  }
}

void Roster::step(Slot& slot, bool sweeps) {
  slot.is_due = false;
  slot.member->step(sweeps);
  if (slot.member->has_ended() && std::exchange(slot.is_running, false)) --running_;
}

}  // namespace sluice::session
