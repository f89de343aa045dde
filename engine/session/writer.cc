#include "engine/session/writer.h"

#include <algorithm>
#include <span>
#include <utility>

namespace sluice::session {

using client::AppendOutcome;
using client::Condition;
using client::LastEntry;
using client::Producer;

namespace {

/// Returns true if an entry was refused only because an earlier one ended the epoch.
bool has_epoch_ended(Errc code) {
  return code == Errc::kSequenceGap || code == Errc::kFenced || code == Errc::kUnknownProducer;
}

bool is_same_entry(const LastEntry& wanted, const LastEntry& found) {
  return wanted.index == found.index && (wanted.term == Term(0) || wanted.term == found.term);
}

Condition condition_for(const LastEntry& last) {
  return {Condition::Kind::kLastIs, last.index, last.term};
}

}  // namespace

Writer::Writer(Cluster& cluster, GroupId group, AfterFailure after_failure)
    : cluster_(cluster),
      group_(group),
      after_failure_(after_failure),
      producer_({.group = group, .timeout_ms = cluster.timeout_ms()},
                [&cluster] { return cluster.io().random(); }) {}

void Writer::append(std::string data, Done<Index> done, const client::EntryOptions& options) {
  Pending entry{.data = std::move(data), .done = std::move(done), .options = options};
  const auto& last = options.if_last;
  if (last && (last->term != Term(0) || last->index == Index(0))) {
    entry.condition = condition_for(*last);
  }
  add(std::move(entry));
}

void Writer::append_many(std::string data, std::vector<std::size_t> sizes,
                         Done<std::vector<Index>> done) {
  SLUICE_CHECK(!sizes.empty());
  auto many = std::make_unique<Many>(Many{.sizes = std::move(sizes), .done = std::move(done)});
  many->indexes.resize(many->sizes.size());
  add({.data = std::move(data), .many = std::move(many)});
}

void Writer::add(Pending entry) {
  entry.deadline_ms = cluster_.turn_ms() + cluster_.timeout_ms();
  entry.number = calls_made_++;
  waiting_.push_back(std::move(entry));
}

bool Writer::has_finished(std::uint64_t count) const {
  const List& oldest = sent_.empty() ? waiting_ : sent_;
  return oldest.empty() || oldest.front().number >= count;
}

bool Writer::idle() const {
  return sent_.empty() && waiting_.empty() && producer_.state() != Producer::State::kBeginning;
}

void Writer::step() {
  if (producer_.state() == Producer::State::kOpen) {
    for (finish_stopped(); !waiting_.empty() && prepare(waiting_.front()); finish_stopped()) {
      const auto entry = waiting_.begin();
      SLUICE_CHECK(sent_.empty() ||
                   sent_.back().number < entry->number);  // in the order of the calls
      sent_.splice(sent_.end(), waiting_, entry);
      entry->many ? send_many(entry) : send(entry);
    }
    return;
  }
  // Entries expire only between two tries, so that they fail with the reason of the last one.
  if (!producer_.can_begin() && producer_.state() != Producer::State::kFailed) return;
  waiting_.splice(waiting_.begin(), sent_);
  expire(producer_.code() == Errc::kOk ? Errc::kUnreachable : producer_.code());
  finish_stopped();
  if (!waiting_.empty() && cluster_.turn_ms() >= retry_at_ms_) begin();
}

void Writer::expire(Errc code) {
  while (!waiting_.empty() && waiting_.front().deadline_ms <= cluster_.turn_ms()) {
    finish(waiting_, waiting_.begin(), cluster_.failure(group_, code));
  }
}

void Writer::finish_stopped() {
  while (!waiting_.empty() && waiting_.front().is_stopped) {
    finish(
        waiting_, waiting_.begin(),
        refusal(Errc::kSequenceGap, cluster_.name_of(group_) + ": an earlier append has failed"));
  }
}

void Writer::begin() {
  producer_.begin(cluster_.client(), tag_of<AppendOutcome>([this](const AppendOutcome& outcome) {
                    producer_.take_begin(outcome);
                    if (producer_.state() != Producer::State::kFailed) return;
                    retry_at_ms_ = cluster_.turn_ms() + kRetryMs;
                    const auto failure = explain(outcome.code);
                    if (failure.error().is_temporary()) return;
                    while (!waiting_.empty()) finish(waiting_, waiting_.begin(), failure);
                  }));
}

/// Returns true if the entry can be sent now. The leader compares index and term, so a condition
/// without a term waits for the earlier entries, and then for the end of the log.
bool Writer::prepare(Pending& entry) {
  if (!entry.options.if_last || entry.condition.kind != Condition::Kind::kNone) return true;
  if (!sent_.empty() || asks_end_) return false;
  if (last_ && is_same_entry(*entry.options.if_last, *last_)) {
    entry.condition = condition_for(*last_);
    return true;
  }
  asks_end_ = true;
  cluster_.client().log_end(tag_of<client::LogEndOutcome>([this](const auto& end) { on_end(end); }),
                            {.group = group_, .timeout_ms = cluster_.timeout_ms()});
  return false;
}

void Writer::on_end(const client::LogEndOutcome& end) {
  SLUICE_CHECK(asks_end_ && sent_.empty() && !waiting_.empty());
  asks_end_ = false;
  const auto entry = waiting_.begin();
  if (end.code != Errc::kOk) {
    finish(waiting_, entry, cluster_.failure(group_, end.code));
    return expire(end.code);
  }
  last_ = {end.data_index, end.data_term};
  if (!is_same_entry(*entry->options.if_last, *last_)) finish(waiting_, entry, conflict(*entry));
}

void Writer::send(List::iterator entry) {
  const auto tag =
      tag_of<AppendOutcome>([this, entry](const AppendOutcome& outcome) { take(entry, outcome); });
  const auto data = std::as_bytes(std::span(entry->data));
  const client::EntryOptions& options = entry->options;
  if (options.records == 0) return producer_.append(cluster_.client(), tag, data, entry->condition);
  producer_.append_atomic(cluster_.client(), tag, data, options.records, options.codec,
                          entry->condition);
}

void Writer::send_many(List::iterator entry) {
  Many& many = *entry->many;
  const std::size_t first = std::exchange(many.appended, many.sizes.size());
  many.open = many.sizes.size() - first;
  auto rest = std::as_bytes(std::span(entry->data));
  for (std::size_t at = 0; at < many.sizes.size(); rest = rest.subspan(many.sizes[at++])) {
    if (at < first) continue;
    const auto tag = tag_of<AppendOutcome>(
        [this, entry, at](const AppendOutcome& outcome) { take_one_of_many(entry, at, outcome); });
    producer_.append(cluster_.client(), tag, rest.first(many.sizes[at]));
  }
}

void Writer::take(List::iterator entry, const AppendOutcome& outcome) {
  producer_.take(outcome);
  if (outcome.status == client::Status::kOk) {
    if (outcome.index != Index(0)) {
      last_ = {outcome.index + (std::max(entry->options.records, 1u) - 1), outcome.term};
    }
    return finish(sent_, entry, outcome.index);
  }
  const bool unknown = outcome.status == client::Status::kUnknown;
  if (!unknown && outcome.code == Errc::kConflict && entry->options.if_last) {
    return take_conflict(entry, outcome);
  }
  if (unknown || !has_epoch_ended(outcome.code)) {
    finish(sent_, entry, explain(outcome.code, unknown));
  }
}

/// The answer names a committed end. Unless that is beyond the wanted one, the obstacle may be an
/// entry that never commits, or the leader may be outdated. Then prepare() asks a majority.
void Writer::take_conflict(List::iterator entry, const AppendOutcome& outcome) {
  if (outcome.index > entry->options.if_last->index) {
    last_ = {outcome.index, outcome.term};
    return finish(sent_, entry, conflict(*entry));
  }
  last_.reset();
  entry->condition = {};
}

/// The log has no gaps, so the entries after a refused one are refused too.
void Writer::take_one_of_many(List::iterator entry, std::size_t at, const AppendOutcome& outcome) {
  producer_.take(outcome);
  Many& many = *entry->many;
  SLUICE_CHECK(many.open > 0);
  many.unknown |= outcome.status == client::Status::kUnknown;
  if (outcome.status == client::Status::kOk) {
    many.indexes[at] = outcome.index;
  } else if (at < many.appended) {
    many.appended = at;
    many.code = outcome.code;
  }
  if (--many.open > 0) return;
  if (many.appended == many.sizes.size()) return finish(sent_, entry, many.indexes.back());
  if (many.unknown || !has_epoch_ended(many.code)) {
    finish(sent_, entry, explain(many.code, many.unknown));
  }
}

std::unexpected<Error> Writer::explain(Errc code, bool unknown) const {
  return cluster_.failed_change(group_, code, unknown);
}

std::unexpected<Error> Writer::conflict(const Pending& entry) const {
  const auto text = [](const LastEntry& last) {
    const std::string index = std::to_string(last.index.value());
    return last.term == Term(0) ? index : index + " of term " + std::to_string(last.term.value());
  };
  return refusal(Errc::kConflict, cluster_.name_of(group_) + ": the last entry is " + text(*last_) +
                                      ", not " + text(*entry.options.if_last));
}

void Writer::finish(List& list, List::iterator entry, Outcome<Index> outcome) {
  if (!outcome && !entry->is_stopped && after_failure_ == AfterFailure::kStop) {
    for (List* const each : {&sent_, &waiting_}) {
      for (Pending& other : *each) other.is_stopped |= other.number > entry->number;
    }
  }
  Done<Index> done = std::move(entry->done);
  const std::unique_ptr<Many> many = std::move(entry->many);
  list.erase(entry);
  if (!many) return done(std::move(outcome));
  if (outcome) return many->done(std::move(many->indexes));
  many->indexes.resize(many->appended);
  outcome.error().appended = std::move(many->indexes);
  many->done(std::unexpected(std::move(outcome.error())));
}

}  // namespace sluice::session
