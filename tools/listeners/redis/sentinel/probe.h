// Finds out if this node serves: it sends PING along the way of a client, on a thread of its own.
// The reply leaves the primary only after a majority has confirmed it.
#pragma once

#include <atomic>
#include <chrono>
#include <functional>
#include <string>
#include <thread>

#include "tools/listeners/redis/proxy/sockets.h"

namespace sluice::redis::sentinel {

class Probe {
 public:
  /// `admit` gives a socket to the proxy, as that of a client. `report` gets each outcome, and
  /// false if a kept connection ends. The probe's thread calls both. Throws Error.
  Probe(std::function<void(Fd)> admit, std::function<void(bool serves)> report);
  ~Probe();

  /// An outcome follows. It may be that of a PING that is under way.
  void ask();
  /// A kept connection shows a change of the primary at once, but takes the slot of a client.
  void keep_connection(bool keeps);

 private:
  void run();
  void send_ping();
  [[nodiscard]] bool set_aside_if_overdue();
  void receive();
  void receive_overdue();
  void conclude(bool serves);

  const std::function<void(Fd)> admit_;
  const std::function<void(bool)> report_;
  const Fd bell_;
  std::atomic<bool> is_asked_ = false, keeps_ = false, stops_ = false;

  // Of the probe's thread.
  Fd socket_;
  Fd overdue_;  // an earlier connection, whose PING still waits
  std::chrono::steady_clock::time_point sent_at_;
  std::string reply_;
  bool awaits_reply_ = false;

  std::thread thread_;
};

}  // namespace sluice::redis::sentinel
