#include "engine/io/name_lookup.h"

#include <unistd.h>

#include <atomic>
#include <chrono>
#include <condition_variable>
#include <functional>
#include <map>
#include <mutex>
#include <system_error>
#include <thread>
#include <utility>

namespace sluice::io {

struct NameLookup::Table {
  using Clock = std::chrono::steady_clock;
  using Asker = std::pair<NameLookup*, std::uint64_t>;

  /// Askers give up after a moment and ask again. Without this, a name server that is always slow
  /// would never be heard.
  struct SlowAnswer {
    static constexpr std::chrono::milliseconds kAfter{250};
    static constexpr std::chrono::seconds kKept{5};
    Endpoint endpoint;
    Clock::time_point end;
  };

  const pid_t process = ::getpid();
  std::mutex mutex;
  std::condition_variable delivered;
  std::map<std::string, std::vector<Asker>> running;
  std::map<std::string, SlowAnswer> slow;
};

/// A table is never destroyed, because its threads may outlive main(). A forked child lacks these
/// threads, so it makes its own.
NameLookup::Table& NameLookup::table_of_process() {
  static std::atomic<Table*> current = nullptr;
  Table* table = current;
  if (table != nullptr && table->process == ::getpid()) return *table;
  auto made = std::make_unique<Table>();
  return current.compare_exchange_strong(table, made.get()) ? *made.release() : *table;
}

NameLookup::NameLookup(Resolve resolve, std::shared_ptr<Waker> waker)
    : table_(table_of_process()), resolve_(resolve), waker_(std::move(waker)) {}

NameLookup::~NameLookup() {
  const std::lock_guard lock(table_.mutex);
  for (auto& [address, askers] : table_.running)
    std::erase_if(askers, [this](const Table::Asker& asker) { return asker.first == this; });
}

void NameLookup::begin(std::uint64_t id, const std::string& address) {
  {
    const std::lock_guard lock(table_.mutex);
    const auto now = Table::Clock::now();
    std::erase_if(table_.slow, [now](const auto& each) { return each.second.end <= now; });
    if (const auto known = table_.slow.find(address); known != table_.slow.end())
      return deliver(id, known->second.endpoint);
    const auto [lookup, is_new] = table_.running.try_emplace(address);
    lookup->second.emplace_back(this, id);
    if (!is_new) return;
  }
  try {
    std::thread(run, std::ref(table_), resolve_, address).detach();
  } catch (const std::system_error&) {
    run(table_, resolve_, address);  // at pids.max, a slow loop is better than its end
  }
}

void NameLookup::run(Table& table, Resolve resolve, const std::string& address) {
  const auto began = Table::Clock::now();
  const Endpoint endpoint = resolve(address).value_or(Endpoint{});
  const auto now = Table::Clock::now();
  const std::lock_guard lock(table.mutex);
  if (endpoint.size_bytes != 0 && now - began >= Table::SlowAnswer::kAfter)
    table.slow[address] = {endpoint, now + Table::SlowAnswer::kKept};
  const auto lookup = table.running.extract(address);
  for (const auto& [asker, id] : lookup.mapped()) asker->deliver(id, endpoint);
  table.delivered.notify_all();
}

void NameLookup::deliver(std::uint64_t id, const Endpoint& endpoint) {
  found_.push_back({id, endpoint});
  if (waker_) waker_->wake();
}

void NameLookup::give_up(std::uint64_t id) {
  const std::lock_guard lock(table_.mutex);
  for (auto& [address, askers] : table_.running) std::erase(askers, Table::Asker(this, id));
}

void NameLookup::await(std::size_t count, std::uint64_t patience_ns) {
  std::unique_lock lock(table_.mutex);
  (void)table_.delivered.wait_for(lock, std::chrono::nanoseconds(patience_ns),
                                  [&] { return found_.size() >= count; });
}

std::vector<NameLookup::Found> NameLookup::take_found() {
  const std::lock_guard lock(table_.mutex);
  return std::exchange(found_, {});
}

}  // namespace sluice::io
