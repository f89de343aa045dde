#include "engine/io/name_lookup.h"

#include <condition_variable>
#include <deque>
#include <mutex>
#include <thread>
#include <utility>

namespace sluice::io {

/// Outlives its owner until the thread has ended.
struct NameLookup::Shared {
  Resolve resolve;
  std::shared_ptr<Waker> waker;
  std::mutex mutex;
  std::condition_variable changed;
  std::deque<std::pair<std::uint64_t, std::string>> asked;
  std::vector<Found> found;
  bool stop = false;
};

NameLookup::NameLookup(Resolve resolve, std::shared_ptr<Waker> waker)
    : shared_(std::make_shared<Shared>()) {
  shared_->resolve = resolve;
  shared_->waker = std::move(waker);
  std::thread([shared = shared_] { run(shared); }).detach();
}

NameLookup::~NameLookup() {
  const std::lock_guard lock(shared_->mutex);
  shared_->stop = true;
  shared_->changed.notify_one();
}

void NameLookup::run(const std::shared_ptr<Shared>& shared) {
  std::unique_lock lock(shared->mutex);
  for (;;) {
    shared->changed.wait(lock, [&] { return shared->stop || !shared->asked.empty(); });
    if (shared->stop) return;
    const auto [id, address] = std::move(shared->asked.front());
    shared->asked.pop_front();
    lock.unlock();
    const Result<Endpoint> endpoint = shared->resolve(address);
    lock.lock();
    shared->found.push_back({id, endpoint.value_or(Endpoint{})});
    shared->waker->wake();
  }
}

void NameLookup::begin(std::uint64_t id, std::string address) {
  const std::lock_guard lock(shared_->mutex);
  shared_->asked.emplace_back(id, std::move(address));
  shared_->changed.notify_one();
}

void NameLookup::give_up(std::uint64_t id) {
  const std::lock_guard lock(shared_->mutex);
  std::erase_if(shared_->asked, [id](const auto& job) { return job.first == id; });
}

std::vector<NameLookup::Found> NameLookup::take_found() {
  const std::lock_guard lock(shared_->mutex);
  return std::exchange(shared_->found, {});
}

}  // namespace sluice::io
