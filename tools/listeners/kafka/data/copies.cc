#include "tools/listeners/kafka/data/copies.h"

#include <algorithm>
#include <utility>

namespace sluice::kafka {

bool Copies::can_reach(const GroupView& group, std::uint32_t count) const {
  if (!exceeds_majority(group, count)) return true;
  if (group.able_voters < count) return false;
  const auto open = questions_.find(group.group);
  return open == questions_.end() || !open->second.is_overdue || count < open->second.count;
}

void Copies::await(GroupId group, std::uint32_t count, Done done) {
  const auto [place, is_first] = questions_.try_emplace(group);
  Question& question = place->second;
  // An open question is about an older commit index.
  (is_first ? question.waiting : question.next).push_back(std::move(done));
  if (is_first) return ask(group, count);
  question.next_count = std::max(question.next_count, count);
}

void Copies::ask(GroupId group, std::uint32_t count) {
  questions_.at(group).count = count;
  ask_(group, count, [this, group](Errc code) { on_answer(group, code); });
}

void Copies::on_answer(GroupId group, Errc code) {
  Question& question = questions_.at(group);
  std::vector<Done> answered = std::exchange(question.waiting, std::exchange(question.next, {}));
  const std::uint32_t next_count = std::exchange(question.next_count, 0);
  const bool is_lowered = next_count != 0 && next_count < question.count;
  question.is_overdue = code == Errc::kTimeout && !is_lowered;
  if (question.is_overdue) {
    for (Done& done : std::exchange(question.waiting, {})) answered.push_back(std::move(done));
    ask(group, question.count);
  } else if (!question.waiting.empty()) {
    ask(group, next_count);
  } else {
    questions_.erase(group);
  }
  for (Done& done : answered) done(code == Errc::kOk);
}

}  // namespace sluice::kafka
