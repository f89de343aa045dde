#include "engine/upkeep/unfolder.h"

#include <algorithm>

#include "engine/storage/index_files.h"
#include "segments/names.h"

namespace sluice::upkeep {
namespace {

/// A run stays unfolded for the longer time, or for the shorter one if there are too many.
constexpr std::uint64_t kUnfoldedNs = 10 * kSecondNs, kCrowdedNs = 100 * kMillisecondNs;
constexpr std::size_t kRefoldedPerTick = 1u << 16;  // batches
constexpr std::size_t kUsualBytesOfBatch = 24;
constexpr std::uint32_t kRunFailuresMax = 3;

/// A follower that is behind in all groups needs the runs of a whole segment at one time.
std::size_t unfolded_batches_max(const segments::Options& options) {
  return std::min<std::size_t>(options.segment_bytes / 128, 2u << 20);
}

}  // namespace

Unfolder::Unfolder(Context& context, IndexKeeper& keeper, Scrubber& scrubber, SpanReader& spans)
    : context_(context),
      keeper_(keeper),
      scrubber_(scrubber),
      spans_(spans),
      reader_(context, [this](std::span<const std::byte> bytes) { on_read(bytes); }),
      batches_max_(unfolded_batches_max(context.commit.log().options())) {}

void Unfolder::pump() {
  do {
    if (!reader_.may_read() || unfolded_batches_ >= 2 * batches_max_ || !choose()) return;
  } while (unfold_remade());
  scrubber_.note_reader();
  read((run_.entry.folded + 2u) * kUsualBytesOfBatch);
}

/// False: the run has to be read.
bool Unfolder::unfold_remade() {
  const segments::Location& at = run_.entry.location;
  if (at.epoch != remade_epoch_ || at.offset > remade_.size()) return false;
  const auto batches = segments::read_run(std::span(remade_).subspan(at.offset), run_.entry);
  if (batches) unfold(*batches);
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
    const auto failed = failures_.find(entry->location.epoch);
    if (failed != failures_.end() && failed->second.awaits_check) continue;
    if (context_.commit.obstacles().is_lost(*entry)) continue;
    run_ = {id, *entry};
    return true;
  }
  return false;
}

void Unfolder::read(std::size_t size_bytes) {
  const segments::Location& at = run_.entry.location;
  asked_bytes_ = std::min(size_bytes, segments::run_bytes_max(run_.entry.folded));
  reader_.read(segments::summary_name(at.epoch), at.offset, asked_bytes_);
}

void Unfolder::on_read(std::span<const std::byte> bytes) {
  const auto batches = segments::read_run(bytes, run_.entry);
  if (batches) return unfold(*batches);
  const std::size_t most = segments::run_bytes_max(run_.entry.folded);
  if (batches.error() == Errc::kTruncated && asked_bytes_ < most) return read(most);
  on_failure();
}

void Unfolder::unfold(const segments::RunBatches& batches) {
  failures_.erase(run_.entry.location.epoch);
  // The log may have been trimmed or cut during the read.
  group::Group* const group = context_.groups.find(run_.group);
  const auto position =
      group != nullptr ? group->index.position_of(run_.entry.first_index) : std::nullopt;
  if (!position) return;
  const auto& entry = group->index.batch(*position);
  if (entry.spans || entry.folded != run_.entry.folded ||
      entry.header_checksum != run_.entry.header_checksum ||
      entry.location.epoch != run_.entry.location.epoch) {
    return;
  }
  group->index.unfold(*position, batches.entries);
  context_.groups.on_unfolded(*group);
  run_.unfolded_ns = context_.io.now_ns();
  unfolded_.push_back(run_);
  unfolded_batches_ += run_.entry.folded;
  context_.on_readable();
}

/// The summary is made anew from its segment. If that does not help, both are damaged.
void Unfolder::on_failure() {
  reader_.close();
  const Epoch epoch = run_.entry.location.epoch;
  if (!context_.commit.log().has_records(epoch)) return;
  Failures& failures = failures_[epoch];
  if (++failures.count < kRunFailuresMax) {
    failures.awaits_check = true;
    return scrubber_.check_now(epoch,
                               [this, epoch](const auto* summary) { on_checked(epoch, summary); });
  }
  const std::string what = segments::segment_name(epoch) + " in " + context_.directory +
                           " and its summary are both damaged; ";
  if (context_.can_rejoin && context_.can_rejoin()) {
    keeper_.discard(epoch);
    return context_.fail(
        what + "start the node again, and it gets the entries from there on from the other nodes");
  }
  // The summary is all that lets the node start, and serve its other entries.
  failures.count = 0;
  context_.commit.obstacles().give_up(run_.entry);
  Notice notice(Notice::Level::kError, "entries_unrepairable",
                what + "entries " + std::to_string(run_.entry.first_index.value()) + " to " +
                    std::to_string(run_.entry.last_index().value()) +
                    " cannot be read until they are trimmed");
  notice.groups = std::to_string(run_.group.value());
  context_.tell(std::move(notice));
}

void Unfolder::on_checked(Epoch epoch, const segments::SummaryBuilder* summary) {
  failures_[epoch].awaits_check = false;
  if (summary == nullptr) return;
  remade_epoch_ = epoch;
  remade_ = summary->build(context_.commit.log().options(), /*sealed=*/true).file;
}

void Unfolder::tick() {
  reader_.tick();
  context_.commit.obstacles().forget_lost(
      [this](Epoch epoch) { return !context_.commit.log().has_records(epoch); });
  if (!remade_.empty() && !context_.commit.log().has_records(remade_epoch_)) {
    remade_ = std::vector<std::byte>();
  }
  const std::uint64_t now_ns = context_.io.now_ns();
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
