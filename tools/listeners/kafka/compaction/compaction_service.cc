#include "tools/listeners/kafka/compaction/compaction_service.h"

#include <pthread.h>

#include <chrono>
#include <condition_variable>
#include <filesystem>
#include <map>
#include <mutex>
#include <optional>
#include <thread>
#include <utility>

#include "engine/compaction/compaction.h"
#include "tools/listeners/kafka/compaction/partition_compactor.h"
#include "tools/listeners/kafka/compaction/schedule.h"
#include "tools/listeners/kafka/data/appender.h"
#include "tools/listeners/kafka/state/topic_options.h"

namespace sluice::kafka {
namespace {

class NodeCompactionService final : public CompactionService {
 public:
  NodeCompactionService(Engine& engine, Controller& controller, ViewBoard& board,
                        std::string directory, std::size_t pass_bytes)
      : engine_(engine),
        controller_(controller),
        board_(board),
        directory_(std::move(directory)),
        compactor_(std::make_shared<PartitionCompactor>(controller, directory_, pass_bytes)),
        thread_([this](const std::stop_token& stop) { run(stop); }) {}

  Report::Compaction report() const override {
    const std::lock_guard lock(mutex_);
    return report_;
  }

 private:
  /// So many new aborted ranges cause a pass. The state can forget them only afterwards.
  static constexpr std::size_t kAbortedRangesMax = 1000;
  /// The passes that end a shortage of space would otherwise cause the next one.
  static constexpr std::chrono::minutes kShortageTimeMin{10};

  /// A base asks for its next pass by the settings with which it was made.
  struct Settings {
    bool compacts = false;
    CompactionRules rules{};
    Retention retention{};
    bool operator==(const Settings&) const = default;
  };
  struct Kept {
    std::unique_ptr<Compaction> compaction{};
    CompactionOptions options{};
    std::uint64_t round = 0;
    Settings settings{};
    bool knows_retention = false;  // of `settings`
    Index changed_at{};            // a base up to this index may have other settings
    bool has_seen_base = false;
    Index base{};
    std::size_t aborted_ranges = 0;  // the fewest since `base` was first seen
    bool has_shed_head = false;      // it has asked for a pass in this shortage of space
  };

  void run(const std::stop_token& stop) {
    ::pthread_setname_np(::pthread_self(), "sluice-topics");
    std::condition_variable_any sleeper;
    while (!stop.stop_requested()) {
      Report::Compaction report = look_at_all(stop);
      compactor_->spent_files.shrink();
      std::unique_lock lock(mutex_);
      report_ = std::move(report);
      (void)sleeper.wait_for(lock, stop, std::chrono::milliseconds(CompactionRules::kPauseMsMin),
                             [] { return false; });
    }
  }

  Report::Compaction look_at_all(const std::stop_token& stop) {
    Report::Compaction report{.passes = compactor_->passes,
                              .written_bytes = compactor_->written_bytes,
                              .removed_records = compactor_->removed_records};
    ++round_;
    head_bytes_ = 0;
    if (const std::shared_ptr<const View> view = controller_.view()) {
      for (const auto& [name, topic] : view->topics)
        if (topic->may_compact && !stop.stop_requested()) look_at(*topic, report);
    }
    std::erase_if(kept_, [this](const auto& each) { return each.second.round != round_; });
    look_at_disk();
    return report;
  }

  /// The bases are in the first data directory.
  void look_at_disk() {
    const auto now = std::chrono::steady_clock::now();
    if (head_bytes_ > 0) {
      std::error_code error;
      const std::filesystem::space_info space = std::filesystem::space(directory_, error);
      if (!error && is_short_of_space({space.capacity, space.available}, head_bytes_))
        shortage_end_ = now + kShortageTimeMin;
    }
    compactor_->spares_heads = now >= shortage_end_;
  }

  void look_at(const Topic& topic, Report::Compaction& report) {
    const Settings settings{is_compacted(topic), compaction_rules(topic)};
    for (const Partition& partition : topic.partitions) {
      const std::string problem = look_at(partition, settings, topic.configured_ms, report);
      if (problem.empty() || report.failing++ > 0) continue;
      report.problem = "partition " + std::to_string(&partition - topic.partitions.data()) +
                       " of topic " + topic.name + ": " + problem;
    }
  }

