// sluice redis import: moves an RDB file, or a running Redis, into a store that was never written.
#include "tools/listeners/redis/import.h"

#include <fmt/format.h>
#include <unistd.h>

#include <chrono>

#include "tools/cli/errors.h"
#include "tools/cli/progress.h"
#include "tools/cli/question.h"
#include "tools/cli/sizes.h"
#include "tools/cli/stop_signal.h"
#include "tools/client/cluster_name.h"
#include "tools/client/cluster_options.h"
#include "tools/commands/redis/commands.h"
#include "tools/commands/redis/redis_options.h"
#include "tools/listeners/redis/move/live_import.h"
#include "wire/printable.h"

namespace sluice::tools {
namespace {

/// Shows an import on stderr. Without a terminal, the lag gets a line every five seconds.
class ImportDisplay {
 public:
  void attach(redis::LiveImportOptions& import) {
    import.on_event = [this](const std::string& line) { tell(line); };
    import.on_progress = [this](const char* what, std::uint64_t done, std::uint64_t total) {
      bar_.show(what, done, total);
    };
    import.on_lag = [this](std::uint64_t lag_bytes) { show_lag(lag_bytes); };
  }

 private:
  using Clock = std::chrono::steady_clock;

  void tell(const std::string& line) {
    bar_.clear();
    (void)std::fputs((printable(line, 1000) + '\n').c_str(), stderr);
    lag_due_at_ = {};
  }

  void show_lag(std::uint64_t lag_bytes) {
    const std::string line = "follows the source, with a lag of " + rounded_size(lag_bytes);
    if (bar_.visible()) return bar_.show_line(line);
    if (Clock::now() < lag_due_at_) return;
    tell(line);
    lag_due_at_ = Clock::now() + std::chrono::seconds(5);
  }

  ProgressBar bar_;
  Clock::time_point lag_due_at_;
};

class RedisImport final : public Command {
 public:
  const char* name() const override { return "import"; }
  const char* summary() const override {
    return "Moves a dump.rdb, or a running Redis (--from), into a running cluster whose Redis was "
           "never written to. With --from, it follows that Redis until the cut-over, and the "
           "cluster serves only after that. "
           "A Redis on this machine gets the data first, as a trial.";
  }

  void declare(OptionSet& options) override {
    options.positional("file", file_, "the RDB file");
    cluster_.declare_for_writers(options);
    cluster_.declare_timeout(options);
    redis_.declare(options);
    options.text("from", source_.address, "HOST:PORT", "the primary of the Redis to follow");
    options.text("cut-over-file", cut_over_file_, "FILE",
                 "create this file to cut over: the source's writes are paused, and the cluster "
                 "serves when a node has loaded all of them");
    options.flag("no-pause", leaves_source_,
                 "do not send CLIENT PAUSE. Stop all writers yourself before you cut over");
    options.text("from-user", source_.user, "NAME", "a user of that Redis (default: default)");
    options.text("from-password-file", password_file_, "FILE", "the password of that user");
    options.flag("from-tls", source_.has_tls, "use TLS. The next three options imply it");
    options.text("from-cacert", source_.cacert, "FILE",
                 "the CA of its certificate (default: those of the system)");
    options.text("from-cert", source_.cert, "FILE", "the client certificate for --from");
    options.text("from-key", source_.key, "FILE", "the key of --from-cert");
    options.flag("abort", aborts_,
                 "discard an unfinished import with --from, and let the empty store serve");
  }

  int run(const OptionSet& options) override try {
    const bool follows = !source_.address.empty();
    if (aborts_ && file_.empty()) return abort();  // it may stand beside the options of the import
    if (file_.empty() && !follows) throw UsageError("name the RDB file, or give --from");
    if (file_.empty()) return follow();
    for (const char* option : {"from", "cut-over-file", "no-pause", "abort"}) {
      if (options.given_here(option))
        throw UsageError(fmt::format("give either a file or --{}", option));
    }
    options.refuse_unused(
        {"from-user", "from-password-file", "from-tls", "from-cacert", "from-cert", "from-key"},
        "without --from");
    return import_file();
  } catch (const redis::Error& error) {
    throw Failure(error.what());
  }

 private:
  [[nodiscard]] client::Options client_options() const {
    return {.nodes = cluster_.cluster,
            .cluster_name = cluster_.cluster_id,
            .credentials = cluster_.login.credentials()};
  }

  [[nodiscard]] redis::LiveImportOptions live_options(const StopSignal& stop) const {
    return {.cluster = client_options(),
            .group = redis_.group(),
            .timeout_ms = cluster_.timeout_ms,
            .is_stopping = [&stop] { return stop.stopped(); }};
  }

  int import_file() {
    redis::Import import(file_, redis_.server());
    name_cluster(cluster_);
    const StopSignal stop([] {});
    const auto is_stopping = [&stop] { return stop.stopped(); };
    redis::Cluster cluster(client_options(), redis_.group(), cluster_.timeout_ms, is_stopping);
    const std::uint64_t keys = import.run(cluster, is_stopping);
    fmt::print("imported {} {} from {}\n", keys, keys == 1 ? "key" : "keys", file_);
    return kExitOk;
  }

  void check_source() {
    try {
      (void)redis::host_of(source_.address);
    } catch (const redis::Error& error) {
      throw UsageError(fmt::format("--from: {}", error.what()));
    }
    if (cut_over_file_.empty()) throw UsageError("--from needs --cut-over-file");
    if (::access(cut_over_file_.c_str(), F_OK) == 0)
      throw UsageError(cut_over_file_ + " exists: remove it, and create it when you cut over");
    if (source_.cert.empty() != source_.key.empty())
      throw UsageError("give both --from-cert and --from-key");
    if (!source_.user.empty() && password_file_.empty())
      throw UsageError("--from-user needs --from-password-file");
    if (!password_file_.empty()) source_.password = read_new_password(password_file_);
    if (!source_.key.empty()) decline_unseen_questions();
    source_.has_tls |= !source_.cacert.empty() || !source_.cert.empty();
  }

  int follow() {
    check_source();
    const redis::RedisProcessOptions trial = redis_.server();
    name_cluster(cluster_);
    const StopSignal stop([] {});
    redis::LiveImportOptions import = live_options(stop);
    import.source = source_;
    import.trial = trial;
    import.pauses_source = !leaves_source_;
    import.wants_cut_over = [this] { return ::access(cut_over_file_.c_str(), F_OK) == 0; };
    ImportDisplay display;
    display.attach(import);
    const std::uint64_t keys = redis::import_live(import);
    if (import.pauses_source) import.on_event("the source's writes stay paused");
    fmt::print("imported {} from {}: move the clients to the cluster\n", counted(keys, "key"),
               source_.address);
    return kExitOk;
  }

  int abort() {
    name_cluster(cluster_);
    const StopSignal stop([] {});
    redis::LiveImportOptions import = live_options(stop);
    ImportDisplay display;
    display.attach(import);
    fmt::print("{}\n", redis::abort_import(import) ? "the store is empty, and serves"
                                                   : "no import is unfinished");
    return kExitOk;
  }

  std::string file_, cut_over_file_, password_file_;
  redis::SourceOptions source_;
  bool leaves_source_ = false, aborts_ = false;
  ClusterOptions cluster_;
  RedisOptions redis_;
};

}  // namespace

std::unique_ptr<Command> make_redis_import_command() { return std::make_unique<RedisImport>(); }

}  // namespace sluice::tools
