#include "tools/listeners/redis/sentinel/silence_check.h"

#include <poll.h>
#include <pthread.h>

#include <algorithm>
#include <cerrno>
#include <utility>

#include "tools/listeners/redis/error.h"
#include "tools/listeners/redis/proxy/sockets.h"

namespace sluice::redis::sentinel {
namespace {

/// A process that is ending, or a proxy before it, can accept the connection and then close it. A
/// node that runs waits longer than this for a hello.
bool refuses_or_closes(const Address& address, const std::stop_token& stop) {
  constexpr int kWaitMs = 2000, kStopCheckMs = 50;
  const Fd socket = begin_connect(address);
  if (!socket) return errno == ECONNREFUSED;
  for (int waited_ms = 0; waited_ms < kWaitMs && !stop.stop_requested();
       waited_ms += kStopCheckMs) {
    pollfd end{socket.get(), POLLRDHUP, 0};
    if (::poll(&end, 1, kStopCheckMs) <= 0) continue;
    int error = 0;
    socklen_t size = sizeof error;
    ::getsockopt(socket.get(), SOL_SOCKET, SO_ERROR, &error, &size);
    return error == 0 || error == ECONNREFUSED || error == ECONNRESET;
  }
  return false;
}

}  // namespace

SilenceCheck::SilenceCheck(AddressOf address_of, std::function<void(NodeId, bool)> report)
    : address_of_(std::move(address_of)),
      report_(std::move(report)),
      thread_([this](const std::stop_token& stop) { run(stop); }) {}

void SilenceCheck::ask(NodeId node) {
  const std::lock_guard lock(mutex_);
  asked_.insert(node);
  changed_.notify_one();
}

void SilenceCheck::run(const std::stop_token& stop) {
  ::pthread_setname_np(::pthread_self(), "redis-silence");
  std::unique_lock lock(mutex_);
  while (changed_.wait(lock, stop, [this] { return !asked_.empty(); }) && !stop.stop_requested()) {
    const NodeId node = asked_.extract(asked_.begin()).value();
    lock.unlock();
    report_(node, !has_ended(node, stop));
    lock.lock();
  }
}

bool SilenceCheck::has_ended(NodeId node, const std::stop_token& stop) const try {
  const std::string address = address_of_(node, [&stop] { return stop.stop_requested(); });
  if (address.empty()) return true;  // the operator stops a removed node
  return std::ranges::all_of(resolve(address),
                             [&stop](const Address& one) { return refuses_or_closes(one, stop); });
} catch (const Error&) {
  return false;
}

}  // namespace sluice::redis::sentinel
