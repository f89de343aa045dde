// sluice access: how open a cluster is.
#include "tools/client/access.h"

#include <fmt/format.h>

#include <memory>
#include <string>

#include "tools/cli/errors.h"
#include "tools/client/members.h"
#include "tools/commands/commands.h"

namespace sluice::tools {
namespace {

class AccessCommand : public Command {
 public:
  const char* name() const override { return "access"; }
  const char* summary() const override {
    return "Shows or changes whether a cluster requires TLS and a login. Without an action, it "
           "shows the mode. For a change, all members must run with --tls-dir. The mode open also "
           "needs --open on all of them, and so does the mode both beyond loopback.";
  }

  void declare(OptionSet& options) override {
    cluster_.declare(options);
    cluster_.from_operator = true;
    cluster_.declare_timeout(options);
    options.positional("MODE", mode_, "open, both or secure; without it, the mode is shown");
    options.flag("forget-users", forgets_, "open: confirm that all users and rights are deleted");
  }

  int run(const OptionSet& options) override {
    if (mode_ != "open") options.refuse_unused({"forget-users"}, "without the mode open");
    fmt::print("{}\n", mode_name(mode_.empty() ? ask() : change()));
    return kExitOk;
  }

 private:
  [[nodiscard]] AccessMode ask() const {
    Link link(cluster_);
    const AllNodes all = reach_nodes(link);
    for (const client::NodeStatus& node : all.nodes) {
      if (node.access.known) return node.access.mode;
    }
    throw Failure("the user lacks the right 'status' on all groups");
  }

  [[nodiscard]] AccessMode change() const {
    if (mode_ == "open" && !forgets_) {
      throw UsageError(
          "an open cluster lets everybody in, and has no users: confirm with --forget-users");
    }
    for (const AccessMode mode : {AccessMode::kOpen, AccessMode::kBoth, AccessMode::kSecure}) {
      if (mode_ != mode_name(mode)) continue;
      Link link(cluster_);
      return ask_access(link, {.change = AccessChangeKind::kMode, .mode = mode}).mode;
    }
    throw UsageError(fmt::format("\"{}\" is no mode: open, both or secure", mode_));
  }

  ClusterOptions cluster_;
  std::string mode_;
  bool forgets_ = false;
};

}  // namespace

std::unique_ptr<Command> make_access_command() { return std::make_unique<AccessCommand>(); }

}  // namespace sluice::tools
