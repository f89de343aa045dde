// sluice doctor: checks whether this machine suits a node.
#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "tools/cli/errors.h"
#include "tools/cli/json.h"
#include "tools/commands/commands.h"
#include "tools/doctor/findings.h"
#include "tools/node/notices.h"
#include "tools/node/options.h"

namespace sluice::tools {
namespace {

constexpr int kExitWarnings = 3;  // as of `sluice health`

const char* level_word(Finding::Level level) {
  return std::array{"ok", "unknown", "warning", "failure"}[std::to_underlying(level)];
}

void print_findings(const std::vector<Finding>& findings) {
  for (Finding finding : findings) {
    // A path or a name must not begin a line of its own.
    std::ranges::replace_if(finding.text, [](unsigned char c) { return c < ' '; }, '?');
    fmt::print("{:9}{:14}{}\n", level_word(finding.level), finding.check, finding.text);
    if (!finding.cost.empty())
      fmt::print("{0:23}cost: {1}\n{0:23}remedy: {2}\n", "", finding.cost, finding.remedy);
  }
}

void print_findings_json(const std::vector<Finding>& findings) {
  Json json;
  for (const Finding& finding : findings) {
    Json& one = json["checks"][std::string(finding.check)];
    one["level"] = level_word(finding.level);
    one["message"] = finding.text;
    if (finding.cost.empty()) continue;
    one["cost"] = finding.cost;
    one["remedy"] = finding.remedy;
  }
  fmt::print("{}\n", json.dump(-1, ' ', false, Json::error_handler_t::replace));
}

class Doctor : public Command {
 public:
  const char* name() const override { return "doctor"; }
  const char* summary() const override {
    return "Checks whether this machine suits a node, and says what each finding costs and how to "
           "fix it. Give it the node's options or its --config, and run it as the node's user. It "
           "changes nothing, and the node may be running. Exit status 0: nothing found. 3: "
           "warnings. 1: a node cannot work like this.";
  }

  void declare(OptionSet& options) override {
    options.flag("json", json_, "print a JSON object");
    node_.declare(options, /*is_to_start=*/false);
    log_.declare(options);  // so that a whole command line of serve fits
    options.text("metrics", metrics_, "HOST:PORT", "address of the node's HTTP port");
    options.also_read("serve");
  }

  int run(const OptionSet&) override {
    Config config = node_.unchecked_config();
    for (const auto* addresses : {&node_.join_addresses(), &node_.seeds()}) {
      for (const std::string& address : *addresses) config.peers.push_back({kNoNode, address});
    }
    const MachineFacts facts = machine_facts(config, metrics_);
    if (facts.metrics) check_form(*facts.metrics);
    if (facts.listen) check_form(*facts.listen);
    for (const AddressFacts& peer : facts.peers) check_form(peer);
    if (!config.cluster_name.empty() && facts.directory && facts.listen)
      (void)node_.config();  // throws what serve would

    const std::vector<Finding> findings = judge_machine(facts, config);
    json_ ? print_findings_json(findings) : print_findings(findings);
    const Finding::Level worst = std::ranges::max_element(findings, {}, &Finding::level)->level;
    if (worst == Finding::Level::kFailure) return kExitFailure;
    return worst == Finding::Level::kWarning ? kExitWarnings : kExitOk;
  }

 private:
  static void check_form(const AddressFacts& facts) {
    if (facts.problem != Errc::kInvalidRequest) return;
    throw UsageError(fmt::format("\"{}\" is not of the form HOST:PORT", facts.address));
  }

  NodeOptions node_;
  LogOptions log_;
  std::string metrics_;
  bool json_ = false;
};

}  // namespace

std::unique_ptr<Command> make_doctor_command() { return std::make_unique<Doctor>(); }

}  // namespace sluice::tools
