#include "tools/listeners/kafka/net/listener.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

namespace sluice::kafka {
namespace {

constexpr std::uint64_t kSweepNs = 1000 * kMsNs;
/// While the memory is full.
constexpr std::uint64_t kHurriedSweepNs = 100 * kMsNs;
/// A thread that frees memory wakes no other. So while the memory is full, each looks this often.
constexpr std::uint64_t kRecheckNs = 5 * kMsNs;
/// While the memory is full, a connection is closed if it holds this much, and stands still so
/// long.
constexpr std::size_t kStalledBytesMin = 64u << 10;
constexpr std::uint64_t kStalledNs = 1000 * kMsNs;
/// After so long, a shard begins no further request before its own work.
constexpr std::chrono::milliseconds kTurn{10};
/// A parked connection does not notice that its client has gone, and no sweep sees it.
constexpr std::uint64_t kParkedNsMax = 1000 * kMsNs;

std::string why_refused(std::size_t connection_count) {
  return fmt::format("the listener has {} connections: raise --kafka-connections-max",
                     connection_count);
}

}  // namespace

/// Only the thread whose claim() succeeds may touch the connection.
class Listener::Parked final : public ViewBoard::Waiter {
 public:
  Parked(Listener& from, std::uint64_t id, std::unique_ptr<Connection> connection)
      : from_(from), id_(id), connection_(std::move(connection)) {}

  void resume(std::size_t thread) override {
    // This job comes first, because the connection may return to that thread and park again.
    from_.loop_.mailbox()->post_quietly(
        [&from = from_, id = id_] { from.loop_.cancel(from.parked_.extract(id).mapped()->timer); });
    const std::size_t next = connection_->unpark(thread);
    from_.send_off(id_, std::move(connection_), next);
  }
  void close() { connection_ = nullptr; }

  Loop::Timer timer{};  // only for the thread that has parked it

