#include "engine/serving/local_clients.h"

#include <algorithm>
#include <utility>

#include "wire/batch.h"
#include "wire/check.h"

namespace sluice::serving {

using Taken = net::Connection::Taken;

namespace {

/// Taken from one port at a time: the other ports and the sockets wait meanwhile.
constexpr int kBatchesAtOnce = 256;

}  // namespace

void LocalClients::attach(LocalPort& port) {
  port.ref_ = {.slot = 0, .local = true, .generation = next_generation_++};
  port.turn_due_ = true;
  ports_.push_back(&port);
  if (!port.watches) return;
  ++watchers_;
  watch_.look_at_all();
}

void LocalClients::close(LocalPort& port) {
  const auto at = std::ranges::find(ports_, &port);
  if (at == ports_.end()) return;
  // First, so that results that come from now on find no port.
  ports_.erase(at);
  if (port.watches) --watchers_;
  std::erase_if(reads_, [&](const WaitingRead& read) { return read.port == &port; });
  end(port);
}

void LocalClients::close_all() {
  while (!ports_.empty()) close(*ports_.back());
}

void LocalClients::end(LocalPort& port) {
  port.confirmed_.clear();
  for (LocalBatch& batch : port.batches_) {
    if (batch.unanswered == 0) continue;
    // Its entries are in this node's log, and perhaps in others': they may still commit (S48).
    answer_rest(batch, Errc::kConnectionLost);
    give_back(port, batch);
  }
  while (LocalBatch* batch = next(port)) {
    begin(*batch);
    answer_rest(*batch, Errc::kShuttingDown);
    give_back(port, *batch);
  }
  port.closed.store(true);
  port.events_.on_turn();
  port.events_.on_closed(port);
}

void LocalClients::answer_rest(LocalBatch& batch, Errc code) {
  if (batch.question != nullptr) return;  // LocalQuestion::answer says it already
  std::ranges::sort(batch.results, {}, &wire::AppendResult::offset);
  const std::uint32_t count = BatchView::trusted(batch.bytes).entry_count();
  const std::size_t known = batch.results.size();
  std::uint32_t next = 0;
  const auto fill_to = [&](std::uint32_t end) {
    if (end == next) return;
    batch.results.emplace_back(0u, 0u, 0u, 0u, next, end - next, 0u,
                               static_cast<std::uint16_t>(code), std::uint16_t{0});
  };
  for (std::size_t i = 0; i < known; ++i) {
    const wire::AppendResult result = batch.results[i];
    fill_to(result.offset());
    next = result.offset() + result.count();
  }
  fill_to(count);
}

void LocalClients::give_back(LocalPort& port, LocalBatch& batch) {
  batch.unanswered = 0;
  port.turn_due_ = true;
  port.answered.push(&batch);
}

void LocalClients::take_batches() {
  // The ports begin in turn, or the first one would take all the room that there is.
  const std::size_t count = ports_.size(), waiting = reads_.size();
  for (std::size_t i = 0; i < count; ++i) take_batches(*ports_[(take_from_ + i) % count]);
  if (count > 0) take_from_ = (take_from_ + 1) % count;
  if (reads_.size() > waiting) read_from_disk();
}

LocalBatch* LocalClients::next(LocalPort& port) {
  if (port.waiting_ != nullptr) return std::exchange(port.waiting_, nullptr);
  if (port.submitted.empty()) return nullptr;
  LocalBatch* batch = port.submitted.front();
  port.submitted.pop();
  return batch;
}

void LocalClients::begin(LocalBatch& batch) {
  batch.results.clear();
  batch.unanswered = batch.question != nullptr ? 1 : BatchView::trusted(batch.bytes).entry_count();
}

void LocalClients::take_batches(LocalPort& port) {
  for (LocalBatch* batch : std::exchange(port.confirmed_, {})) begin_read(port, *batch);
  for (int i = 0; i < kBatchesAtOnce && !port.stalled_; ++i) {
    LocalBatch* batch = next(port);
    if (batch == nullptr) return;
    begin(*batch);
    const auto id = static_cast<std::uint64_t>(batch - port.batches_.data());
    if (batch->question != nullptr && batch->question->read) {
      if (batch->question->read->base) {
        events_.on_base_read(port.ref_, id, *batch->question->read);
        continue;
      }
      if (batch->question->read->from_count) appends_.begin_count(batch->question->read->group);
      begin_read(port, *batch);
      continue;
    }
    if (batch->question == nullptr) {
      const AppendRequests::Terms terms{.follows = batch->follows,
                                        .counted = batch->counted,
                                        .condition = batch->condition,
                                        .term = batch->term};
      if (appends_.append(port.ref_, id, batch->bytes, terms) != Taken::kLater) continue;
    } else if (!appends_.has_parts_for(batch->question->log_end.group)) {
      const LogEndQuestion& question = batch->question->log_end;
      if (port.watches && question.at_any_node) watch_.follow(question.group, io_.now_ns());
      log_ends_.ask(port.ref_, id, question);
      continue;
    }
    SLUICE_CHECK(batch->results.empty());
    batch->unanswered = 0;
    port.waiting_ = batch;
    port.stalled_ = true;
  }
}

void LocalClients::resume() {
  for (LocalPort* port : ports_) port->stalled_ = false;
  std::erase_if(reads_, [this](WaitingRead& read) { return try_read(read); });
  read_from_disk();
}

void LocalClients::read_from_disk() {
  if (reads_.empty() || !reader_.may_start()) return;
  to_start_.clear();
  for (WaitingRead& waiting : reads_) to_start_.push_back(&waiting.read);
  reader_.start(to_start_);
}

void LocalClients::begin_read(LocalPort& port, LocalBatch& batch) {
  const LocalRead& what = *batch.question->read;
  WaitingRead read{&port, &batch, {&what}};
  LocalReadOutcome outcome;
  if (!reader_.read(read.read, outcome)) return reads_.push_back(read);
  if (outcome.code == Errc::kOk && outcome.entries.empty() && !what.may_be_stale) {
    const auto id = static_cast<std::uint64_t>(&batch - port.batches_.data());
    return log_ends_.ask(port.ref_, id, {.group = what.group, .at_any_node = true});
  }
  batch.question->entries = std::move(outcome);
  give_back(port, batch);
}

bool LocalClients::try_read(WaitingRead& read) {
  LocalQuestion& question = *read.batch->question;
  LocalReadOutcome outcome;
  if (!reader_.read(read.read, outcome)) return false;
  question.entries = std::move(outcome);
  give_back(*read.port, *read.batch);
  return true;
}

void LocalClients::let_groups_go() {
  for (group::Group* const group : groups_.leaving()) on_progress(*group);
}

void LocalClients::tell_views() {
  for (LocalPort* port : ports_) {
    if (!port->watches) continue;
    port->views.put(watch_.changes());
    port->has_views.store(true);
    if (!watch_.is_urgent()) continue;
    port->has_urgent_views.store(true);
    port->turn_due_ = true;
  }
  watch_.clear();
}

bool LocalClients::turn() {
  if (!watch_.changes().empty()) tell_views();
  bool any = false;
  for (LocalPort* port : ports_) {
    const bool called =
        port->called.load(std::memory_order_relaxed) && port->called.exchange(false);
    if (!called && !port->turn_due_) continue;
    port->turn_due_ = false;
    any = true;
    port->now_ns = io_.now_ns();
    port->events_.on_turn();
  }
  if (any) arm();
  return any;
}

void LocalClients::arm() {
  constexpr std::uint64_t kNever = ~std::uint64_t{0};
  std::uint64_t next_ns = kNever;
  for (const LocalPort* port : ports_) {
    if (port->turn_at_ns != 0) next_ns = std::min(next_ns, port->turn_at_ns);
    if (port->flush_at_ns != 0) next_ns = std::min(next_ns, port->flush_at_ns);
  }
  if (next_ns == kNever || (timer_.pending() && timer_ns_ <= next_ns)) return;
  if (timer_.pending()) {
    io_.cancel(timer_);  // which ends in on_timer()
    return;
  }
  timer_ns_ = next_ns;
  io_.timer(timer_, next_ns);
}

void LocalClients::on_timer(std::int32_t) {
  for (LocalPort* port : ports_) {
    for (std::uint64_t* at_ns : {&port->turn_at_ns, &port->flush_at_ns}) {
      if (*at_ns == 0 || *at_ns > io_.now_ns()) continue;
      *at_ns = 0;
      port->turn_due_ = true;
    }
  }
  arm();
}

LocalPort* LocalClients::find(const ClientRef& client) const {
  const auto at = std::ranges::find(ports_, client.generation,
                                    [](const LocalPort* port) { return port->ref_.generation; });
  return at == ports_.end() ? nullptr : *at;
}

void LocalClients::answer(const ClientRef& client, const wire::AppendResult& result) {
  LocalPort* const port = find(client);
  if (port == nullptr) return;
  LocalBatch& batch = port->batches_[result.request_id()];
  SLUICE_CHECK(batch.unanswered >= result.count());
  batch.results.push_back(result);
  if (batch.counted) {
    const group::Group* const group = groups_.find(BatchView::trusted(batch.bytes).group());
    const Index first(result.first_index());
    const bool is_known = group != nullptr && first >= group->index.first_index();
    batch.data_before = is_known ? std::optional(group->counts.before(first)) : std::nullopt;
  }
  batch.unanswered -= result.count();
  if (batch.unanswered == 0) give_back(*port, batch);
}

void LocalClients::answer(const ClientRef& client, std::uint64_t request_id, const LogEnd& end) {
  LocalPort* const port = find(client);
  if (port == nullptr) return;
  LocalBatch& batch = port->batches_[request_id];
  SLUICE_CHECK(batch.question != nullptr && batch.unanswered == 1);
  LocalQuestion& question = *batch.question;
  if (!question.read) {
    question.answer = end;
  } else if (end.code != Errc::kOk) {
    question.entries.code = end.code;
  } else {  // This node now has all that was acknowledged before the read.
    question.read->may_be_stale = true;
    port->confirmed_.push_back(&batch);
    return;
  }
  give_back(*port, batch);
}

void LocalClients::answer(const ClientRef& client, std::uint64_t request_id,
                          LocalReadOutcome&& outcome) {
  LocalPort* const port = find(client);
  if (port == nullptr) return;
  LocalBatch& batch = port->batches_[request_id];
  SLUICE_CHECK(batch.question != nullptr && batch.unanswered == 1);
  batch.question->entries = std::move(outcome);
  give_back(*port, batch);
}

bool LocalClients::has_work() const {
  return watch_.is_urgent() || std::ranges::any_of(ports_, [](const LocalPort* port) {
           return port->turn_due_ || port->called.load() || !port->confirmed_.empty() ||
                  (!port->stalled_ && (port->waiting_ != nullptr || !port->submitted.empty()));
         });
}

}  // namespace sluice::serving
