#include "engine/upkeep/batch_source.h"

#include <algorithm>
#include <utility>

namespace sluice::upkeep {
namespace {

constexpr std::size_t kSourceWindowBytes = 1u << 20;
/// For one answer, so that other questions get their turn.
constexpr std::uint32_t kSourceReadsMax = 16;

}  // namespace

BatchSource::BatchSource(Context& context, std::function<void(const Message&)> on_own_answer)
    : context_(context),
      on_own_answer_(std::move(on_own_answer)),
      window_(context.io, context.commit.files(), kSourceWindowBytes, *this) {}

void BatchSource::ask(NodeId from, const Message& question) {
  std::erase_if(jobs_, [&](const Job& job) {
    return job.from == from && job.lane == question.lane && job.reads == 0;
  });
  jobs_.push_back(
      {from, question.lane, question.number, {question.items.begin(), question.items.end()}});
}

void BatchSource::pump() {
  while (!jobs_.empty() && !stopping_ && !window_.reading()) {
    for (Job& job = jobs_.front(); job.next < job.items.size(); ++job.next) {
      const wire::Finding finding = look_up(job, job.items[job.next]);
      if (finding == wire::Finding::Asked) return read(job);
      job.items[job.next].mutate_finding(finding);
    }
    const Job job = std::move(jobs_.front());
    jobs_.pop_front();
    const Message answer{.number = job.number,
                         .topic = wire::RepairTopic::Batches,
                         .is_answer = true,
                         .items = job.items,
                         .batches = job.batches,
                         .lane = job.lane};
    if (job.from == context_.self) {
      on_own_answer_(answer);
    } else {
      context_.send(job.from, answer);
    }
  }
}

const segments::GroupIndex::Entry* BatchSource::find(const wire::RepairItem& item) const {
  const group::Group* const group = context_.groups.find(GroupId(item.group()));
  return group != nullptr ? group->index.find(Index(item.index())) : nullptr;
}

/// Asked: it has to be read.
wire::Finding BatchSource::look_up(Job& job, const wire::RepairItem& item) {
  using wire::Finding;
  storage::Obstacles& obstacles = context_.commit.obstacles();
  const GroupId group(item.group());
  const auto* const entry = find(item);
  if (entry != nullptr && entry->folded != 0) {
    obstacles.want_unfolded(group, *entry);
    return Finding::Later;
  }
  if (entry == nullptr || entry->header_checksum != item.checksum()) return Finding::Lacked;
  if (!job.batches.empty() &&
      job.batches.size() + entry->location.size_bytes > context_.config.batch_bytes_max) {
    return Finding::Later;
  }
  auto bytes = context_.commit.tail().find(entry->location);
  // What an earlier question has left in the window may be the misread bytes.
  if (bytes.empty() && job.reads > 0) bytes = obstacles.verified(window_, group, *entry);
  if (!bytes.empty()) {
    job.batches.insert(job.batches.end(), bytes.begin(), bytes.end());
    return Finding::Found;
  }
  const bool was_read =
      job.reads > 0 && (window_.tried(entry->location) || !window_.find(entry->location).empty());
  if (was_read || (job.from != context_.self && obstacles.is_damaged(*entry))) {
    return Finding::Damaged;
  }
  return job.reads < kSourceReadsMax ? Finding::Asked : Finding::Later;
}

void BatchSource::read(Job& job) {
  ++job.reads;
  window_.plan(find(job.items[job.next])->location, context_.commit.log().written_seq());
  for (const wire::RepairItem& item : std::span(job.items).subspan(job.next + 1)) {
    // The nodes have the batches of different groups in slightly different orders.
    if (const auto* const entry = find(item)) (void)window_.add(entry->location);
  }
  window_.start();
}

void BatchSource::on_read(storage::ReadWindow&, int) { pump(); }

}  // namespace sluice::upkeep
