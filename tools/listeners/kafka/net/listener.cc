#include "tools/listeners/kafka/net/listener.h"

#include <fmt/format.h>

#include <algorithm>
#include <cerrno>
#include <utility>

namespace sluice::kafka {
namespace {

constexpr std::uint64_t kSweepNs = 1000 * kMsNs;
/// While the memory is full, or no descriptor is free.
constexpr std::uint64_t kHurriedSweepNs = 100 * kMsNs;
/// While the memory is full, a connection is closed if it holds this much, and stands still so
/// long.
constexpr std::size_t kStalledBytesMin = 64u << 10;
constexpr std::uint64_t kStalledNs = 1000 * kMsNs;

constexpr std::uint64_t kNotePeriodNs = 10'000 * kMsNs;
constexpr std::uint32_t kNotesInPeriod = 10;

}  // namespace

Listener::Listener(Loop& loop, io::Handle socket, const Dispatcher& dispatcher,
                   std::shared_ptr<Memory> memory, ListenerOptions options)
    : loop_(loop),
      socket_(socket),
      dispatcher_(dispatcher),
      memory_(std::move(memory)),
      producing_(std::make_shared<Memory>(memory_->bytes_max() / 4)),
      options_(std::move(options)) {}

Listener::~Listener() { loop_.io().close(socket_); }

void Listener::stop() {
  accepts_ = false;
  loop_.io().cancel(accept_);
  for (const auto& [id, connection] : connections_) connection->close("");
}

bool Listener::settle() {
  if (accepts_ && !accept_.pending()) loop_.io().accept(accept_, socket_);
  if (!starved_.empty() && (overdrawn_ == 0 || !memory_->is_full())) {
    for (const auto& [request_bytes, id] : starved_) touch(id);
    starved_.clear();
  }
  bool had_news = false;
  for (; !held_back_.empty() && may_produce(); had_news = true) {
    const std::uint64_t id = held_back_.front();
    held_back_.pop_front();
    advance(id);
  }
  advancing_.swap(touched_);
  for (const std::uint64_t id : advancing_) advance(id);
  had_news |= !advancing_.empty();
  advancing_.clear();
  plan_sweep();
  return had_news;
}

void Listener::advance(std::uint64_t id) {
  const auto found = connections_.find(id);
  if (found == connections_.end()) return;
  found->second->advance();
  if (!found->second->has_ended()) return;
  connections_.erase(found);
  std::erase(held_back_, id);
}

void Listener::on_accept(std::int32_t result) {
  if (result == -ECANCELED || result == -ECONNABORTED) return;
  if (result < 0) {
    note_refusal("a client", fmt::format("accepting it failed with errno {}: check the limit of "
                                         "open files",
                                         -result));
    accepts_ = false;
    loop_.at(loop_.now_ns() + kHurriedSweepNs, [this] { accepts_ = true; });
    return;
  }
  const io::Handle socket{result};
  if (!accepts_) return loop_.io().close(socket);
  if (connections_.size() >= options_.connections_max && !make_room()) {
    note_refusal(loop_.io().peer_address(socket),
                 fmt::format("the listener has {} connections: raise --kafka-connections-max",
                             connections_.size()));
    return loop_.io().close(socket);
  }
  ++last_id_;
  connections_.emplace(last_id_, std::make_unique<Connection>(*this, last_id_, socket));
  touch(last_id_);
}

/// Clients that never log in must not keep users out.
bool Listener::make_room() {
  const auto oldest = std::ranges::find_if(
      connections_, [](const auto& entry) { return entry.second->is_stranger(); });
  if (oldest == connections_.end()) return false;
  oldest->second->close(
      "it was idle, and a new client needed its place: raise --kafka-connections-max");
  return true;
}

bool Listener::may_grow(std::uint64_t id, std::size_t request_bytes) {
  if (!memory_->is_full()) return true;
  if (overdrawn_ == 0) overdrawn_ = id;
  if (overdrawn_ == id) return true;
  starved_.emplace(request_bytes, id);
  return false;
}

void Listener::end_overdraft(std::uint64_t id) {
  if (overdrawn_ == id) overdrawn_ = 0;
}

void Listener::hold_back(std::uint64_t id) {
  if (std::ranges::find(held_back_, id) == held_back_.end()) held_back_.push_back(id);
}

void Listener::plan_sweep() {
  if (connections_.empty()) return;
  const std::uint64_t due_ns = loop_.now_ns() + (memory_->is_full() ? kHurriedSweepNs : kSweepNs);
  if (sweep_ != Loop::Timer{} && sweep_.first <= due_ns) return;
  loop_.cancel(sweep_);
  sweep_ = loop_.at(due_ns, [this] { sweep(); });
}

void Listener::sweep() {
  sweep_ = {};
  for (const auto& [id, connection] : connections_) connection->sweep();
  if (memory_->is_full()) close_stalled();
}

/// It looks only at the largest holders, as far as they are in the way. A small one may stand still
/// just because it waits for their memory.
void Listener::close_stalled() {
  std::vector<Connection*> holders;
  for (const auto& [id, connection] : connections_)
    if (connection->held_bytes() >= kStalledBytesMin) holders.push_back(connection.get());
  std::ranges::sort(holders, std::greater(), &Connection::held_bytes);
  std::size_t left_bytes = memory_->used_bytes();
  for (Connection* const holder : holders) {
    if (left_bytes <= memory_->bytes_max() / 2) return;
    const std::size_t held_bytes = holder->held_bytes();
    left_bytes -= std::min(left_bytes, held_bytes);
    if (loop_.now_ns() - holder->progress_ns() < kStalledNs) continue;
    holder->close(
        fmt::format("it held {} bytes and made no progress for a second, while "
                    "--kafka-memory-bytes was used up",
                    held_bytes));
  }
}

void Listener::note_refusal(std::string_view address, std::string_view why) {
  if (loop_.now_ns() >= note_again_ns_) {
    note_again_ns_ = loop_.now_ns() + kNotePeriodNs;
    notes_left_ = kNotesInPeriod;
  }
  if (notes_left_ == 0) {
    ++unnoted_;
    return;
  }
  --notes_left_;
  std::string text = fmt::format("closes the Kafka connection of {}: {}", address, why);
  if (unnoted_ > 0) text += fmt::format(" ({} more were not logged)", std::exchange(unnoted_, 0));
  if (options_.on_notice) options_.on_notice({Notice::Level::kWarning, "kafka_refused", text});
}

}  // namespace sluice::kafka
