#include "tests/sim/outages.h"

#include <span>

#include "tests/sim/outage_cluster.h"
#include "tests/sim/run_story.h"
#include "tests/sim/settings_change.h"

namespace sluice::sim {
namespace {

class Outages {
 public:
  Outages(const Scenario& scenario, World& world) : scenario_(scenario), world_(world) {}

  void run() {
    cluster_.config().fsync = FsyncPolicy::parse(scenario_.fsync).value();
    nodes_ = cluster_.found(scenario_.nodes, /*strict=*/false);
    for (Node* const node : nodes_) {
      draw_own_options(scenario_, world_.random_for("own options", node->number()),
                       node->next_config());
      if (random_.coin()) cluster_.restart(*node);
    }
    for (std::uint64_t left = random_.between(8, 16); left > 0; --left) change_and_cut();
    outage_.check_logs();
  }

  [[nodiscard]] std::uint64_t acknowledgements() const { return cluster_.acknowledgements(); }
  [[nodiscard]] std::uint64_t faults() const { return cuts_; }

 private:
  using Nodes = IncidentCluster::Nodes;

  void change_and_cut() {
    const client::MembersOptions change = draw_change(scenario_, random_);
    const bool is_interrupted = random_.below(4) == 0;
    if (is_interrupted) cut_soon();
    const client::MembersOutcome outcome = outage_.change(change);
    // Until group 0 has a demand, an outage can take the change itself.
    if (!is_interrupted && random_.coin()) outage_.confirm(outcome);
    for (std::uint32_t g = 0; g < scenario_.groups; ++g)
      cluster_.append_at_once(GroupId(g), static_cast<std::uint32_t>(random_.below(8)));
    if (random_.below(3) == 0) cut_soon();
    cluster_.sleep(random_.below(scenario_.settings_ms * kMs));
    cluster_.wait("all nodes have power", [this] { return cuts_under_way_ == 0; });
    cluster_.wait_for_service();
    if (random_.below(4) == 0) elect_without_a_minority();
  }

  /// One node, a majority or all.
  void cut_soon() {
    Nodes some = nodes_;
    random_.shuffle(std::span(some));
    some.resize(random_.pick({std::size_t{1}, some.size() / 2 + 1, some.size(), some.size()}));
    ++cuts_;
    ++cuts_under_way_;
    world_.after(random_.below(60 * kMs), [this, some] {
      outage_.cut_power(some);
      world_.after(random_.between(kMs, 300 * kMs), [this, some] {
        outage_.start(some);
        --cuts_under_way_;
      });
    });
  }

  /// All nodes lose power, and only a majority comes back at first.
  void elect_without_a_minority() {
    // The end of a trial could end a demand at any moment.
    outage_.confirm(outage_.change({.change = client::MembersOptions::Change::kConfigure}));
    cluster_.sleep(IncidentCluster::kElection);
    Nodes most = nodes_;
    random_.shuffle(std::span(most));
    most.resize(most.size() / 2 + 1);
    std::vector<GroupId> demanding;
    for (std::uint32_t g = 0; g < scenario_.groups; ++g) {
      if (OutageCluster::have_demand(GroupId(g), most)) demanding.emplace_back(g);
    }
    ++cuts_;
    outage_.cut_power(nodes_);
    outage_.start(most);
    for (const GroupId group : demanding) (void)cluster_.leader_of(group, most);
    outage_.start(nodes_);
    cluster_.wait_for_service();
  }

  const Scenario& scenario_;
  World& world_;
  Random random_ = world_.random_for("outages");
  Nodes nodes_;
  IncidentCluster cluster_{scenario_, world_};
  OutageCluster outage_{world_, cluster_, nodes_};
  std::uint64_t cuts_ = 0, cuts_under_way_ = 0;
};

}  // namespace

Outcome run_outages(const Scenario& scenario, const RunOptions& options) {
  return run_story<Outages>(scenario, options);
}

}  // namespace sluice::sim
