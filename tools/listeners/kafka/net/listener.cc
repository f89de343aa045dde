#include "tools/listeners/kafka/net/listener.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

namespace sluice::kafka {
namespace {

constexpr std::uint64_t kSweepNs = 1000 * kMsNs;
/// While the memory is full.
constexpr std::uint64_t kHurriedSweepNs = 100 * kMsNs;
/// While the memory is full, a connection is closed if it holds this much, and stands still so
/// long.
constexpr std::size_t kStalledBytesMin = 64u << 10;
constexpr std::uint64_t kStalledNs = 1000 * kMsNs;

std::string why_refused(std::size_t connection_count) {
  return fmt::format("the listener has {} connections: raise --kafka-connections-max",
                     connection_count);
}

}  // namespace

Listener::Listener(Loop& loop, io::Handle socket, const Dispatcher& dispatcher,
                   std::shared_ptr<Memory> memory, ListenerOptions options)
    : loop_(loop),
      dispatcher_(dispatcher),
      memory_(std::move(memory)),
      producing_(std::make_shared<Memory>(memory_->bytes_max() / 4)),
      options_(std::move(options)),
      ports_(loop,
             {options_.connections_max, why_refused,
              "it was idle, and a new client needed its place: raise --kafka-connections-max"},
             {"kafka_refused", "closes the Kafka connection of", options_.on_notice}) {
  ports_.add(socket, [this](std::uint64_t id, io::Handle client) {
    return std::make_unique<Connection>(*this, id, client);
  });
}

bool Listener::settle() {
  const auto forget = [this](std::uint64_t id) { std::erase(held_back_, id); };
  if (!starved_.empty() && (overdrawn_ == 0 || !memory_->is_full())) {
    for (const auto& [request_bytes, id] : starved_) touch(id);
    starved_.clear();
  }
  bool had_news = false;
  for (; !held_back_.empty() && may_produce(); had_news = true) {
    const std::uint64_t id = held_back_.front();
    held_back_.pop_front();
    if (!ports_.advance(id)) forget(id);
  }
  had_news |= ports_.settle(forget);
  plan_sweep();
  return had_news;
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
  if (ports_.connections().empty()) return;
  const std::uint64_t due_ns = loop_.now_ns() + (memory_->is_full() ? kHurriedSweepNs : kSweepNs);
  if (sweep_ != Loop::Timer{} && sweep_.first <= due_ns) return;
  loop_.cancel(sweep_);
  sweep_ = loop_.at(due_ns, [this] { sweep(); });
}

void Listener::sweep() {
  sweep_ = {};
  for (const auto& [id, connection] : ports_.connections()) connection->sweep();
  if (memory_->is_full()) close_stalled();
}

/// It looks only at the largest holders, as far as they are in the way. A small one may stand still
/// just because it waits for their memory.
void Listener::close_stalled() {
  std::vector<Connection*> holders;
  for (const auto& [id, connection] : ports_.connections())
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

}  // namespace sluice::kafka
