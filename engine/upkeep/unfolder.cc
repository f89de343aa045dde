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

Unfolder::Unfolder(Context& context, IndexKeeper& keeper, Scrubber& scrubber)
    : context_(context),
      keeper_(keeper),
      scrubber_(scrubber),
      batches_max_(unfolded_batches_max(context.commit.log().options())) {}

void Unfolder::pump() {
  do {
    if (stopping_ || paused_ || !gone() || unfolded_batches_ >= 2 * batches_max_ || !choose())
      return;
  } while (unfold_remade());
  used_ = true;
  scrubber_.note_reader();
  filled_ = 0;
  if (run_.entry.location.epoch == open_epoch_) return read();
  close();
  path_ = storage::index_directory(context_.directory) + "/" +
          segments::summary_name(run_.entry.location.epoch);
  context_.io.open(opened_, path_.c_str(), {.read_only = true});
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
    const auto failed = failures_.find(entry->location.epoch);
    if (failed != failures_.end() && failed->second.awaits_check) continue;
    if (context_.commit.obstacles().is_lost(*entry)) continue;
    run_ = {id, *entry};
    return true;
  }
  return false;
}

void Unfolder::on_opened(std::int32_t result) {
  if (result < 0) return on_failure(-result);
  file_ = static_cast<io::Handle>(result);
  open_epoch_ = run_.entry.location.epoch;
  if (!stopping_) read();
}

void Unfolder::read() {
  const std::size_t most = segments::run_bytes_max(run_.entry.folded);
  bytes_.resize(filled_ > 0 ? most : std::min(most, (run_.entry.folded + 2u) * kUsualBytesOfBatch));
  context_.io.read(read_, file_, std::span(bytes_).subspan(filled_),
                   std::uint64_t{run_.entry.location.offset} + filled_);
}

void Unfolder::on_read(std::int32_t result) {
  if (stopping_) return;
  if (result <= 0) return on_failure(-result);
  filled_ += static_cast<std::size_t>(result);
  const auto batches = segments::read_run(std::span(bytes_).first(filled_), run_.entry);
  if (batches) return unfold(*batches);
  const bool is_longer =
      batches.error() == Errc::kTruncated && filled_ < segments::run_bytes_max(run_.entry.folded);
  is_longer ? read() : on_failure(0);
}

void Unfolder::unfold(const segments::RunBatches& batches) {
  failures_.erase(run_.entry.location.epoch);
  // The log may have been trimmed or cut during the read.
  group::Group* const group = context_.groups.find(run_.group);
  const auto position =
      group != nullptr ? group->index.position_of(run_.entry.first_index) : std::nullopt;
  if (!position) return;
  const auto& entry = group->index.batch(*position);
  if (entry.folded != run_.entry.folded || entry.header_checksum != run_.entry.header_checksum ||
      entry.location.epoch != run_.entry.location.epoch) {
    return;
  }
  group->index.unfold(*position, batches.entries);
  run_.unfolded_ns = context_.io.now_ns();
  unfolded_.push_back(run_);
  unfolded_batches_ += run_.entry.folded;
  context_.on_readable();
}

/// The summary is made anew from its segment. If that does not help, both are damaged.
void Unfolder::on_failure(int error) {
  close();
  const Epoch epoch = run_.entry.location.epoch;
  if (stopping_ || !context_.commit.log().has_records(epoch)) return;
  if (storage::is_passing(error)) {
    context_.commit.files().files().close_idle();
    paused_ = true;
    return;
  }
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
  paused_ = false;
  if (!remade_.empty() && !context_.commit.log().has_records(remade_epoch_)) {
    remade_ = std::vector<std::byte>();
  }
  if (!std::exchange(used_, false) && gone()) close();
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

void Unfolder::close() {
  if (file_ != io::Handle::kNone) context_.io.close(file_);
  file_ = io::Handle::kNone;
  open_epoch_ = Epoch{};
}

}  // namespace sluice::upkeep
