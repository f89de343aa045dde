#include "engine/access/register.h"

#include <utility>

#include "engine/access/changes.h"
#include "wire/access_export.h"
#include "wire/check.h"

namespace sluice::access {

Register::Register(NodeId self, const Copy& stored) : self_(self), held_(stored) {
  on_stored(stored);
}

void Register::on_committed(const AccessMark& mark) {
  committed_ = std::max(committed_, mark);
  settle();
}

void Register::hear(NodeId peer, const Copy& copy) {
  // The peer was restored with other users. A cluster has its own in its first catalogue.
  if (is_restored(copy.current.mark) && copy.current.mark > mark()) return;
  disks_[peer] = marks_of(copy);
  if (!copy.marks_only && marks_of(copy) > marks_of(held_)) held_ = {copy.current, copy.offer};
  on_committed(copy.current.mark);
}

void Register::offer(State next) {
  SLUICE_CHECK(!is_behind());
  SLUICE_CHECK(next.mark.revision == held_.current.mark.revision + 1);
  // A higher offer is that of a later leader.
  if (next.mark > held_.offer.mark) held_.offer = std::move(next);
}

void Register::settle() {
  if (!is_behind()) return;
  if (held_.offer.mark == committed_) {
    held_ = {.current = std::move(held_.offer)};
  } else if (implies_state(committed_)) {
    held_ = {.current = first_state(committed_)};
  }
}

void Register::on_stored(Copy copy) {
  stored_ = std::move(copy);
  disks_[self_] = marks_of(stored_);
}

bool Register::has_news_for(NodeId peer) const {
  return has_heard(peer) && disks_.at(peer) < marks_of(stored_);
}

Copy Register::copy_for(NodeId peer) const {
  if (has_news_for(peer)) return stored_;
  return {{.mark = stored_.current.mark}, {.mark = stored_.offer.mark}, /*marks_only=*/true};
}

bool Register::has_offer(NodeId node) const {
  return has_heard(node) && disks_.at(node).offer == held_.offer.mark;
}

bool Register::has_current(NodeId node) const {
  return has_heard(node) && disks_.at(node).current >= mark();
}

bool Register::majority(std::span<const NodeId> voters, bool (Register::*has)(NodeId) const) const {
  const auto count = std::ranges::count_if(voters, [&](NodeId node) { return (this->*has)(node); });
  return static_cast<std::size_t>(count) > voters.size() / 2;
}

}  // namespace sluice::access
