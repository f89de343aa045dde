#include "tools/listeners/kafka/transactions/gate.h"

#include <algorithm>
#include <utility>

namespace sluice::kafka {

// --- a new leader --------------------------------------------------------------------------------

void TransactionGate::change_term(GroupId log, Term term) {
  leaderships_[log] = {term};
  host_.slot(log).is_led = term != Term{};
  if (const auto old = busy_.extract(log)) {
    for (Waiting& batch : old.mapped().waiting) batch.done(ErrorCode::kNotLeaderOrFollower);
  }
  if (term == Term{}) return;
  unread_[log] = term;
  if (!reads_) read_state();
}

/// Earlier leaders may have acted on a newer state than this node has.
void TransactionGate::read_state() {
  reads_ = !unread_.empty();
  if (!reads_) return;
  host_.read_state([this, logs = std::exchange(unread_, {})](bool is_read) mutable {
    if (!is_read) {
      unread_.merge(logs);
      return host_.retry_later([this] { read_state(); });
    }
    for (const auto& [log, term] : logs) on_read(log, term);
    read_state();
  });
}

void TransactionGate::on_read(GroupId log, Term term) {
  Leadership& now = leaderships_[log];
  if (now.term == term) follow(log, /*is_first=*/!std::exchange(now.has_read, true));
}

void TransactionGate::on_known(GroupId log) {
  if (leadership(log).has_read) follow(log, /*is_first=*/false);
}

void TransactionGate::follow(GroupId log, bool is_first) {
  const Term term = leadership(log).term;
  Busy& busy = busy_[log];
  busy.known = host_.slot(log).known();
  // A transaction that appears during the term has no batch yet. So its `from`, which can be old,
  // need not move the stable offset back.
  const std::int64_t hold_min = is_first ? 0 : host_.high_watermark(log);
  std::int64_t limit = kNoOffsetLimit;
  auto before = std::exchange(busy.progress, {});
  for (const auto& [producer_id, open] : busy.known->open) {
    busy.progress.insert(before.extract(open.number));
    Progress& progress =
        busy.progress.try_emplace(open.number, Progress{std::max(open.from, hold_min)})
            .first->second;
    limit = std::min(limit, progress.hold);
    if (open.decision != Decision::kNone && !std::exchange(progress.is_marking, true))
      mark({log, producer_id, open.number}, term, open.epoch, open.decision == Decision::kCommit);
  }
  if (host_.slot(log).set_limit(term, limit)) host_.wake_readers(log);

  for (Waiting& batch : std::exchange(busy.waiting, {})) {
    if (admits(batch.id, batch.producer, log)) {
      batch.done(ErrorCode::kNone);
    } else {
      busy.waiting.push_back(std::move(batch));
    }
  }
  if (busy.progress.empty() && busy.waiting.empty()) busy_.erase(log);
}

// --- batches -------------------------------------------------------------------------------------

const OpenTransaction* TransactionGate::find_open(ProducerName producer, GroupId log) const {
  const auto busy = busy_.find(log);
  if (busy == busy_.end() || busy->second.known == nullptr) return nullptr;
  const auto found = busy->second.known->open.find(producer.id);
  if (found == busy->second.known->open.end()) return nullptr;
  const OpenTransaction& open = found->second;
  return open.epoch == producer.epoch && open.decision == Decision::kNone ? &open : nullptr;
}

/// The answer changes only in follow(), which lets the waiting batches go first.
bool TransactionGate::admits(std::string_view id, ProducerName producer, GroupId log) const {
  const OpenTransaction* const open = find_open(producer, log);
  return open != nullptr && open->id == id;
}

Term TransactionGate::term_for(ProducerName producer, GroupId log) const {
  return find_open(producer, log) != nullptr ? leadership(log).term : Term{};
}

/// Usually this node is about to apply the partition's addition. Only a refusal needs the read.
void TransactionGate::wait(const std::string& id, ProducerName producer, GroupId log, bool adds,
                           std::move_only_function<void(ErrorCode)> done) {
  const Term term = leadership(log).term;
  if (term == Term{}) return done(ErrorCode::kNotLeaderOrFollower);
  const std::uint64_t serial = ++last_serial_;
  busy_[log].waiting.push_back({serial, id, producer, std::move(done)});
  const auto on_answer = [this, log, term, serial](std::optional<ErrorCode> error) {
    if (error == ErrorCode::kNone) on_read(log, term);
    const bool is_final = error && error != ErrorCode::kNone;
    refuse(log, serial, is_final ? *error : ErrorCode::kNotEnoughReplicas);
  };
  if (adds) return host_.add_partition(id, producer, log, on_answer);
  host_.check_batch(id, producer, log, on_answer);
}

/// Does nothing if the batch does not wait any more.
void TransactionGate::refuse(GroupId log, std::uint64_t serial, ErrorCode error) {
  const auto busy = busy_.find(log);
  if (busy == busy_.end()) return;
  std::list<Waiting>& waiting = busy->second.waiting;
  const auto batch = std::ranges::find(waiting, serial, &Waiting::serial);
  if (batch == waiting.end()) return;
  batch->done(error);
  waiting.erase(batch);
}

// --- markers -------------------------------------------------------------------------------------

bool TransactionGate::is_unmarked(const command::Marked& marked, Term term) const {
  const auto busy = busy_.find(marked.log);
  return leadership(marked.log).term == term && busy != busy_.end() &&
         busy->second.progress.contains(marked.number);
}

void TransactionGate::mark(command::Marked marked, Term term, std::int16_t epoch, bool commits) {
  // An earlier leader's report can end the transaction. A retry would then land in the next one.
  if (!is_unmarked(marked, term)) return;
  host_.append_marker(
      marked.log, term, {marked.producer_id, epoch}, commits,
      [=, this](std::optional<LogPoint> end) mutable {
        if (!end) return host_.retry_later([=, this] { mark(marked, term, epoch, commits); });
        marked.end = *end;
        report(marked, term);
      });
}

void TransactionGate::report(const command::Marked& marked, Term term) {
  if (is_unmarked(marked, term))
    host_.propose(marked, [=, this] { host_.retry_later([=, this] { report(marked, term); }); });
}

}  // namespace sluice::kafka
