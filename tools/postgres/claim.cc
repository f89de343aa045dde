// sluice postgres claim: before a standby is promoted.
#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <thread>

#include "tools/cli/errors.h"
#include "tools/postgres/claim_file.h"
#include "tools/postgres/cluster_log.h"
#include "tools/postgres/commands.h"
#include "tools/postgres/lineage.h"
#include "tools/postgres/protect.h"
#include "tools/postgres/standby.h"
#include "tools/postgres/take_over.h"

namespace sluice::postgres {

namespace {

using namespace std::chrono_literals;

constexpr std::chrono::milliseconds kAskAgain = 100ms;

class Claim : public tools::Command {
 public:
  const char* name() const override { return "claim"; }
  const char* summary() const override {
    return "Takes the database over for a standby that is promoted next (Patroni: pre_promote). "
           "From then on the old server's commits are not acknowledged, and wal-get gives the "
           "standby all commits that were acknowledged before. It sets the standby's "
           "synchronous_standby_names, so that commits wait for Sluice after the promotion.";
  }
  void declare(tools::OptionSet& options) override {
    declare_group_of_log(options, cluster_, lookup_, group_);
    options.text("pgdata", pgdata_, "DIR",
                 "data directory of the standby: its promotion then waits for the log");
    options.require("pgdata");
    options.number("wait-s", wait_s_, {1, 86'400},
                   "longest time for the standby to replay what it has, in seconds");
    declare_receiver_name(options, receiver_);
    options.flag("protect", protect_, "restates what claim always does");
  }
  int run(const tools::OptionSet& given) override {
    if (!protect_ && given.given_here("protect"))
      throw tools::UsageError("claim always protects: remove protect = false");
    lookup_.resolve();
    ClusterLog log(cluster_, GroupId(group_), Content::kWal);
    // A standby that is refused must not disturb a server that still works.
    WalReader before(log);
    (void)standing_of(before, LocalWal(pgdata_));
    protect();
    WalPosition end;
    Timeline reached;
    do {  // If the standby follows a promoted server meanwhile, that one must be fenced, too.
      reached = LocalWal(pgdata_).timeline();
      // First the files: from the claim on the standby must have what the log has.
      write_claim_files(pgdata_, log.last().value().timeline());
      end = claim_log(log, [&] { return standing(log) == Standing::kGaveUp; }, reached);
      wait_for_standby(log, end.timeline);
    } while (LocalWal(pgdata_).timeline() > std::max(reached, end.timeline));
    fmt::print("claimed at {}\n", to_string(end));
    return tools::kExitOk;
  }

 private:
  Standing standing(Log& log) const {
    WalReader reader(log);
    return standing_of(reader, LocalWal(pgdata_));
  }

  void protect() const {
    const std::string names = protect_commits(pgdata_, receiver_, OtherStandbys::kRefuse);
    if (!names.empty())
      fmt::print(stderr, "sluice postgres claim: set synchronous_standby_names = '{}'\n", names);
    // The setting may also be in the file without being in force.
    reload_server(pgdata_);
  }

  /// A standby on a later timeline never asks for the claimed one, and needs nothing of it. It can
  /// get there while it is awaited, by streaming from a promoted server.
  bool has_passed(Log& log, Timeline claimed) const {
    return LocalWal(pgdata_).timeline() > claimed && standing(log) != Standing::kNeedsLog;
  }

  /// Until the standby has the end of the log, or is certain to ask for it.
  void wait_for_standby(ClusterLog& log, Timeline claimed) {
    const auto give_up = std::chrono::steady_clock::now() + std::chrono::seconds(wait_s_);
    while (!has_passed(log, claimed) && !is_answered(pgdata_) && make_standby_ask(pgdata_)) {
      if (log.link().stopped()) throw tools::Stopped();
      if (std::chrono::steady_clock::now() > give_up)
        throw tools::Failure(fmt::format(
            "the log is claimed, but in {} s the standby did not ask for its end. Do not promote "
            "it yet: it may lack commits. Check its restore_command (sluice postgres wal-get), and "
            "that its replay is neither paused nor delayed; then claim again",
            wait_s_));
      std::this_thread::sleep_for(kAskAgain);
    }
  }

  tools::ClusterOptions cluster_;
  tools::GroupLookup lookup_{cluster_};
  std::uint32_t group_ = 0;
  std::string pgdata_;
  std::uint32_t wait_s_ = 60;
  std::string receiver_ = kReceiverName;
  bool protect_ = true;
};

}  // namespace

std::unique_ptr<tools::Command> make_claim_command() { return std::make_unique<Claim>(); }

}  // namespace sluice::postgres
