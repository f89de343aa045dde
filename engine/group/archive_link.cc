#include "engine/group/archive_link.h"

#include <cstddef>

#include "wire/check.h"

namespace sluice::group {

void ArchiveLink::connect(std::shared_ptr<Archive> archive, std::function<void()> wake) {
  archive_ = std::move(archive);
  inbox_->wake = std::move(wake);
}

void ArchiveLink::follow(const ClusterSettings& settings) {
  cluster_has_one_ = settings.contains(ClusterSetting::kArchive);
  const auto skip = settings.find(ClusterSetting::kArchiveSkipUntilNs);
  skip_until_ns_ = skip != settings.end() ? skip->second : 0;
}

bool ArchiveLink::holds_back(std::uint64_t wall_ns) const {
  // An end that is further away comes from a wrong clock.
  const bool skips = wall_ns < skip_until_ns_ && skip_until_ns_ - wall_ns <= 2 * kArchiveSkipNs;
  return is_on() && !skips;
}

void ArchiveLink::ask(const Group& group, HistoryQuestion question, Done done) {
  constexpr std::size_t kOpenMax = 1024;
  SLUICE_CHECK(group.has_history());
  const std::uint64_t id = next_id_++;
  const bool may_ask = archive_ != nullptr && open_.size() < kOpenMax;
  const std::uint64_t patience_ns = may_ask ? question.patience_ms * std::uint64_t{1'000'000} : 0;
  open_[id] = {std::move(done), io_.now_ns() + patience_ns};
  if (!may_ask) return;
  question.group = group.id;
  question.start = *group.config.start;
  question.end = group.index.start();
  archive_->ask(question, [inbox = inbox_, id](HistoryAnswer answer) {
    {
      const std::scoped_lock lock(inbox->mutex);
      inbox->answers.emplace_back(id, std::move(answer));
    }
    inbox->wake();
  });
}

void ArchiveLink::deliver() {
  if (archive_ == nullptr && open_.empty()) return;
  decltype(Inbox::answers) answers;
  {
    const std::scoped_lock lock(inbox_->mutex);
    answers.swap(inbox_->answers);
  }
  for (const auto& [id, open] : open_) {
    if (io_.now_ns() >= open.deadline_ns) answers.emplace_back(id, HistoryAnswer{});
  }
  for (const auto& [id, answer] : answers) {
    if (const auto open = open_.extract(id)) open.mapped().done(answer);
  }
}

}  // namespace sluice::group
