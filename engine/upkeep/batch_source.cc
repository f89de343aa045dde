#include "engine/upkeep/batch_source.h"

#include <algorithm>
#include <utility>

#include "segments/names.h"

namespace sluice::upkeep {
namespace {

constexpr std::size_t kSourceWindowBytes = 1u << 20;
/// For one answer, so that other questions get their turn.
constexpr std::uint32_t kSourceReadsMax = 16;

}  // namespace

BatchSource::BatchSource(Context& context, std::function<void(const Message&)> on_own_answer)
    : context_(context),
      on_own_answer_(std::move(on_own_answer)),
      window_(context.io, context.commit.files(), kSourceWindowBytes, *this),
      summary_(context, [this](std::span<const std::byte> bytes) { on_summary(bytes); }) {}

void BatchSource::ask(NodeId from, const Message& question) {
  std::erase_if(jobs_, [&](const Job& job) {
    return job.from == from && job.lane == question.lane && job.reads == 0;
  });
  jobs_.push_back(
      {from, question.lane, question.number, {question.items.begin(), question.items.end()}});
}

void BatchSource::tick() {
  summary_.tick();
  pump();
}

void BatchSource::pump() {
  while (!jobs_.empty() && !stopping_ && gone()) {
    for (Job& job = jobs_.front(); job.next < job.items.size(); ++job.next) {
      wire::Finding finding = look_up(job, job.items[job.next]);
      if (finding == wire::Finding::Asked) return read(job);
      if (finding == wire::Finding::Damaged) finding = look_up_copy(job, job.items[job.next]);
      if (finding == wire::Finding::Asked) return;
      job.items[job.next].mutate_finding(finding);
    }
    const Job job = std::move(jobs_.front());
    jobs_.pop_front();
    copies_ = {};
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
    if (obstacles.find_gap(*entry) != nullptr || obstacles.is_lost(*entry)) return Finding::Damaged;
    obstacles.want_unfolded(group, *entry);
    return Finding::Later;
  }
  if (entry == nullptr || entry->header_checksum != item.checksum()) return Finding::Lacked;
  const std::size_t bytes_max =
      std::min(context_.config.batch_bytes_max, context_.groups.batch_limit().bytes());
  if (!job.batches.empty() && job.batches.size() + entry->location.size_bytes > bytes_max) {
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
  window_.start(DiskWork::kCatchUp);
}

void BatchSource::on_read(storage::ReadWindow&, int) { pump(); }

/// Asked: pump() goes on when the summary is read, or at the next tick.
wire::Finding BatchSource::look_up_copy(Job& job, const wire::RepairItem& item) {
  const segments::GroupIndex::Entry& entry = *find(item);
  if (entry.kind == BatchKind::kData) return wire::Finding::Damaged;
  if (copies_.epoch != entry.location.epoch || !copies_.is_read) {
    if (!summary_.may_read()) return wire::Finding::Asked;
    copies_ = {entry.location.epoch};
    summary_.close();
    summary_.read(segments::summary_name(copies_.epoch), 0, segments::kSummaryHeaderBytes);
    return wire::Finding::Asked;
  }
  if (!copies_.summary) return wire::Finding::Damaged;
  std::span<const std::byte> rest = copies_.summary->copies;
  for (const segments::SummaryItem& each : copies_.summary->items) {
    if (each.batch_count() != 0) continue;
    const auto copy = rest.first(each.size_bytes());
    rest = rest.subspan(copy.size());
    // read_summary() has verified the copies of batches.
    if (is_batch(static_cast<segments::RecordKind>(each.kind())) &&
        BatchView::trusted(copy).header_checksum() == item.checksum()) {
      job.batches.insert(job.batches.end(), copy.begin(), copy.end());
      return wire::Finding::Found;
    }
  }
  return wire::Finding::Damaged;
}

void BatchSource::on_summary(std::span<const std::byte> bytes) {
  const segments::SegmentLog& log = context_.commit.log();
  const segments::SegmentInfo* const segment = log.segments().find(copies_.epoch);
  const std::uint64_t front_bytes = segments::summary_front_bytes(bytes);
  if (!std::exchange(copies_.has_header, true) && segment != nullptr &&
      front_bytes > bytes.size() && front_bytes <= 2 * segment->file_bytes) {
    return summary_.read(segments::summary_name(copies_.epoch), 0, front_bytes);
  }
  if (auto summary = segments::read_summary(bytes, log.options(), copies_.epoch)) {
    copies_.summary = std::move(*summary);
  }
  copies_.is_read = true;
  pump();
}

}  // namespace sluice::upkeep