  /// Returns why the partition gets no passes, or nothing.
  std::string look_at(const Partition& partition, Settings settings, std::int64_t configured_ms,
                      Report::Compaction& report) {
    ViewBoard::Slot& slot = board_.slot(partition.group);
    GroupView served;
    if (slot.read(served, std::nullopt) == 0 || served.deleted) return {};
    if (served.elsewhere) {
      slot.transactions.cleaned_end = 0;
      return {};
    }
    if (!settings.compacts && !served.compacted) return {};
    Kept& kept = kept_[partition.group];
    kept.round = round_;
    if (kept.compaction == nullptr) {
      served.retention = {Retention::kAll, Retention::kAll};
      kept.options = options_for({partition, settings.rules, served}, settings.compacts);
      auto started = Compaction::start(engine_, partition.group, kept.options, compactor_);
      if (!started) return started.error();
      kept.compaction = std::move(*started);
      kept.settings = settings;  // the first pass can come before the next round
      return {};
    }
    const CompactionStatus status = kept.compaction->status();
    if (status.view.commit_index == Index{}) return status.problem;  // it is not filled yet
    settings.retention = status.view.retention;
    if (!std::exchange(kept.knows_retention, true)) kept.settings.retention = settings.retention;
    // The options can have changed while this listener did not run. It looks only once, because
    // the two times come from different clocks.
    const BaseView& base = status.view.base;
    if (base.index != Index{} && !std::exchange(kept.has_seen_base, true) &&
        std::cmp_less(base.time_ns / kMsNs, configured_ms)) {
      kept.changed_at = std::max(kept.changed_at, base.index);
    }
    const auto transactions = slot.transactions.known();
    const Backlog backlog{partition, settings.rules, status.view, status.log_bytes,
                          transactions->cleaned_end};
    if (settings.compacts) head_bytes_ += backlog.head_bytes();
    const CompactionOptions options = options_for(backlog, settings.compacts);
    if (options != kept.options && kept.compaction->set_options(options) == Errc::kOk)
      kept.options = options;
    slot.transactions.cleaned_end = backlog.own_cleaned_end(served.base);
    if (needs_pass(kept, backlog, settings, transactions->aborted.size()) && status.view.leads &&
        !status.is_busy)
      kept.compaction->request_pass();
    // The leader may have enough space, so this node asks itself.
    if (compactor_->spares_heads) {
      kept.has_shed_head = false;
    } else if (settings.compacts && !status.is_busy && !std::exchange(kept.has_shed_head, true) &&
               backlog.may_have_head_in_base(wall_clock_ms())) {
      kept.compaction->request_pass();
    }

    ++report.partitions;
    report.base_bytes += status.view.base.size_bytes;
    report.log_bytes += status.log_bytes;
    return status.problem;
  }

  CompactionOptions options_for(const Backlog& backlog, bool compacts) const {
    using enum CompactionOptions::Mode;
    if (compacts)
      return {kOn,
              compactor_->spares_heads ? backlog.log_bytes_min()
                                       : static_cast<std::uint64_t>(backlog.rules.dirty_bytes_min),
              backlog.rules.dirty_ratio, static_cast<std::uint64_t>(backlog.lag_ms_max())};
    // kDropBase would be cheaper for DeleteRecords. But it could meet a newer base than this one.
    return {backlog.has_dead_records(wall_clock_ms()) ? kOn : kOff, ~std::uint64_t{0}};
  }

  /// It knows the reasons that the engine does not.
  static bool needs_pass(Kept& kept, const Backlog& backlog, const Settings& settings,
                         std::size_t ranges) {
    const BaseView& base = backlog.view.base;
    if (std::exchange(kept.settings, settings) != settings)
      kept.changed_at = backlog.view.commit_index;
    if (std::exchange(kept.base, base.index) != base.index) kept.aborted_ranges = ranges;
    kept.aborted_ranges = std::min(kept.aborted_ranges, ranges);
    if (backlog.has_dead_records(wall_clock_ms())) return true;
    return settings.compacts && (backlog.is_above_retention() ||
                                 (base.index != Index{} && base.index <= kept.changed_at) ||
                                 ranges >= kept.aborted_ranges + kAbortedRangesMax);
  }

  Engine& engine_;
  Controller& controller_;
  ViewBoard& board_;
  const std::string directory_;
  const std::shared_ptr<PartitionCompactor> compactor_;
  std::map<GroupId, Kept> kept_;
  std::uint64_t round_ = 0;
  std::uint64_t head_bytes_ = 0;  // of all partitions, in this round
  std::chrono::steady_clock::time_point shortage_end_{};

  mutable std::mutex mutex_;
  Report::Compaction report_;
  std::jthread thread_;
};

}  // namespace

std::unique_ptr<CompactionService> CompactionService::start(Engine& engine, Controller& controller,
                                                            ViewBoard& board, std::string directory,
                                                            std::size_t pass_bytes) {
  return std::make_unique<NodeCompactionService>(engine, controller, board, std::move(directory),
                                                 pass_bytes);
}

}  // namespace sluice::kafka
