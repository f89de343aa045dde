#include "tools/listeners/redis/move/live_import.h"

#include <chrono>
#include <optional>
#include <thread>

#include "tools/listeners/redis/log/hold.h"
#include "tools/listeners/redis/move/hold_writer.h"
#include "tools/listeners/redis/move/log_reader.h"
#include "tools/listeners/redis/move/own_redis.h"
#include "tools/listeners/redis/move/source.h"
#include "tools/listeners/redis/move/source_sentinels.h"
#include "tools/system/atomic_file.h"

namespace sluice::redis {
namespace {

constexpr const char* kAwaitsPrimary =
    "waits until a node has loaded the data. If that lasts, see 'sluice health' and the nodes' "
    "logs";

class LiveImport {
 public:
  explicit LiveImport(const LiveImportOptions& options)
      : options_(options),
        source_(options.source, options.is_stopping),
        sentinels_(options.on_event),
        cluster_(options.cluster, options.group, options.timeout_ms, beat_),
        writer_(cluster_, [this](const std::string& why) { tell_problem(why); }) {}

  std::uint64_t run() {
    std::uint64_t keys = 0;
    try {
      takeover_ = read_unwritten(cluster_).takeover;
      start_trial();
      while (!follow_once()) wait_a_second();
      keys = trial_->count_keys();
    } catch (const Error& error) {
      source_.resume();
      throw Error(error.what() + describe_state());
    }
    try {
      writer_.release();
    } catch (const Error& error) {
      throw Error(std::string(error.what()) +
                  ". The cluster has all data, and may serve or not. If it answers MASTERDOWN, "
                  "send CLIENT UNPAUSE to the source, and run the command again");
    }
    try {
      options_.on_event(kAwaitsPrimary);
      writer_.await_primary();
    } catch (const Error& error) {
      throw Error(std::string(error.what()) +
                  ". The cluster has all data, and serves when a node has loaded it. Move the "
                  "clients only then");
    }
    return keys;
  }

 private:
  using Clock = std::chrono::steady_clock;

  /// The source is paused only when the rest takes a moment.
  static constexpr std::uint64_t kCutOverLagBytesMax = 4u << 20;
  static constexpr std::chrono::milliseconds kLookInterval{100};

  void start_trial() {
    trial_.emplace(options_.trial, takeover_.databases);
    trial_->require_kind(takeover_.server);
    is_trial_fresh_ = true;
  }

  /// Returns true if the log has all writes of the source, and false if the link is lost.
  bool follow_once() try {
    source_.check(options_.pauses_source);
    count_sentinels();
    if (source_.attach(takeover_.server)) {
      options_.on_event("the stream continues");
    } else {
      copy_rdb();
    }
    last_problem_.clear();
    sentinels_.begin_hearing(Clock::now());
    // A Sentinel can arrive during the pause.
    for (follow_stream(); !is_unwatched(); follow_stream()) {
      source_.resume();
      if (source_.may_be_paused()) throw SourceError("the source does not end its pause");
    }
    return true;
  } catch (const SourceError& error) {
    if (!writer_.may_hold()) throw;
    source_.resume();
    tell_problem(error.what());
    return false;
  }

  void copy_rdb() {
    // The operator's word was about the copy that a new hold erases. The source may be empty now.
    if (writer_.may_hold() && options_.wants_cut_over()) {
      throw Error(
          "the source cannot continue its stream, and may have lost data: check it, and remove the "
          "file of --cut-over-file");
    }
    options_.on_event(writer_.may_hold()
                          ? "the source cannot continue its stream, so the copy begins again. If "
                            "this repeats, raise its repl-backlog-size and the "
                            "client-output-buffer-limit of its replicas"
                          : "copies the data of " + options_.source.address);
    system::AtomicFile received(temporary_parent() + "/sluice-redis.rdb");
    std::uint64_t size_bytes = 0;
    source_.receive_rdb([&](std::string_view bytes) {
      received.write(bytes);
      options_.on_progress("bytes from the source", size_bytes += bytes.size(), 0);
    });
    RdbFile file(received.draft(), "the source's RDB");
    if (!is_trial_fresh_) start_trial();
    is_trial_fresh_ = false;
    trial_->load(file, beat_);
    writer_.hold(takeover_);
    writer_.append_rdb(file, [&](std::uint64_t done_bytes) {
      options_.on_progress("bytes into the log", done_bytes, size_bytes);
    });
    source_.begin_stream();
  }

