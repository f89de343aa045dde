#include "engine/simulator/shadow_log.h"

#include <algorithm>

#include "engine/codec/decompressor.h"
#include "engine/group/groups.h"
#include "wire/control.h"
#include "wire/data_count.h"

namespace sluice::sim {
namespace {
std::string at(GroupId group, Index index) {
  return "group " + std::to_string(group.value()) + " index " + std::to_string(index.value());
}
}  // namespace

Index ShadowLog::last_index(GroupId group) const {
  const auto& batches = logs_[group.value()].batches;
  return batches.empty() ? Index{} : batches.back().last();
}

const ShadowLog::Batch* ShadowLog::last(GroupId group) const {
  const auto& batches = logs_[group.value()].batches;
  return batches.empty() ? nullptr : &batches.back();
}

const ShadowLog::Batch* ShadowLog::find(GroupId group, Index index) const {
  const auto& batches = logs_[group.value()].batches;
  if (batches.empty() || index == Index{} || index > batches.back().last()) return nullptr;
  const auto after = std::ranges::upper_bound(batches, index, {}, &Batch::first);
  return &*(after - 1);
}

void ShadowLog::append(GroupId group, BatchView view, Term committed_in, const std::string& who) {
  Log& log = logs_[group.value()];
  Batch batch;
  batch.first = view.first_index();
  batch.count = view.entry_count();
  batch.term = view.term();
  batch.committed_in = committed_in;
  batch.checksum = view.header_checksum();
  batch.data = view.kind() == BatchKind::kData;
  world_.mix(batch.checksum);
  if (!log.batches.empty() && view.previous_checksum() != log.batches.back().checksum) {
    world_.report(who + " committed " + at(group, batch.first) +
                  ", which does not follow what was committed before");
  }
  Index index = batch.first;
  batch.producer = view.producer();
  if (batch.data) {
    codec::Decompressor decompressor;
    const Result<BatchView> plain = decompressor.plain(view);
    if (!plain)
      return world_.report(who + " committed " + at(group, index) + ", which does not decompress");
    std::vector<std::span<const std::byte>> entries(plain->begin(), plain->end());
    if (view.is_atomic()) entries = {view.payload()};
    for (const auto entry : entries) {
      const auto uid = uid_of(entry);
      if (!uid) {
        world_.report(who + " committed bytes at " + at(group, index) + " that nobody appended");
        return;
      }
      if (refused_.contains(*uid)) {
        world_.report(who + " committed " + at(group, index) + ", whose client was told 'refused'");
      }
      if (!places_.try_emplace(*uid, Place{group, index, batch.term}).second) {
        world_.report(who + " committed at " + at(group, index) +
                      " an entry that was committed before at " +
                      at(group, places_.at(*uid).index));
      }
      batch.uids.push_back(*uid);
      ++entries_;
      index = index.next();
    }
    check_condition(log, batch, who);
    log.data_batches = log.batches.size() + 1;
  }
  if (view.kind() == BatchKind::kTrim) {
    log.trimmed = std::max(log.trimmed, trim_target(view));
  }
  check_sequence(log, view, who);
  count(log, batch, view, who);
  log.batches.push_back(std::move(batch));
}

void ShadowLog::count(Log& log, Batch& batch, BatchView view, const std::string& who) {
  batch.data_before = log.data_entries;
  if (batch.data) log.data_entries += batch.count;
  const auto marked = marked_count(view);
  if (!marked) return;
  const bool is_right =
      log.trimmed == Index(1) ? *marked == log.data_entries : *marked >= log.data_entries;
  if (!is_right || log.count_mark != Index{}) {
    world_.report(who + " committed a wrong or a second count mark at " +
                  at(view.group(), batch.first));
  }
  log.count_mark = batch.first;
  log.count_excess = *marked - log.data_entries;
}

std::optional<std::uint64_t> ShadowLog::count_before(GroupId group, Index index) const {
  const Log& log = logs_[group.value()];
  if (log.count_mark == Index{}) return std::nullopt;
  const Batch* const batch = find(group, index);
  if (batch == nullptr) return log.count_excess + log.data_entries;
  return log.count_excess + batch->data_before + (batch->data ? index - batch->first : 0);
}

void ShadowLog::check_condition(const Log& log, const Batch& batch, const std::string& who) {
  const auto found = conditions_.find(batch.uids.front());
  if (found == conditions_.end()) return;
  const client::Condition& condition = found->second;
  const Batch* const before = log.data_batches == 0 ? nullptr : &log.batches[log.data_batches - 1];
  bool holds = false;
  if (condition.kind == client::Condition::Kind::kLastIsMine) {
    holds = before != nullptr && before->producer == batch.producer;
  } else {
    holds = condition.index == (before == nullptr ? Index{} : before->last()) &&
            condition.term == (before == nullptr ? Term{} : before->term);
  }
  if (!holds) {
    world_.report(who + " committed an entry at " + std::to_string(batch.first.value()) +
                  " that may not stand behind what was there (S93)");
  }
}

void ShadowLog::check_sequence(Log& log, BatchView view, const std::string& who) {
  const std::uint64_t id = view.producer().value();
  const std::uint64_t first = view.first_sequence().value();
  const std::uint16_t epoch = view.producer_epoch().value();
  if (epoch != 0) {
    Log::Epoch& newest = log.epochs[id];
    const bool begins = view.kind() == BatchKind::kEpoch;
    const bool right =
        begins ? epoch > newest.number : epoch == newest.number && first == newest.next_sequence;
    if (!right) {
      world_.report(who + " committed sequence " + std::to_string(first) + " of epoch " +
                    std::to_string(epoch) + " of writer " + std::to_string(id) +
                    "; its epoch was " + std::to_string(newest.number) + ", the next sequence " +
                    std::to_string(newest.next_sequence) + " (S95)");
    }
    newest = {epoch, begins ? first : first + view.entry_count()};
    return;
  }
  if (view.producer() != kNoProducer) {
    auto& next = log.next_sequence.try_emplace(view.producer().value(), 1).first->second;
    if (view.first_sequence().value() != next) {
      world_.report(who + " committed sequence " + std::to_string(view.first_sequence().value()) +
                    " of producer " + std::to_string(id) + " at index " +
                    std::to_string(view.first_index().value()) + "; its next was " +
                    std::to_string(next));
    }
    next = first + view.entry_count();
  }
}

void ShadowLog::acknowledged(const Place& place, Uid uid, const std::string& who) {
  ++acknowledgements_;
  Index& acknowledged_to = logs_[place.group.value()].acknowledged_to;
  acknowledged_to = std::max(acknowledged_to, place.index);
  const auto found = places_.find(uid);
  if (found == places_.end()) {
    world_.report(who + ": " + at(place.group, place.index) +
                  " was acknowledged and is not committed");
    return;
  }
  const Place& is = found->second;
  if (place.index == Index{}) return;  // it landed, and where is forgotten
  if (is.group != place.group || is.index != place.index || is.term != place.term) {
    world_.report(who + ": acknowledged at " + at(place.group, place.index) + " term " +
                  std::to_string(place.term.value()) + ", but it stands at " +
                  at(is.group, is.index) + " term " + std::to_string(is.term.value()));
  }
}

void ShadowLog::refused(Uid uid, const std::string& who) {
  refused_.insert(uid);
  if (const auto found = places_.find(uid); found != places_.end()) {
    world_.report(who + ": the client was told 'refused', but the entry is committed at " +
                  at(found->second.group, found->second.index));
  }
}

void ShadowLog::was_read(GroupId group, Index index, Term term, bool internal,
                         std::span<const std::byte> data, const std::string& who) {
  ++reads_;
  const Batch* batch = find(group, index);
  if (batch == nullptr) {
    world_.report(who + " read " + at(group, index) + ", which is not committed");
    return;
  }
  if (term != batch->term || internal == batch->data) {
    world_.report(who + " read another entry at " + at(group, index) + " than was committed");
    return;
  }
  if (internal) return;
  const auto uid = uid_of(data);
  if (!uid || *uid != batch->uids[static_cast<std::size_t>(index - batch->first)]) {
    world_.report(who + " read other bytes at " + at(group, index) + " than were committed");
  }
}

const ShadowLog::Place* ShadowLog::place_of(Uid uid) const {
  const auto found = places_.find(uid);
  return found == places_.end() ? nullptr : &found->second;
}

}  // namespace sluice::sim
