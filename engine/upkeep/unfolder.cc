#include "engine/upkeep/unfolder.h"

#include <algorithm>
#include <utility>

#include "segments/names.h"

namespace sluice::upkeep {
namespace {

/// A run stays unfolded for the longer time, or for the shorter one if there are too many.
constexpr std::uint64_t kUnfoldedNs = 10 * kSecondNs, kCrowdedNs = 100 * kMillisecondNs;
constexpr std::size_t kRefoldedPerTick = 1u << 16;  // batches
constexpr std::size_t kUsualBytesOfBatch = 24;
/// The wanted runs that are looked at for one read, and its size if it has several.
constexpr std::size_t kNeighboursMax = 512, kNeighboursBytesMax = 128u << 10;
constexpr std::size_t kRemadeMax = 4;
constexpr std::uint64_t kRemadeNs = 60 * kSecondNs;
constexpr std::uint64_t kGapBlocksNsMax = 20 * kSecondNs;

std::size_t usual_run_bytes(const segments::GroupIndex::Entry& run) {
  return (run.folded + 2u) * kUsualBytesOfBatch;
}

/// A follower that is behind in all groups needs the runs of a whole segment at one time.
std::size_t unfolded_batches_max(const segments::Options& options) {
  return std::min<std::size_t>(options.segment_bytes / 128, 2u << 20);
}

}  // namespace

Unfolder::Unfolder(Context& context, IndexKeeper& keeper, Scrubber& scrubber, SpanReader& spans,
                   RunFinder& finder)
    : context_(context),
      keeper_(keeper),
      scrubber_(scrubber),
      spans_(spans),
      finder_(finder),
      reader_(context, [this](std::span<const std::byte> bytes) { on_read(bytes); }),
      batches_max_(unfolded_batches_max(context.commit.log().options())) {}

void Unfolder::pump() {
  do {
    if (!reader_.may_read() || unfolded_batches_ >= 2 * batches_max_ || !choose()) return;
  } while (unfold_remade(run_));
  context_.commit.scheduler().note_reader(context_.io.now_ns());
  if (!read_with_neighbours()) read(usual_run_bytes(run_.entry));
}

/// A reader of many groups wants many runs of one summary. False: no other one is near run_.
bool Unfolder::read_with_neighbours() {
  const segments::Location& at = run_.entry.location;
  std::size_t begin = at.offset, end = begin + usual_run_bytes(run_.entry);
  std::size_t batches = unfolded_batches_ + run_.entry.folded;
  neighbours_.clear();
  const auto& wanted = context_.commit.obstacles().runs();
  auto next = wanted.upper_bound({run_.group, run_.entry.first_index});
  for (std::size_t left = std::min(wanted.size(), kNeighboursMax);
       left > 0 && batches < 2 * batches_max_; --left, ++next) {
    if (next == wanted.end()) next = wanted.begin();
    const group::Group* const group = context_.groups.find(next->first);
    const auto* const entry = group != nullptr ? group->index.find(next->second) : nullptr;
    if (entry == nullptr || entry->folded == 0 || entry->spans || entry->is_gap() ||
        entry->location.epoch != at.epoch) {
      continue;
    }
    const std::size_t offset = entry->location.offset;
    const std::size_t new_begin = std::min(begin, offset);
    const std::size_t new_end = std::max(end, offset + usual_run_bytes(*entry));
    if (new_end - new_begin > kNeighboursBytesMax) continue;
    begin = new_begin;
    end = new_end;
    batches += entry->folded;
    neighbours_.push_back({next->first, *entry});
  }
  if (neighbours_.empty()) return false;
  neighbours_offset_ = begin;
  reader_.read(segments::summary_name(at.epoch), begin, end - begin);
  return true;
}

/// A run that these bytes do not give is read alone: only that tells whether it is damaged.
void Unfolder::unfold_neighbours(std::span<const std::byte> bytes) {
  const auto unfolds = [&](const Run& run) {
    const std::size_t place =
        std::min(run.entry.location.offset - neighbours_offset_, bytes.size());
    const auto batches = segments::read_run(bytes.subspan(place), run.entry);
    if (batches) unfold(run, *batches);
    return batches.has_value();
  };
  for (const Run& run : std::exchange(neighbours_, {})) {
    if (unfolds(run)) context_.commit.obstacles().runs().erase({run.group, run.entry.first_index});
  }
  if (!unfolds(run_)) read(usual_run_bytes(run_.entry));
}

/// False: the run has to be read.
bool Unfolder::unfold_remade(const Run& run) {
  const segments::Location& at = run.entry.location;
  const auto remade = std::ranges::find(remade_, at.epoch, &Remade::epoch);
  if (remade == remade_.end() || at.offset > remade->file.size()) return false;
  const auto batches = segments::read_run(std::span(remade->file).subspan(at.offset), run.entry);
  if (batches) unfold(run, *batches);
  return batches.has_value();
}

/// The wanted runs take turns.
bool Unfolder::choose() {
  auto& wanted = context_.commit.obstacles().runs();
  while (!wanted.empty()) {
    auto next = wanted.upper_bound({run_.group, run_.entry.first_index});
    const auto [id, first] = wanted.extract(next == wanted.end() ? wanted.begin() : next).value();
    const group::Group* const group = context_.groups.find(id);
    const auto* const entry = group != nullptr ? group->index.find(first) : nullptr;
    if (entry == nullptr || entry->folded == 0) continue;
    if (entry->spans) {
      spans_.want(id, first);
      continue;
    }
    if (entry->is_gap()) {
      on_gap_wanted(*group, *entry);
      continue;
    }
    if (const auto others = waiting_.find(entry->location.epoch); others != waiting_.end()) {
      others->second.emplace(id, first);
      continue;
    }
    run_ = {id, *entry};
    return true;
  }
  return false;
}

/// A new leader waits if its batch replaces a part of a gap, and no node has the gap's batches any
/// more. Then only a cut of the stream lets the node go on.
void Unfolder::on_gap_wanted(const group::Group& group, const segments::GroupIndex::Entry& gap) {
  const Epoch epoch = gap.location.epoch;
  const storage::Obstacles::Damaged* const known = context_.commit.obstacles().find_gap(gap);
  if (known == nullptr) {  // the start has made it
    run_ = {group.id, gap};
    return on_failure();
  }
  const raft::Raft& raft = group.raft;
  const bool blocks = gap.last_index() > raft.commit_index() && raft.term() > gap.term &&
                      raft.leader() != kNoNode && raft.leader() != context_.self &&
                      context_.io.now_ns() - known->shrunk_ns >= kGapBlocksNsMax;
  if (!blocks || !context_.can_rejoin || !context_.can_rejoin()) return;
  keeper_.discard(epoch);
  context_.fail(segments::segment_name(epoch) + " in " + context_.directory +
                " and its summary are both damaged, and a leader replaces entries there; start the "
                "node again, and it gets the entries from there on from the other nodes");
}

void Unfolder::read(std::size_t size_bytes) {
  const segments::Location& at = run_.entry.location;
  asked_bytes_ = std::min(size_bytes, segments::run_bytes_max(run_.entry.folded));
  reader_.read(segments::summary_name(at.epoch), at.offset, asked_bytes_);
}

void Unfolder::on_read(std::span<const std::byte> bytes) {
  if (!neighbours_.empty()) return unfold_neighbours(bytes);
  const auto batches = segments::read_run(bytes, run_.entry);
  if (batches) return unfold(run_, *batches);
  const std::size_t most = segments::run_bytes_max(run_.entry.folded);
  if (batches.error() == Errc::kTruncated && asked_bytes_ < most) return read(most);
  on_failure();
}

void Unfolder::unfold(Run run, const segments::RunBatches& batches) {
  // The log may have been trimmed or cut during the read.
  group::Group* const group = context_.groups.find(run.group);
  const auto position =
      group != nullptr ? group->index.position_of(run.entry.first_index) : std::nullopt;
  if (!position) return;
  const auto& entry = group->index.batch(*position);
  if (entry.spans || entry.is_gap() || entry.folded != run.entry.folded ||
      entry.header_checksum != run.entry.header_checksum ||
      entry.location.epoch != run.entry.location.epoch) {
    return;
  }
  group->index.unfold(*position, batches.entries);
  context_.groups.on_unfolded(*group);
  run.unfolded_ns = context_.io.now_ns();
  unfolded_.push_back(run);
  unfolded_batches_ += run.entry.folded;
  context_.on_readable();
}

void Unfolder::on_failure() {
  reader_.close();
  const Epoch epoch = run_.entry.location.epoch;
  if (!context_.commit.log().has_records(epoch)) return;
  if (const auto offset = scrubber_.damage_in(epoch)) {
    return finder_.want(run_.group, run_.entry, *offset);
  }
  if (!waiting_.contains(epoch)) {
    scrubber_.check_now(epoch, [this, epoch](const auto* summary) { on_checked(epoch, summary); });
  }
  waiting_[epoch].emplace(run_.group, run_.entry.first_index);
}

/// The runs are unfolded at once: other summaries may soon take the place of this one.
void Unfolder::on_checked(Epoch epoch, const segments::SummaryBuilder* summary) {
  if (summary != nullptr) {
    if (remade_.size() == kRemadeMax) remade_.pop_front();
    remade_.push_back({epoch, summary->build(context_.commit.log().options(), /*sealed=*/true).file,
                       context_.io.now_ns()});
  }
  const auto runs = std::move(waiting_.extract(epoch).mapped());
  for (const auto& [id, first] : runs) {
    const group::Group* const group = context_.groups.find(id);
    const auto* const entry = group != nullptr ? group->index.find(first) : nullptr;
    if (entry == nullptr || entry->folded == 0 || entry->spans || entry->location.epoch != epoch) {
      continue;
    }
    if (unfold_remade({id, *entry})) continue;
    finder_.want(id, *entry, scrubber_.damage_in(epoch).value_or(0));
  }
}

void Unfolder::tick() {
  reader_.tick();
  context_.commit.obstacles().forget_lost(
      [this](Epoch epoch) { return !context_.commit.log().has_records(epoch); });
  const std::uint64_t now_ns = context_.io.now_ns();
  if (!remade_.empty() && now_ns - remade_.front().made_ns >= kRemadeNs) remade_.pop_front();
  for (std::size_t batches = 0; !unfolded_.empty() && batches < kRefoldedPerTick;) {
    const Run& run = unfolded_.front();
    if (now_ns - run.unfolded_ns < (unfolded_batches_ > batches_max_ ? kCrowdedNs : kUnfoldedNs)) {
      break;
    }
    if (group::Group* const group = context_.groups.find(run.group)) (void)group->fold(run.entry);
    batches += run.entry.folded;
    unfolded_batches_ -= run.entry.folded;
    unfolded_.pop_front();
  }
}

}  // namespace sluice::upkeep
