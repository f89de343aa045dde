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

void Writer::append(Append& entry) {
  if (entry.if_last) {
    const LastEntry& last = entry.if_last->wanted;
    if (last.term != Term(0) || last.index == Index(0))
      entry.if_last->condition = condition_for(last);
  }
  if (entry.many) entry.many->indexes.resize(entry.many->parts.size());
  entry.writer_ = this;
  entry.is_stopped_ = false;
  entry.deadline_ms_ = cluster_.turn_ms() + cluster_.timeout_ms();
  entry.number_ = calls_made_++;
  waiting_.push_back(entry);
}

void Writer::append(std::string data, Done<Index> done) {
  append(single_append(std::move(data),
                       [own = std::move(done)](Outcome<client::Written> written) mutable {
                         written ? own(written->first) : own(std::unexpected(written.error()));
                       }));
}

bool Writer::has_finished(std::uint64_t count) const {
  const List& oldest = sent_.empty() ? waiting_ : sent_;
  return oldest.empty() || oldest.front()->number_ >= count;
}

bool Writer::idle() const {
  return sent_.empty() && waiting_.empty() && producer_.state() != Producer::State::kBeginning;
}

void Writer::step() {
  if (producer_.state() == Producer::State::kOpen) {
    for (finish_stopped(); !waiting_.empty() && prepare(*waiting_.front()); finish_stopped()) {
      Append& entry = *waiting_.pop_front();
      // In the order of the calls.
      SLUICE_CHECK(sent_.empty() || sent_.back()->number_ < entry.number_);
      sent_.push_back(entry);
      entry.many ? send_many(entry) : send(entry);
    }
    return;
  }
  // Entries expire only between two tries, so that they fail with the reason of the last one.
  if (!producer_.can_begin() && producer_.state() != Producer::State::kFailed) return;
  for (Append* const newer = waiting_.front(); !sent_.empty();)
    waiting_.insert_before(newer, *sent_.pop_front());
  expire(producer_.code() == Errc::kOk ? Errc::kUnreachable : producer_.code());
  finish_stopped();
  if (!waiting_.empty() && cluster_.turn_ms() >= retry_at_ms_) begin();
}

void Writer::expire(Errc code) {
  while (!waiting_.empty() && waiting_.front()->deadline_ms_ <= cluster_.turn_ms()) {
    fail(waiting_, *waiting_.front(), cluster_.failure(group_, code));
  }
}

void Writer::finish_stopped() {
  while (Append* const entry = waiting_.front()) {
    if (!entry->is_stopped_ && !entry->is_behind_failure()) return;
    entry->is_stopped_ = true;
    fail(waiting_, *entry,
         refusal(Errc::kSequenceGap, cluster_.name_of(group_) + ": an earlier append has failed"));
  }
}

void Writer::begin() {
  producer_.begin(cluster_.client(), tag_of<AppendOutcome>([this](const AppendOutcome& outcome) {
                    producer_.take_begin(outcome);
                    if (producer_.state() != Producer::State::kFailed) return;
                    retry_at_ms_ = cluster_.turn_ms() + kRetryMs;
                    const auto failure =
                        cluster_.failed_change(group_, outcome.code, /*unknown=*/false);
                    if (failure.error().is_temporary()) return;
                    while (!waiting_.empty()) fail(waiting_, *waiting_.front(), failure);
                  }));
}

