// A simulated program with the client of a session. Tests give it jobs, which run on its fiber.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "engine/session/calls.h"
#include "engine/simulator/sim_io.h"
#include "tests/sim/incident_cluster.h"

namespace sluice::sim {

class SessionProcess {
 public:
  using Job = std::function<void(session::Calls&)>;
  static constexpr std::uint32_t kTimeoutMs = 2000;

  SessionProcess(IncidentCluster& cluster, std::uint64_t number)
      : cluster_(cluster), process_(cluster.make_client_process(number)) {
    process_->spawn([this](SimIo& io) { run(io); });
  }
  ~SessionProcess() { process_->kill(); }

  [[nodiscard]] Process& process() { return *process_; }
  /// It runs every 5 ms.
  void repeat(Job job) { repeated_ = std::move(job); }

  /// Runs `begin(calls, done)`, and waits for its outcome.
  template <class T, class Begin>
  session::Outcome<T> call(Begin begin) {
    const auto result = std::make_shared<std::optional<session::Outcome<T>>>();
    jobs_.emplace_back([=](session::Calls& calls) {
      begin(calls, [result](session::Outcome<T> outcome) { *result = std::move(outcome); });
    });
    cluster_.wait("a call has its outcome", [&] { return result->has_value(); });
    return std::move(**result);
  }

  /// Each open request gets its outcome.
  void end() {
    ends_ = true;
    cluster_.wait("a client has ended", [this] { return process_->ended(); });
  }

 private:
  void run(SimIo& io) {
    session::Calls calls;
    SLUICE_CHECK(
        calls.open({.nodes = {"m0:7000,m1:7000,m2:7000"}, .cluster_name = "sim"}, kTimeoutMs, io));
    while (!ends_ || pause_.pending()) {
      if (!pause_.pending()) {
        for (const Job& job : std::exchange(jobs_, {})) job(calls);
        if (repeated_) repeated_(calls);
        io.timer(pause_, io.now_ns() + 5 * kMs);
      }
      calls.client().flush();
      io.run_once();
    }
    calls.client().close();
    while (!calls.client().closed()) io.run_once();
  }
  void on_pause(std::int32_t) {}

  IncidentCluster& cluster_;
  io::Completion pause_{io::Completion::bind<&SessionProcess::on_pause>(this)};
  std::vector<Job> jobs_;
  Job repeated_;
  bool ends_ = false;
  std::unique_ptr<Process> process_;
};

}  // namespace sluice::sim
