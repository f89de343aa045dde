// sluice postgres receive: a service beside the server.
#include <fmt/format.h>

#include <random>

#include "tools/cli/errors.h"
#include "tools/postgres/backups.h"
#include "tools/postgres/child.h"
#include "tools/postgres/cluster_log.h"
#include "tools/postgres/commands.h"
#include "tools/postgres/pq_server.h"
#include "tools/postgres/receiver.h"
#include "tools/postgres/take_over.h"

namespace sluice::postgres {
namespace {

constexpr std::uint64_t kSecond = 1'000'000'000;
constexpr std::uint64_t kServerPauseNs = kSecond;
/// Each try is an error in the server's log.
constexpr std::uint64_t kTakenPauseNs = 3 * kSecond;
constexpr std::uint64_t kClusterPauseNs = kSecond / 10;

void say(const std::string& text) { fmt::print(stderr, "sluice postgres receive: {}\n", text); }

/// Says when commits are as safe as the log, and when they have to wait for it.
class Progress {
 public:
  void look(std::uint64_t now_ns, Lsn committed, Lsn server) {
    if (committed >= server) {
      if (!caught_up_) say(fmt::format("caught up at {}", to_string(committed)));
      *this = {};
      caught_up_ = true;
      return;
    }
    if (late_since_ns_ == 0) late_since_ns_ = now_ns;
    const std::uint64_t late_ns = now_ns - late_since_ns_;
    if (late_ns < next_word_ns_) return;
    say(fmt::format("behind by {} KiB for {} s: commits that wait for Sluice wait",
                    (server - committed) >> 10, late_ns / kSecond));
    next_word_ns_ = late_ns + 60 * kSecond;
    caught_up_ = false;
  }

 private:
  bool caught_up_ = false;
  std::uint64_t late_since_ns_ = 0;
  std::uint64_t next_word_ns_ = 5 * kSecond;
};

class Receive : public tools::Command {
 public:
  const char* name() const override { return "receive"; }
  const char* summary() const override {
    return "Receives a server's write-ahead log, as its synchronous standby. Run it beside the "
           "server, as a service. Exit status 3: another server took the database over, and the "
           "commits of this one are no longer safe.";
  }
  void declare(tools::OptionSet& options) override {
    declare_group_of_log(options, cluster_, lookup_, group_);
    declare_server(options, dbname_);
    options.text("slot", slot_, "NAME", "replication slot; it is made if there is none");
    declare_group_of_backups(options, lookup_, backup_group_);
    options.flag(
        "other-backups", any_backups_,
        "another tool takes the backups. Without this, commits wait behind a gap in the log "
        "until there is a new backup");
    options.text("when-fenced", when_fenced_, "COMMAND",
                 "run this if another server took the database over, for example to stop this one");
  }
  int run(const tools::OptionSet& given) override {
    lookup_.resolve();
    if (!any_backups_) check_groups(group_, backup_group_);
    if (any_backups_) given.refuse_unused({"backup-group"}, "with --other-backups");
    ClusterLog log(cluster_, GroupId(group_), Content::kWal);
    PqServer server(log.link().io(), dbname_, slot_);
    Progress progress;
    // Containers can have one host's name and the same number of a process.
    Receiver receiver(
        server, log, fmt::format("{}, {:08x}", host_and_process(), std::random_device{}()),
        {.say = [this](const std::string& text) { tell(text); },
         .is_restorable =
             [&](const WalPosition& since) { return has_backup(log.link().io().now_ns(), since); },
         .on_progress = [&](Lsn committed,
                            Lsn end) { progress.look(log.link().io().now_ns(), committed, end); }});
    log.link().set_tick_ms(1000);
    try {
      while (true) {
        progress = {};
        try_once(receiver, log.link());
      }
    } catch (const tools::Stopped&) {
      return tools::kExitOk;
    } catch (const Fenced& error) {
      say(error.what());
      if (!when_fenced_.empty() && run_shell(when_fenced_) != 0)
        say(fmt::format("this command failed: {}", when_fenced_));
      return kExitFenced;
    }
  }

 private:
  void try_once(Receiver& receiver, tools::Link& link) {
    try {
      receiver.run();
    } catch (const ServerTaken& error) {
      say_once(error.what());
      pause(link, kTakenPauseNs);
    } catch (const ServerAway& error) {
      say_once(fmt::format("the server: {}", error.what()));
      pause(link, kServerPauseNs);
    } catch (const Interrupted& error) {
      say_once(error.what());
      pause(link, kClusterPauseNs);
    }
  }
  void tell(const std::string& text) {
    say(text);
    said_.clear();
  }
  /// Not again if it is the last line.
  void say_once(const std::string& text) {
    if (text != said_) say(text + "; trying on");
    said_ = text;
  }
  /// Asks once a second: the log waits meanwhile.
  bool has_backup(std::uint64_t now_ns, const WalPosition& since) {
    if (any_backups_ || newest_backup_ >= since) return true;
    if (now_ns < look_again_ns_) return false;
    look_again_ns_ = now_ns + kSecond;
    ClusterLog log(cluster_, GroupId(backup_group_), Content::kBackups);
    const std::vector<LogRecord> backups = list_backups(log);
    if (!backups.empty()) newest_backup_ = backups.back().begin();
    return newest_backup_ >= since;
  }
  static void pause(tools::Link& link, std::uint64_t ns) {
    link.run(link.cluster().sleep(ns / 1'000'000));
  }

  tools::ClusterOptions cluster_;
  tools::GroupLookup lookup_{cluster_};
  std::uint32_t group_ = 0, backup_group_ = 1;
  bool any_backups_ = false;
  std::uint64_t look_again_ns_ = 0;
  WalPosition newest_backup_;  // as far as it was looked for
  std::string dbname_;
  std::string slot_ = "sluice";
  std::string when_fenced_;
  std::string said_;  // by say_once(), and nothing since
};

}  // namespace

std::unique_ptr<tools::Command> make_receive_command() { return std::make_unique<Receive>(); }

}  // namespace sluice::postgres
