// A simulated program with the client of a session. Tests give it jobs, which run on its fiber.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "engine/session/data_path.h"
#include "engine/simulator/sim_io.h"
#include "tests/sim/incident_cluster.h"

namespace sluice::sim {

class SessionProcess {
 public:
  using Job = std::function<void(admin::Cluster&)>;
  static constexpr std::uint32_t kTimeoutMs = 2000;

  SessionProcess(IncidentCluster& cluster, std::uint64_t number)
      : cluster_(cluster), process_(cluster.make_client_process(number)) {
    process_->spawn([this](SimIo& io) { loop(io); });
  }
  ~SessionProcess() { process_->kill(); }

  [[nodiscard]] Process& process() { return *process_; }
  /// It runs every 5 ms.
  void repeat(Job job) { repeated_ = std::move(job); }

  /// Runs `begin(link, done)`, and waits for its outcome.
  template <class T, class Begin>
  session::Outcome<T> call(Begin begin) {
    const auto result = std::make_shared<std::optional<session::Outcome<T>>>();
    jobs_.emplace_back([=](admin::Cluster& link) {
      begin(link, [result](session::Outcome<T> outcome) { *result = std::move(outcome); });
    });
    cluster_.wait("a call has its outcome", [&] { return result->has_value(); });
    return std::move(**result);
  }

  /// Runs the task `begin(link)`, and returns its outcome.
  template <class T, class Begin>
  session::Outcome<T> run(Begin begin) {
    const auto task = std::make_shared<std::optional<io::Task<session::Outcome<T>>>>();
    jobs_.emplace_back([=](admin::Cluster& link) { *task = begin(link); });
    cluster_.wait("a task has ended", [&] { return *task && (*task)->done(); });
    return (*task)->result();
  }

  /// Each open request gets its outcome.
  void end() {
    ends_ = true;
    cluster_.wait("a client has ended", [this] { return process_->ended(); });
  }

 private:
  void loop(SimIo& io) {
    const auto link = admin::Cluster::open(
                          {.client = {.nodes = {"m0:7000,m1:7000,m2:7000"}, .cluster_name = "sim"},
                           .timeout_ms = kTimeoutMs,
                           .io = &io,
                           .data_path = &session::data_path()})
                          .value();
    while (!ends_ || pause_.pending()) {
      if (!pause_.pending()) {
        for (const Job& job : std::exchange(jobs_, {})) job(*link);
        if (repeated_) repeated_(*link);
        io.timer(pause_, io.now_ns() + 5 * kMs);
      }
      link->turn();
    }
    for (link->close(); !link->closed();) io.run_once();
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
