// sluice trim: deletes the beginning of a group's log on every node.
#include <fmt/format.h>

#include <memory>
#include <string>

#include "engine/admin/groups.h"
#include "tools/cli/errors.h"
#include "tools/cli/moment.h"
#include "tools/client/answers.h"
#include "tools/client/cluster_name.h"
#include "tools/client/group_lookup.h"
#include "tools/client/members.h"
#include "tools/client/owners.h"
#include "tools/client/time_search.h"
#include "tools/commands/commands.h"

namespace sluice::tools {
namespace {

class Trim : public Command {
 public:
  const char* name() const override { return "trim"; }
  const char* summary() const override {
    return "Deletes the entries of a group before an index, on every node. Segment files that no "
           "group needs any more are reused.";
  }

  void declare(OptionSet& options) override {
    cluster_.declare_for_writers(options);
    cluster_.from_operator = true;
    lookup_.declare_log(options, group_);
    options.require("group");
    cluster_.declare_timeout(options);
    options.number("first", first_, {1},
                   "first index to keep. Only whole batches are deleted, so earlier entries of its "
                   "batch stay too");
    options.text("before", before_, "TIME",
                 "delete the entries before this time: an age (90s, 30m, 12h, 7d) or a time "
                 "(2026-12-19T08:30:00+01:00; without an offset it is in UTC)");
    override_.declare(options);
  }

  int run(const OptionSet& options) override {
    if (options.given("first") == options.given("before"))
      throw UsageError("say what to delete: --first or --before");
    const std::uint64_t before_ns = before_.empty() ? 0 : moment_of("--before", before_);
    Link link(cluster_);
    name_cluster(link, cluster_);
    lookup_.use(link);
    return lookup_.run([&] { return trim(link, before_ns); });
  }

 private:
  int trim(Link& link, std::uint64_t before_ns) {
    if (!before_.empty()) {
      first_ = first_index_since(link, GroupId(group_), before_ns, Skipping::kNone).value();
    }
    const Sequence writer = override_.apply(link, GroupId(group_));
    const client::FencedTrimOptions wanted{GroupId(group_), Index(first_), writer};
    const client::TrimOutcome outcome = link.run(link.cluster().trim_fenced(wanted));
    if (outcome.code == Errc::kFenced)
      throw Failure(admin::fenced_out(link.cluster(), wanted.group, writer).error().message);
    if (outcome.code != Errc::kOk) {
      override_.explain(outcome.code, link, GroupId(group_), lookup_.text_of(GroupId(group_)));
      const std::string refusal = link.refusal();
      throw Failure(
          explain_trim(
              outcome.code, Index(first_), GroupId(group_),
              ask_after_failure(link, client::GroupSelection::named({GroupId(group_)})).nodes) +
          refusal);
    }
    fmt::print("{} begins at index {}\n", lookup_.text_of(GroupId(group_)),
               outcome.first_index.value());
    if (before_.empty() && outcome.first_index < Index(first_)) {
      fmt::print(stderr,
                 "note: a trim deletes only whole batches, so the entries {} to {} stay{}\n",
                 outcome.first_index.value(), first_ - 1,
                 has_standbys(link) ? ". It also waits for those in 'sluice standby list'" : "");
    }
    return kExitOk;
  }

  static bool has_standbys(Link& link) {
    return !link.run(link.cluster().members()).standbys.empty();
  }

  ClusterOptions cluster_;
  GroupLookup lookup_{cluster_};
  OwnerOverride override_;
  std::uint32_t group_ = 0;
  std::uint64_t first_ = 0;
  std::string before_;
};

}  // namespace

std::unique_ptr<Command> make_trim_command() { return std::make_unique<Trim>(); }

}  // namespace sluice::tools
