#include "tests/model/damage.h"

#include <algorithm>
#include <bit>

#include "wire/check.h"

namespace sluice::raft::model {

std::uint64_t Damage::bit(Index index) {
  SLUICE_CHECK(index.value() < 64);
  return std::uint64_t{1} << index.value();
}

void Damage::find(Raft& raft, Index index) {
  on_disk_ |= bit(index);
  known_ |= bit(index);
  review(raft);
}

void Damage::repair(Raft& raft, Index index) {
  on_disk_ &= ~bit(index);
  known_ &= ~bit(index);
  review(raft);
}

void Damage::review(Raft& raft, Index given_up) {
  const Index first = std::max(raft.commit_index(), given_up).next();
  const std::uint64_t holes = known_ & ~(bit(first) - 1);
  if (holes == 0 && hole_ == Index{}) return;
  hole_ = holes == 0 ? Index{} : Index(static_cast<std::uint64_t>(std::countr_zero(holes)));
  raft.on_hole(hole_);
}

void Damage::on_truncated(Index from) {
  known_ &= bit(from) - 1;
  if (hole_ >= from) hole_ = Index{};
}

void Damage::on_overwritten(Index from) { on_disk_ &= bit(from) - 1; }

void Damage::on_trimmed(Index last) {
  on_disk_ &= ~(bit(last.next()) - 1);
  known_ &= on_disk_;
}

void Damage::on_restart() {
  known_ = 0;
  hole_ = Index{};
}

std::string Damage::text() const {
  std::string text;
  for (Index i{1}; on_disk_ >> i.value() != 0; i = i.next()) {
    if (!is_on_disk(i)) continue;
    text += ", " + std::to_string(i.value()) + (is_known(i) ? " damaged" : " damaged unnoticed");
  }
  if (hole_ != Index{}) text += ", hole at " + std::to_string(hole_.value());
  return text;
}

}  // namespace sluice::raft::model