/// Returns true if the entry can be sent now. The leader compares index and term, so a condition
/// without a term waits for the earlier entries, and then for the end of the log.
bool Writer::prepare(Append& entry) {
  if (!entry.if_last || entry.if_last->condition.kind != Condition::Kind::kNone) return true;
  if (!sent_.empty() || asks_end_) return false;
  if (last_ && is_same_entry(entry.if_last->wanted, *last_)) {
    entry.if_last->condition = condition_for(*last_);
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
  Append& entry = *waiting_.front();
  if (end.code != Errc::kOk) {
    fail(waiting_, entry, cluster_.failure(group_, end.code));
    return expire(end.code);
  }
  last_ = {end.data_index, end.data_term};
  if (!is_same_entry(entry.if_last->wanted, *last_)) fail(waiting_, entry, conflict(entry));
}

void Writer::send(Append& entry) {
  static constexpr Condition kAlways{};
  const Condition& condition = entry.if_last ? entry.if_last->condition : kAlways;
  client::Client& client = cluster_.client();
  if (entry.records == 0) return producer_.append(client, entry.tag(), entry.bytes(), condition);
  producer_.append_atomic(client, entry.tag(), entry.bytes(), entry.records, entry.codec,
                          condition);
}

void Writer::send_many(Append& entry) {
  Append::Many& many = *entry.many;
  const std::size_t first = std::exchange(many.appended, many.parts.size());
  many.open = many.parts.size() - first;
  auto rest = entry.bytes();
  for (std::size_t at = 0; at < many.parts.size(); ++at) {
    Append::Part& part = many.parts[at];
    if (at >= first) producer_.append(cluster_.client(), part.tag(), rest.first(part.size_bytes));
    rest = rest.subspan(part.size_bytes);
  }
}

void Append::take(const AppendOutcome& outcome) { writer_->take(*this, outcome); }

void Append::Part::take(const AppendOutcome& outcome) {
  const auto at = static_cast<std::size_t>(this - of->many->parts.data());
  of->writer_->take_one_of_many(*of, at, outcome);
}

void Writer::take(Append& entry, const AppendOutcome& outcome) {
  producer_.take(outcome);
  if (outcome.status == client::Status::kOk) {
    if (outcome.index != Index(0)) {
      last_ = {outcome.index + (std::max(entry.records, 1u) - 1), outcome.term};
    }
    return succeed(entry, outcome.index);
  }
  const bool unknown = outcome.status == client::Status::kUnknown;
  if (!unknown && outcome.code == Errc::kConflict && entry.if_last) {
    return take_conflict(entry, outcome);
  }
  if (unknown || !has_epoch_ended(outcome.code)) {
    fail(sent_, entry, cluster_.failed_append(group_, outcome.code, unknown, entry.data.size()));
  }
}

/// The answer names a committed end. Unless that is beyond the wanted one, the obstacle may be an
/// entry that never commits, or the leader may be outdated. Then prepare() asks a majority.
void Writer::take_conflict(Append& entry, const AppendOutcome& outcome) {
  if (outcome.index > entry.if_last->wanted.index) {
    last_ = {outcome.index, outcome.term};
    return fail(sent_, entry, conflict(entry));
  }
  last_.reset();
  entry.if_last->condition = {};
}

/// The log has no gaps, so the entries after a refused one are refused too.
void Writer::take_one_of_many(Append& entry, std::size_t at, const AppendOutcome& outcome) {
  producer_.take(outcome);
  Append::Many& many = *entry.many;
  SLUICE_CHECK(many.open > 0);
  many.unknown |= outcome.status == client::Status::kUnknown;
  if (outcome.status == client::Status::kOk) {
    many.indexes[at] = outcome.index;
  } else if (at < many.appended) {
    many.appended = at;
    many.code = outcome.code;
  }
  if (--many.open > 0) return;
  if (many.appended == many.parts.size()) return succeed(entry, many.indexes.back());
  if (many.unknown || !has_epoch_ended(many.code)) {
    const std::size_t size_bytes = many.parts[many.appended].size_bytes;
    fail(sent_, entry, cluster_.failed_append(group_, many.code, many.unknown, size_bytes));
  }
}

std::unexpected<Error> Writer::conflict(const Append& entry) const {
  const auto text = [](const LastEntry& last) {
    const std::string index = std::to_string(last.index.value());
    return last.term == Term(0) ? index : index + " of term " + std::to_string(last.term.value());
  };
  return refusal(Errc::kConflict, cluster_.name_of(group_) + ": the last entry is " + text(*last_) +
                                      ", not " + text(entry.if_last->wanted));
}

void Writer::succeed(Append& entry, Index index) {
  sent_.remove(entry);
  entry.succeed({.first = index});
}

void Writer::fail(List& list, Append& entry, std::unexpected<Error> why) {
  if (!entry.is_stopped_ && after_failure_ == AfterFailure::kStop) {
    for (const List* const each : {&sent_, &waiting_}) {
      for (Append* other = each->front(); other != nullptr; other = List::after(*other))
        other->is_stopped_ |= other->number_ > entry.number_;
    }
  }
  list.remove(entry);
  if (entry.many) {
    entry.many->indexes.resize(entry.many->appended);
    why.error().appended = std::move(entry.many->indexes);
  }
  entry.fail(std::move(why.error()));
}

}  // namespace sluice::session
