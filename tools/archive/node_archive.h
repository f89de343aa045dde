// The archive as one node runs it: its threads, and what it tells the operator (README.md).
#pragma once

#include <atomic>
#include <condition_variable>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <thread>
#include <vector>

#include "engine/engine.h"
#include "engine/group/archive.h"
#include "engine/listener/listener_host.h"
#include "tools/archive/disk_forecast.h"
#include "tools/archive/history.h"
#include "tools/archive/published.h"
#include "tools/archive/record_cache.h"
#include "tools/archive/workers.h"

namespace sluice::tools::archive {

class NodeArchive final : public Archive {
 public:
  /// Gets the function that ends the retries of the store's requests.
  using OpenStore = std::function<std::unique_ptr<objects::Store>(std::function<bool()>)>;

  /// Its threads run while this lives. The archive and the engine outlive it.
  class Running {
   public:
    Running(NodeArchive& archive, Engine& engine, const Config& config) : archive_(archive) {
      archive.start(engine, config);
    }
    ~Running() { archive_.stop(); }
    Running(const Running&) = delete;
    Running& operator=(const Running&) = delete;

   private:
    NodeArchive& archive_;
  };

  NodeArchive(const OpenStore& open_store, bool has_decided_on_key);

  void tell(const Node& node) override;
  [[nodiscard]] std::optional<segments::TrimPoint> end_of(GroupId group) const override;
  [[nodiscard]] bool has_deletion(GroupId group) const override;
  void ask(const HistoryQuestion& question, std::function<void(HistoryAnswer)> done) override;

  /// Returns lines for /metrics.
  [[nodiscard]] std::string metrics() const;

 private:
  /// Times are of monotonic_ns().
  struct State {
    bool has_one = false;  // the cluster has an archive
    std::uint64_t every_ns = kArchiveEveryNsDefault;
    std::string upload_problem{}, expiry_problem{}, reload_problem{}, history_problem{};
    std::uint64_t reloading_since_ns = 0, history_problem_ns = 0;
    std::uint64_t runs = 0, gaps = 0;
    bool is_behind = false;
    std::optional<double> disk_seconds_left{};
  };

  void start(Engine& engine, const Config& config);
  void stop();
  /// Returns false if the node stops.
  bool pause(std::uint64_t ns);
  [[nodiscard]] State state() const;
  void change(const std::function<void(State&)>& how);

  // Each has a thread.
  void upload();
  void follow();
  void report(const std::vector<std::string>& directories);

  [[nodiscard]] HistoryAnswer answer(const HistoryQuestion& question);
  /// Returns why the archive does not advance; empty: it does.
  [[nodiscard]] std::string trouble_in(const State& now) const;

  std::atomic<bool> is_stopped_ = false, leads_ = false;
  const std::unique_ptr<objects::Store> store_;
  const bool has_decided_on_key_;
  Published published_{*store_};
  RecordCache records_{*store_};
  History history_{*store_, records_};
  std::shared_ptr<ListenerHost> host_;
  std::function<void(const Notice&)> on_notice_;
  std::uint64_t started_ns_ = 0;

  mutable std::mutex mutex_;
  std::condition_variable stopped_;
  State state_;
  std::mutex reload_mutex_;  // among the answers

  Workers answerers_;
  std::vector<std::jthread> threads_;
};

}  // namespace sluice::tools::archive
