#include "engine/upkeep/scrubber.h"

#include <algorithm>
#include <array>
#include <cstring>
#include <utility>

#include "engine/storage/index_files.h"
#include "segments/names.h"

namespace sluice::upkeep {
namespace {

constexpr double kScrubBytesPerSMax = 128 << 20;
/// A pass under load takes this part of the period.
constexpr double kPassShare = 0.8;
constexpr std::uint64_t kSavePauseNs = 60 * kSecondNs;
/// Each try reads a whole segment.
constexpr std::uint64_t kUnwrittenPauseNs = 5 * kSecondNs;

/// The file has the epoch of the next segment, and its complement as a check.
using Place = std::array<std::uint64_t, 2>;

Epoch place_in(std::span<const std::byte> file) {
  Place place{};
  if (file.size() == sizeof place) std::memcpy(place.data(), file.data(), sizeof place);
  return Epoch(place[0] == ~place[1] ? place[0] : 0);
}

}  // namespace

Scrubber::Scrubber(Context& context, FileQueue& files, IndexKeeper& keeper,
                   std::span<const std::byte> progress)
    : context_(context),
      files_(files),
      keeper_(keeper),
      log_(context.commit.log()),
      next_look_ns_(context.io.now_ns()),
      saved_place_(place_in(progress)),
      saved_ns_(next_look_ns_),
      verified_ns_(next_look_ns_) {}

void Scrubber::tick() {
  const std::uint64_t now_ns = context_.io.now_ns();
  if (now_ns >= next_look_ns_) {
    next_look_ns_ = now_ns + kSecondNs;
    find_missing_summaries();
    // The cleaner takes only sealed segments, and the next chunk begins a new one.
    if (log_.active_is_damaged() && !context_.commit.full()) context_.commit.write_mark();
  }
  make_unwritten_summary();
  // The period can change at any time. The elections of a start come before the first pass.
  const std::uint64_t period_ns = context_.config.scrub_period_ns;
  if (!pass_ && period_ns != 0 && now_ns >= verified_ns_ + (is_verified_ ? period_ns : kSecondNs))
    begin_pass();
  set_need();
  advance();
}

void Scrubber::check_now(Epoch epoch, Done done) { urgent_.push_back({epoch, std::move(done)}); }

void Scrubber::find_missing_summaries() {
  std::erase_if(damaged_, [this](const auto& each) { return !log_.has_chunks(each.first); });
  std::erase_if(unwritten_, [this](Epoch epoch) { return !log_.has_chunks(epoch); });
  if (!urgent_.empty() || stores_ || context_.commit.full()) return;
  const segments::SegmentTable& table = log_.segments();
  for (std::size_t i = 0; i < table.size() && !keeper_.builds(table.at(i).epoch); ++i) {
    const Epoch epoch = table.at(i).epoch;
    if (!table.at(i).summarized && log_.has_chunks(epoch) && !damaged_.contains(epoch)) {
      unwritten_.insert(epoch);
    }
  }
}

/// One at a time, so that no reader waits behind many.
void Scrubber::make_unwritten_summary() {
  if (unwritten_.empty() || !urgent_.empty() || stores_ || context_.commit.full() ||
      context_.io.now_ns() < next_write_ns_) {
    return;
  }
  check_now(unwritten_.extract(unwritten_.begin()).value(), {});
}

std::optional<std::uint64_t> Scrubber::damage_in(Epoch epoch) const {
  const auto found = damaged_.find(epoch);
  return found != damaged_.end() ? std::optional(found->second) : std::nullopt;
}

void Scrubber::on_files_removed() {
  next_write_ns_ = 0;
  const segments::SegmentTable& table = log_.segments();
  for (std::size_t i = 0; i < table.size(); ++i) {
    if (table.at(i).summarized && table.at(i).has_chunks()) unwritten_.insert(table.at(i).epoch);
  }
}

void Scrubber::begin_pass() {
  pass_ = {.began_ns = context_.io.now_ns(),
           .is_whole = saved_place_ == Epoch{},
           .next = saved_place_,
           .last = {}};
  const segments::SegmentTable& table = log_.segments();
  for (std::size_t i = 0; i < table.size(); ++i) {
    // A stub is written again, which costs no more than to verify it.
    if (table.at(i).stands_to != Epoch{}) log_.condemn(table.at(i).epoch);
    if (table.at(i).epoch < pass_->next || !log_.has_chunks(table.at(i).epoch)) continue;
    pass_->last = table.at(i).epoch;
    pass_->bytes += table.at(i).file_bytes;
  }
  damaged_.clear();
}

void Scrubber::end_pass() {
  // The rest of an earlier process's pass is followed by a whole one.
  if (pass_->is_whole) {
    verified_ns_ = pass_->began_ns;
    is_verified_ = true;
  }
  pass_.reset();
  if (saved_place_ != Epoch{}) save_place(Epoch{});
}

void Scrubber::set_need() {
  double bytes_per_s = 0;
  if (!urgent_.empty()) {
    bytes_per_s = kScrubBytesPerSMax;
  } else if (pass_ && context_.config.scrub_period_ns != 0) {
    const double period_s = static_cast<double>(context_.config.scrub_period_ns) / kSecondNs;
    const double needed = static_cast<double>(pass_->bytes) / (kPassShare * period_s);
    const double passed_s = static_cast<double>(context_.io.now_ns() - pass_->began_ns) / kSecondNs;
    if (static_cast<double>(pass_->bytes_done) < needed * passed_s)
      bytes_per_s = needed / kPassShare;
  }
  flow_.set_need(std::min(bytes_per_s, kScrubBytesPerSMax));
}

void Scrubber::advance() {
  if (stopping_ || stores_ || !gone()) return;
  if (check_ && check_->state() != SegmentCheck::State::kReading) return end_check();
  if (!check_ && !pass_ && urgent_.empty()) return;
  if (!flow_.may_begin(context_.io.now_ns())) return;
  if ((!check_ && !begin_check()) || check_->pauses()) return;
  const std::size_t bytes = check_->step();
  flow_.charge(bytes);
  bytes_read_ += bytes;
}

bool Scrubber::begin_check() {
  while (!urgent_.empty() && !log_.has_chunks(urgent_.front().epoch)) {
    const Urgent gone = std::move(urgent_.front());
    urgent_.pop_front();
    if (gone.done) gone.done(nullptr);
  }
  if (context_.config.scrub_period_ns == 0) pass_.reset();
  check_is_urgent_ = !urgent_.empty();
  const segments::SegmentInfo* segment =
      check_is_urgent_ ? log_.segments().find(urgent_.front().epoch) : nullptr;
  const segments::SegmentTable& table = log_.segments();
  for (std::size_t i = 0; segment == nullptr && pass_ && i < table.size(); ++i) {
    const segments::SegmentInfo& each = table.at(i);
    if (each.epoch < pass_->next || each.epoch > pass_->last || each.damaged) continue;
    if (log_.has_chunks(each.epoch)) segment = &each;
  }
  if (segment == nullptr && pass_) end_pass();
  if (segment == nullptr || segment->first_seq > log_.durable_seq()) return false;
  // A check must not be destroyed inside its own handler.
  check_ = std::make_unique<SegmentCheck>(context_, *segment,
                                          std::min(segment->last_seq, log_.durable_seq()), [this] {
                                            if (check_->state() == SegmentCheck::State::kReading)
                                              advance();
                                          });
  return true;
}

void Scrubber::end_check() {
  using State = SegmentCheck::State;
  const std::unique_ptr<SegmentCheck> check = std::move(check_);
  if (check->state() == State::kPostponed) return;
  const Epoch epoch = check->epoch();
  // A disk can return wrong bytes once. The next check is of the same segment.
  const bool has_wrong_bytes = check->state() == State::kDamaged && !check->is_unreadable();
  if (has_wrong_bytes && std::exchange(suspect_, epoch) != epoch) return;
  if (suspect_ == epoch) suspect_ = Epoch{};
  // What was read of a segment that is gone meanwhile means nothing.
  const segments::SegmentInfo* const segment =
      log_.has_chunks(epoch) ? log_.segments().find(epoch) : nullptr;
  Done done;
  if (check_is_urgent_) {
    done = std::move(urgent_.front().done);
    urgent_.pop_front();
  } else {
    pass_->next = epoch.next();
    pass_->bytes_done += segment != nullptr ? segment->file_bytes : check->offset();
    if (context_.io.now_ns() - saved_ns_ >= kSavePauseNs) save_place(pass_->next);
  }
  if (segment != nullptr && check->state() != State::kIntact && !segment->damaged) {
    // The file of a dead one may just have become a stub.
    if (!segment->dead()) {
      context_.tell({Notice::Level::kWarning, "segment_damaged",
                     segments::segment_name(epoch) + " is damaged at offset " +
                         std::to_string(check->offset()) + "; its entries move to a new segment"});
    }
    log_.condemn(epoch);
  }
  const bool is_damaged = segment != nullptr && check->state() == State::kDamaged;
  if (is_damaged) damaged_[epoch] = check->offset();
  const bool has_summary = segment != nullptr && !is_damaged && !keeper_.builds(epoch) &&
                           check->summary().last_seq() == segment->last_seq;
  if (done) done(has_summary ? &check->summary() : nullptr);
  if (has_summary && check_is_urgent_) unwritten_.insert(epoch);
  if (!has_summary || context_.commit.full()) return;
  stores_ = true;
  unwritten_.erase(epoch);
  keeper_.store(check->summary(), [this, epoch](bool succeeded) {
    stores_ = false;
    if (succeeded) return;
    unwritten_.insert(epoch);
    next_write_ns_ = context_.io.now_ns() + kUnwrittenPauseNs;
  });
}

void Scrubber::save_place(Epoch next) {
  saved_place_ = next;
  saved_ns_ = context_.io.now_ns();
  if (next == Epoch{}) return files_.remove(files_.path_of(storage::kScrubFileName));
  if (context_.commit.full()) return;
  const Place place{next.value(), ~next.value()};
  const auto bytes = std::as_bytes(std::span(place));
  files_.write(storage::kScrubFileName, {bytes.begin(), bytes.end()});
}

void Scrubber::read(Figures& figures) const {
  figures.add(Figure::kBytesScrubbed, bytes_read_);
  figures.add(Figure::kScrubBytes, pass_ ? pass_->bytes : 0);
  figures.add(Figure::kScrubBytesDone, pass_ ? std::min(pass_->bytes_done, pass_->bytes) : 0);
  figures.add(Figure::kScrubAgeNs, context_.io.now_ns() - verified_ns_);
}

}  // namespace sluice::upkeep