 private:
  Listener& from_;
  const std::uint64_t id_;
  std::unique_ptr<Connection> connection_;
};

Listener::Listener(Loop& loop, const Dispatcher& dispatcher, Shared& shared, std::size_t thread,
                   Locate locate, LocateFetch locate_fetch)
    : loop_(loop),
      dispatcher_(dispatcher),
      shared_(shared),
      thread_(thread),
      locate_(std::move(locate)),
      locate_fetch_(std::move(locate_fetch)),
      memory_(std::make_shared<Memory>(shared.memory, shared.listeners.size())),
      producing_(std::make_shared<Memory>(shared.producing, shared.listeners.size())),
      ports_(loop,
             {shared.options.connections_max, why_refused,
              "it was idle, and a new client needed its place: raise --kafka-connections-max",
              &shared.connection_count},
             {"kafka_refused", "closes the Kafka connection of", shared.options.on_notice}) {
  shared_.listeners[thread_] = this;
}

void Listener::accept_from(io::Handle socket) {
  ports_.add(socket, [this](std::uint64_t id, io::Handle client) {
    return std::make_unique<Connection>(*this, id, client);
  });
}

void Listener::stop() {
  ports_.stop();
  for (const auto& [id, parked] : parked_)
    if (parked->claim()) parked->close();
}

bool Listener::settle() {
  const auto forget = [this](std::uint64_t id) { std::erase(held_back_, id); };
  if (!starved_.empty() && !memory_->is_full())
    for (const std::uint64_t id : std::exchange(starved_, {})) touch(id);
  bool had_news = false;
  for (; !deferred_.empty() && has_time(); had_news = true) {
    const std::uint64_t id = deferred_.front();
    deferred_.pop_front();
    if (!ports_.advance(id)) forget(id);
  }
  for (; !held_back_.empty() && may_produce(); had_news = true) {
    const std::uint64_t id = held_back_.front();
    held_back_.pop_front();
    if (!ports_.advance(id)) forget(id);
  }
  had_news |= ports_.settle(forget);
  send_off_leaving();
  plan_timers();
  return had_news;
}

bool Listener::ask_for_overdraft(std::uint64_t id, std::size_t request_bytes) {
  if (shared_.shortage.ask_for_overdraft({request_bytes, id, thread_})) return true;
  starved_.insert(id);
  return false;
}

void Listener::end_overdraft(std::uint64_t id) {
  starved_.erase(id);
  const std::optional<Shortage::Waiter> next = shared_.shortage.end_overdraft(id);
  if (!next) return;
  Listener& its = *shared_.listeners[next->thread];
  its.loop_.mailbox()->post([&its, number = next->id] { its.touch(number); });
}

void Listener::hold_back(std::uint64_t id) {
  if (std::ranges::find(held_back_, id) == held_back_.end()) held_back_.push_back(id);
}

bool Listener::has_time() {
  if (thread_ == control_thread()) return true;
  const auto now = std::chrono::steady_clock::now();  // the loop's clock stands still in a turn
  if (!turn_end_) turn_end_ = now + kTurn;
  return now < *turn_end_;
}

void Listener::defer(std::uint64_t id) {
  if (std::ranges::find(deferred_, id) == deferred_.end()) deferred_.push_back(id);
}

void Listener::note_refusal(std::string_view address, std::string_view why) {
  Listener& control = *shared_.listeners[control_thread()];
  if (&control == this) return ports_.note_refusal(address, why);
  control.loop_.mailbox()->post([&control, from = std::string(address), text = std::string(why)] {
    control.note_refusal(from, text);
  });
}

void Listener::send_off_leaving() {
  for (const auto& [id, thread] : leaving_) send_off(id, ports_.release(id), thread);
  leaving_.clear();
  for (const auto& [id, place] : parking_) begin_parking(id, place);
  parking_.clear();
}

/// Any thread may call it.
void Listener::send_off(std::uint64_t id, std::unique_ptr<Connection> connection,
                        std::size_t thread) {
  Listener& next = *shared_.listeners[thread];
  next.loop_.mailbox()->post([&next, id, moving = std::move(connection)]() mutable {
    next.take_over(id, std::move(moving));
  });
}

void Listener::begin_parking(std::uint64_t id, const FetchPlace& place) {
  const auto parked = std::make_shared<Parked>(*this, id, ports_.release(id));
  const auto take_back = [this, parked] {
    if (parked->claim()) parked->resume(thread_);
  };
  parked->timer = loop_.at(loop_.now_ns() + std::min(place.wait_ns, kParkedNsMax), take_back);
  parked_.emplace(id, parked);
  for (const auto& [slot, data_index] : place.ends)
    if (!slot->add(parked, data_index)) return take_back();
}

void Listener::take_over(std::uint64_t id, std::unique_ptr<Connection> connection) {
  connection->arrive(*this);
  ports_.adopt(id, std::move(connection));
}

void Listener::plan_timers() {
  if (ports_.connections().empty() && !has_holders_) return;
  const bool is_full = memory_->is_full();
  const bool waits = is_full || !starved_.empty() || !held_back_.empty();
  if (waits && recheck_ == Loop::Timer{})
    recheck_ = loop_.at(loop_.now_ns() + kRecheckNs, [this] { recheck_ = {}; });
  const std::uint64_t due_ns = loop_.now_ns() + (is_full ? kHurriedSweepNs : kSweepNs);
  if (sweep_ != Loop::Timer{} && sweep_.first <= due_ns) return;
  loop_.cancel(sweep_);
  sweep_ = loop_.at(due_ns, [this] { sweep(); });
}

void Listener::sweep() {
  sweep_ = {};
  std::vector<Shortage::Holder> holders;
  for (const auto& [id, connection] : ports_.connections()) {
    connection->sweep();
    if (const std::size_t bytes = connection->held_bytes(); bytes >= kStalledBytesMin)
      holders.push_back({bytes, id});
  }
  has_holders_ = !holders.empty();
  shared_.shortage.set_holders(thread_, std::move(holders));
  // Otherwise the fetches of another thread could wait forever for the holders of this one.
  if (memory_->is_nearly_full()) close_stalled();
}

void Listener::close_stalled() {
  const std::size_t used_bytes = memory_->used_bytes();
  const std::size_t excess_bytes = used_bytes - std::min(used_bytes, memory_->bytes_max() / 2);
  for (const auto& [held_bytes, id] : shared_.shortage.in_the_way(excess_bytes)) {
    const auto own = ports_.connections().find(id);
    if (own == ports_.connections().end()) continue;
    if (loop_.now_ns() < own->second->progress_ns() + kStalledNs) continue;
    own->second->close(
        fmt::format("it held {} bytes and made no progress for a second, while "
                    "--kafka-memory-bytes was used up",
                    held_bytes));
  }
}

}  // namespace sluice::kafka
