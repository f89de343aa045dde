// sluice trim: deletes the beginning of a group's log on every node.
#include <fmt/format.h>

#include <memory>
#include <string>

#include "tools/cli/errors.h"
#include "tools/cli/moment.h"
#include "tools/client/answers.h"
#include "tools/client/cluster_name.h"
#include "tools/client/group_lookup.h"
#include "tools/client/loop.h"
#include "tools/client/members.h"
#include "tools/client/time_search.h"
#include "tools/commands/commands.h"

namespace sluice::tools {
namespace {

class Trim : public Command, private client::Events {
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
    cluster_.declare_timeout(options);
    options.number("first", first_, {1},
                   "first index to keep. Only whole batches are deleted, so earlier entries of its "
                   "batch stay too");
    options.text("before", before_, "TIME",
                 "delete the entries before this time: an age (90s, 30m, 12h, 7d) or a time "
                 "(2026-12-19T08:30:00+01:00; without an offset it is in UTC)");
  }

  int run(const OptionSet& options) override {
    if (options.given("first") == options.given("before"))
      throw UsageError("say what to delete: --first or --before");
    const std::uint64_t before_ns = before_.empty() ? 0 : moment_of("--before", before_);
    name_cluster(cluster_);
    return lookup_.run([&] { return trim(before_ns); });
  }

 private:
  int trim(std::uint64_t before_ns) {
    if (!before_.empty()) {
      first_ = first_index_since(cluster_, GroupId(group_), before_ns, Skipping::kNone).value();
    }
    ClientLoop loop(cluster_, *this);
    loop.client().trim(0, GroupId(group_), Index(first_), cluster_.timeout_ms);
    while (!done_) loop.turn();
    if (outcome_.code != Errc::kOk) {
      const std::string refusal = loop.refusal();
      throw Failure(explain_trim(outcome_.code, Index(first_), GroupId(group_),
                                 ask_after_failure(cluster_).nodes) +
                    refusal);
    }
    fmt::print("{} begins at index {}\n", lookup_.text_of(GroupId(group_)),
               outcome_.first_index.value());
    if (before_.empty() && outcome_.first_index < Index(first_)) {
      fmt::print(stderr, "note: a trim deletes only whole batches, so the entries {} to {} stay\n",
                 outcome_.first_index.value(), first_ - 1);
    }
    return kExitOk;
  }

  void on_append(std::uint64_t, const client::AppendOutcome&) override {}
  void on_trim(std::uint64_t, const client::TrimOutcome& outcome) override {
    outcome_ = outcome;
    done_ = true;
  }

  ClusterOptions cluster_;
  GroupLookup lookup_{cluster_};
  std::uint32_t group_ = 0;
  std::uint64_t first_ = 0;
  std::string before_;
  bool done_ = false;
  client::TrimOutcome outcome_;
};

}  // namespace

std::unique_ptr<Command> make_trim_command() { return std::make_unique<Trim>(); }

}  // namespace sluice::tools
