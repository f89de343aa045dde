// sluice postgres check: are commits safe? For people, and for monitoring by its exit status.
#include <fmt/format.h>

#include <ctime>
#include <optional>
#include <string>
#include <vector>

#include "tools/cli/errors.h"
#include "tools/postgres/backups.h"
#include "tools/postgres/cluster_log.h"
#include "tools/postgres/commands.h"
#include "tools/postgres/commit_settings.h"
#include "tools/postgres/pq_server.h"
#include "tools/postgres/wal_reader.h"

namespace sluice::postgres {
namespace {

class Check : public tools::Command {
 public:
  const char* name() const override { return "check"; }
  const char* summary() const override {
    return "Checks that each commit of a server survives the loss of its machine. Exit status 0: "
           "yes. 1: no, and each reason is a line.";
  }
  void declare(tools::OptionSet& options) override {
    declare_group_of_log(options, cluster_, lookup_, group_);
    declare_group_of_backups(options, lookup_, backup_group_);
    declare_server(options, dbname_);
    options.text("slot", slot_, "NAME", "replication slot of the receiver");
    options.flag("other-backups", other_backups_,
                 "another tool takes the backups, or archives their write-ahead log: do not look "
                 "for a backup");
  }
  int run(const tools::OptionSet& given) override {
    lookup_.resolve();
    if (!other_backups_) check_groups(group_, backup_group_);
    if (other_backups_) given.refuse_unused({"backup-group"}, "with --other-backups");
    const PqConnection server = connect_to(dbname_);
    look_at_receiver(*server);
    for (std::string& weak :
         weak_settings(*server, dbname_, standbys_.receiver.empty() ? nullptr : &standbys_))
      reasons_.push_back(std::move(weak));
    look_at_backups();
    for (const std::string& reason : reasons_) fmt::print("unprotected: {}\n", reason);
    if (!reasons_.empty()) return tools::kExitFailure;
    fmt::print("protected: commits are on a majority of the log's nodes; {}\n", backup_);
    return tools::kExitOk;
  }

 private:
  void look_at_receiver(PGconn& server) {
    system_ = ask(server, "SELECT system_identifier FROM pg_control_system()");
    const PqResult found = query(
        server, fmt::format("SELECT r.state, r.sync_state, pg_wal_lsn_diff(pg_current_wal_lsn(), "
                            "r.flush_lsn)::bigint, r.application_name, r.flush_lsn, r.pid FROM "
                            "pg_stat_replication r JOIN pg_replication_slots s ON s.active_pid = "
                            "r.pid WHERE s.slot_name = '{}'",
                            slot_));
    if (PQntuples(found.get()) == 0) {
      reasons_.emplace_back("no receiver is connected (sluice postgres receive)");
      return;
    }
    if (PQgetisnull(found.get(), 0, 0) != 0) {
      reasons_.emplace_back("this role may not see the receiver's state: grant pg_monitor to it");
      return;
    }
    if (value(*found, 0, 3) == kObserverName) {
      reasons_.emplace_back("the log has a gap, and the receiver waits for a new backup");
      return;
    }
    confirmed_ = parse_lsn(value(*found, 0, 4));
    standbys_.receiver = value(*found, 0, 3);
    const PqResult others = query(
        server, fmt::format("SELECT application_name FROM pg_stat_replication WHERE pid <> {} AND "
                            "sync_priority > 0 AND flush_lsn IS NOT NULL",
                            value(*found, 0, 5)));
    for (int row = 0; row < PQntuples(others.get()); ++row)
      standbys_.others.push_back(value(*others, row, 0));
    const std::string sync = value(*found, 0, 1);
    standbys_.is_synchronous = sync == "sync" || sync == "quorum";
    if (value(*found, 0, 0) != "streaming")
      reasons_.push_back(fmt::format("the receiver is behind by {} bytes", value(*found, 0, 2)));
  }

  /// The receiver may write to another group or cluster, or be another program.
  void look_at_log(const LogRecord& last) {
    if (std::to_string(last.system()) != system_)
      reasons_.emplace_back("the group holds the log of another database");
    else if (confirmed_ && last.end().lsn < *confirmed_)
      reasons_.push_back(
          fmt::format("the log ends at {}, and the receiver of this server has confirmed {}: it "
                      "writes to another group or cluster",
                      to_string(last.end()), to_string(*confirmed_)));
  }

  void look_at_backups() {
    ClusterLog log(cluster_, GroupId(group_), Content::kWal);
    WalReader reader(log);
    if (!reader.last()) {
      reasons_.emplace_back("the log is empty");
      return;
    }
    look_at_log(*reader.last());
    if (other_backups_) return;
    ClusterLog backups(cluster_, GroupId(backup_group_), Content::kBackups);
    const std::vector<LogRecord> usable = usable_backups(backups, reader);
    if (usable.empty()) {
      reasons_.push_back(fmt::format(
          "there is no backup that can be restored (one that begins behind {}): sluice postgres "
          "backup",
          to_string(reader.whole_since())));
      return;
    }
    if (needs_archive(usable.back(), reader))
      reasons_.push_back(
          fmt::format("the log begins at {}, behind the last backup: take a new one, or pass "
                      "--other-backups if "
                      "another archive has the rest",
                      to_string(reader.first()->begin())));
    const stored::BackupEnd& newest = *usable.back().record().body_as_BackupEnd();
    const auto age_s = static_cast<std::uint64_t>(std::time(nullptr)) - newest.time_s();
    backup_ = fmt::format("last backup {}, {} h old", newest.label()->string_view(), age_s / 3600);
  }

  tools::ClusterOptions cluster_;
  tools::GroupLookup lookup_{cluster_};
  std::uint32_t group_ = 0, backup_group_ = 1;
  bool other_backups_ = false;
  std::string dbname_;
  std::string slot_ = "sluice";
  std::string system_;            // identifier of the server's database
  std::optional<Lsn> confirmed_;  // by the receiver
  ConnectedStandbys standbys_;    // without a receiver: empty
  std::vector<std::string> reasons_;
  std::string backup_ = "backups were not checked";
};

}  // namespace

std::unique_ptr<tools::Command> make_check_command() { return std::make_unique<Check>(); }

}  // namespace sluice::postgres