  void follow_stream() {
    std::optional<std::uint64_t> last_offset;
    for (Clock::time_point look_at; !last_offset || source_.offset() < *last_offset;) {
      forward_commands();
      if (last_offset || Clock::now() < look_at) continue;
      look_at = Clock::now() + kLookInterval;
      // In this order: the offset must be later than the operator's word.
      const bool is_wanted = options_.wants_cut_over();
      const std::uint64_t end = source_.ask_end();
      const std::uint64_t lag_bytes = end - std::min(end, source_.offset());
      options_.on_lag(lag_bytes);
      if (!is_wanted) count_sentinels();
      if (!is_wanted || !is_unwatched() || lag_bytes > kCutOverLagBytesMax) continue;
      options_.on_event("cuts over");
      if (options_.pauses_source) source_.pause();
      last_offset = source_.ask_end();
    }
    // A source that has restarted meanwhile takes writes again.
    (void)source_.ask_end();
  }

  /// A write that fails in the trial would stop every node, and stay in the log.
  void forward_commands() {
    const std::string_view commands = source_.receive_commands();
    if (commands.empty()) return;
    if (options_.pauses_source) sentinels_.hear(commands, Clock::now());
    trial_->feed(commands);
    trial_->catch_up();
    writer_.append_stream(commands);
    source_.advance(commands.size());
  }

  /// Only the pause makes them fail over.
  void count_sentinels() {
    if (options_.pauses_source && !sentinels_.is_refused())
      sentinels_.count(source_.ask_subscribers(SourceSentinels::kChannel));
  }

  [[nodiscard]] bool is_unwatched() {
    count_sentinels();
    return sentinels_.allow_cut_over(Clock::now());
  }

  void tell_problem(const std::string& problem) {
    if (std::exchange(last_problem_, problem) != problem)
      options_.on_event(problem + "; the import tries again");
  }

  void wait_a_second() const {
    for (int tenths = 0; tenths < 10; ++tenths) {
      if (options_.is_stopping()) throw Error("stopped by a signal");
      std::this_thread::sleep_for(std::chrono::milliseconds(100));
    }
  }

  [[nodiscard]] std::string describe_state() const {
    std::string text = writer_.may_hold() || is_hold(takeover_)
                           ? ". The import is unfinished, and the cluster serves nobody: run the "
                             "command again, or with --abort"
                           : "";
    if (source_.may_be_paused()) text += ". The source may be paused: send it CLIENT UNPAUSE";
    return text;
  }

  const LiveImportOptions& options_;
  Source source_;
  SourceSentinels sentinels_;
  /// Each long wait calls it, so that the source keeps its replica.
  const std::function<bool()> beat_ = [this] {
    source_.keep_alive();
    return options_.is_stopping();
  };
  Cluster cluster_;
  HoldWriter writer_;
  Takeover takeover_;
  std::optional<OwnRedis> trial_;
  bool is_trial_fresh_ = false;
  std::string last_problem_;
};

}  // namespace

std::uint64_t import_live(const LiveImportOptions& options) { return LiveImport(options).run(); }

bool abort_import(const LiveImportOptions& options) try {
  Cluster cluster(options.cluster, options.group, options.timeout_ms, options.is_stopping);
  const Takeover last = read_unwritten(cluster).takeover;
  if (!is_hold(last)) return false;
  HoldWriter writer(cluster, options.on_event);
  writer.hold(last);
  writer.release();
  options.on_event(kAwaitsPrimary);
  writer.await_primary();
  return true;
} catch (const Written&) {
  throw Error("no import is unfinished, and the store keeps its data");
}

}  // namespace sluice::redis
