#include "engine/group/archive_link.h"

#include <algorithm>
#include <cstddef>

#include "wire/check.h"

namespace sluice::group {
namespace {

constexpr std::uint32_t kRecallMs = 3000;
constexpr std::uint64_t kRecallNs = kRecallMs * std::uint64_t{1'000'000};
constexpr std::uint64_t kForgetNs = 3'600'000'000'000;

}  // namespace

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
  SLUICE_CHECK(group.has_history());
  question.group = group.id;
  question.start = *group.config.start;
  question.end = group.index.start();
  send(question, std::move(done));
}

bool ArchiveLink::is_due(Recalled& recalled) const {
  if (recalled.asked_ns != 0 && io_.now_ns() < recalled.asked_ns + kRecallNs) return false;
  recalled.asked_ns = io_.now_ns();
  return true;
}

std::optional<segments::TrimPoint> ArchiveLink::confirmed_end(GroupId group,
                                                              const segments::TrimPoint& end) {
  const Key key(group, 0);
  if (Recalled& known = recalled_[key]; known.end != end && is_due(known)) {
    send({.group = group, .end = end, .only_confirms = true, .patience_ms = kRecallMs},
         [this, key, end](const HistoryAnswer& answer) {
           if (answer.code == Errc::kOk) recalled_[key].end = end;
         });
  }
  return recalled_[key].end;
}

Index ArchiveLink::start_within(const Group& group, std::uint64_t bytes) {
  const Key key(group.id, bytes);
  if (is_due(recalled_[key])) {
    const HistoryQuestion::Keep keep{.from = group.first_index(),
                                     .bytes = bytes - std::min(bytes, group.size_bytes())};
    ask(group, {.keep = keep, .patience_ms = kRecallMs}, [this, key](const HistoryAnswer& answer) {
      if (answer.code == Errc::kOk) recalled_[key].first = answer.start.first;
    });
  }
  return recalled_[key].first;
}

void ArchiveLink::send(const HistoryQuestion& question, Done done) {
  constexpr std::size_t kOpenMax = 1024;
  const std::uint64_t id = next_id_++;
  const bool may_ask = archive_ != nullptr && open_.size() < kOpenMax;
  const std::uint64_t patience_ns = may_ask ? question.patience_ms * std::uint64_t{1'000'000} : 0;
  open_[id] = {std::move(done), io_.now_ns() + patience_ns};
  if (!may_ask) return;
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
  if (const std::uint64_t now_ns = io_.now_ns(); now_ns > pruned_ns_ + kForgetNs) {
    pruned_ns_ = now_ns;
    std::erase_if(recalled_,
                  [=](const auto& each) { return each.second.asked_ns + kForgetNs < now_ns; });
  }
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
