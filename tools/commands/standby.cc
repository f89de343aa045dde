// sluice standby: the named standbys, for which trims and retention wait.
#include <fmt/format.h>

#include <algorithm>
#include <memory>
#include <string>
#include <vector>

#include "engine/admin/standbys.h"
#include "tools/cli/errors.h"
#include "tools/cli/json.h"
#include "tools/cli/sizes.h"
#include "tools/cli/table.h"
#include "tools/client/link.h"
#include "tools/commands/commands.h"

namespace sluice::tools {
namespace {

class StandbyCommand : public Command {
 public:
  const char* name() const override { return "standby"; }
  const char* summary() const override {
    return "Lists and forgets the standbys for which trims and retention wait.";
  }

  void declare(OptionSet& options) override {
    cluster_.declare(options);
    cluster_.from_operator = true;
    cluster_.declare_timeout(options);
    options.positional("ACTION", action_, "list or forget");
    options.require("ACTION");
    options.positional("NAME", name_, "forget: the name of the standby");
    options.text("prefix", prefix_, "PREFIX",
                 "forget: its prefix, if standbys of several prefixes have the name");
    options.allow_empty("prefix");
    options.command_line_only("prefix");
    options.flag("json", json_, "list: print the result as JSON");
  }

  int run(const OptionSet& options) override {
    if (action_ != "list" && action_ != "forget")
      throw UsageError(fmt::format("\"{}\" is no action: list or forget", action_));
    options.refuse_unless_action(action_, {"forget"}, {"NAME", "prefix"});
    options.refuse_unless_action(action_, {"list"}, {"json"});
    if (action_ == "forget" && name_.empty())
      throw UsageError("which standby? For example: sluice standby forget standby-1");
    if (action_ == "forget" && cluster_.cluster_id.empty())
      throw UsageError("--cluster-id is missing: a change names its cluster");
    Link link(cluster_);
    std::vector<Standby> standbys = link.must(admin::list_standbys(link.cluster()));
    if (action_ == "list") return list(standbys);
    std::erase_if(standbys, [&](const Standby& each) {
      return each.name != name_ || (options.given("prefix") && each.prefix != prefix_);
    });
    if (standbys.empty())
      throw Failure(fmt::format("there is no such standby {}: see 'sluice standby list'", name_));
    if (standbys.size() > 1)
      throw UsageError(fmt::format("{} standbys have this name: add --prefix", standbys.size()));
    link.must(admin::forget_standby(link.cluster(), standbys.front().prefix, name_));
    fmt::print("trims no longer wait for {}\n", name_);
    return kExitOk;
  }

 private:
  [[nodiscard]] int list(const std::vector<Standby>& standbys) const {
    Json all = Json::array();
    std::vector<std::vector<std::string>> rows{{"name", "prefix", "keeps of each log"}};
    for (const Standby& each : standbys) {
      all.push_back(
          {{"name", each.name}, {"prefix", each.prefix}, {"keep_bytes", each.keep_bytes}});
      rows.push_back(
          {each.name, each.prefix.empty() ? "(all)" : each.prefix, size_text(each.keep_bytes)});
    }
    if (json_) {
      fmt::print("{}\n", all.dump(2));
    } else {
      fmt::print("{}", standbys.empty() ? "there is no standby\n" : table_text(rows));
    }
    return kExitOk;
  }

  ClusterOptions cluster_;
  std::string action_, name_, prefix_;
  bool json_ = false;
};

}  // namespace

std::unique_ptr<Command> make_standby_command() { return std::make_unique<StandbyCommand>(); }

}  // namespace sluice::tools
