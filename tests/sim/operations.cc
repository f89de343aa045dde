#include "tests/sim/operations.h"

#include <algorithm>
#include <bit>
#include <functional>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "tests/sim/fleet.h"
#include "tests/sim/redundancy.h"
#include "tests/sim/run_story.h"

namespace sluice::sim {
namespace {

class Operations {
 public:
  Operations(const Scenario& scenario, World& world) : scenario_(scenario), world_(world) {}

  /// Each episode begins and ends at rest, and has its own random numbers.
  void run() {
    static constexpr void (Operations::* kEpisodes[])() = {
        &Operations::restart_all,        &Operations::replace_one_by_one,
        &Operations::replace_with_surge, &Operations::lose_a_zone,
        &Operations::replace_one_by_one, &Operations::hang_a_disk_for_good,
        &Operations::replace_with_surge, &Operations::shuffle_addresses,
        &Operations::replace_one_by_one, &Operations::slow_all_disks};
    found();
    for (std::uint32_t left = scenario_.episodes; left != 0; left &= left - 1) {
      const auto number = static_cast<std::uint64_t>(std::countr_zero(left));
      random_ = world_.random_for("episode", number);
      (this->*(number == 0 ? kEpisodes[scenario_.seed % std::size(kEpisodes)]
                           : random_.pick(kEpisodes)))();
      come_to_rest();
    }
    check_that_nothing_moves("at rest", [this] { cluster_.sleep(2 * kSoon); });
    cluster_.wait_for_service();
    cluster_.stop_appends();
    is_loaded_ = false;
    for (std::uint32_t group = 0; group < cluster_.groups(); ++group)
      cluster_.check_log(GroupId(group));
  }

  [[nodiscard]] std::uint64_t acknowledgements() const { return cluster_.acknowledgements(); }
  [[nodiscard]] std::uint64_t faults() const { return disruptions_; }

 private:
  using Change = client::MembersOptions::Change;
  using State = client::Member::State;
  using Stop = Fleet::Stop;
  using Pods = Fleet::Pods;

  static constexpr Time kElection = IncidentCluster::kElection;
  /// The values of replace-after. Nothing waits as long as kLate.
  static constexpr Time kSoon = 6 * kSecond, kLate = 900 * kSecond;
  /// For readiness and for redundancy, from the end of the last event on.
  static constexpr Time kPatience = 60 * kSecond;
  /// Without an event, a group acknowledges entries at least so often.
  static constexpr Time kSilenceMax = 20 * kElection;

  void found() {
    Config& config = cluster_.config();
    config.batch_bytes_max = 64u << 10;  // for more than twelve members
    config.auto_membership = scenario_.nodes;
    config.replace_after_ns = replace_after_;
    config.spread_leaders = scenario_.spread;
    config.tick_ms = 40;
    const bool has_zones = random_.below(4) != 0;
    const auto zone = [&](std::size_t n) {
      return has_zones ? "zone-" + std::to_string(n % 3) : "";
    };
    fleet_.on_look = [this] { look(); };
    fleet_.on_verdict = std::bind_front(&Operations::check_verdict, this);
    fleet_.found({zone(0), zone(1), zone(2)});
    const bool places_early = random_.coin();
    if (places_early) cluster_.add_groups(4, 3);
    const std::size_t size = scenario_.nodes + random_.pick({0u, 0u, 1u, 2u});
    for (std::size_t n = 3; n < size; ++n) fleet_.launch(fleet_.draw_free_machine(), zone(n));
    wait_until_ready();
    if (!places_early && random_.below(3) != 0) cluster_.add_groups(4, 3);
    come_to_rest();
    is_loaded_ = true;
  }

  // --- the operator ------------------------------------------------------------------------------

  void restart_all() {
    begin("an ordinary restart of all nodes", kLate);
    check_that_nothing_moves("in an ordinary restart", [this] {
      for (Pod* const pod : shuffled_pods()) {
        disrupt(*pod);
        pod->shall_run = true;
        wait_until_ready();
      }
      set_replace_after(kSoon);
      cluster_.sleep(kSoon / 2);
    });
  }

  /// As a StatefulSet does, whose pods keep their volumes and addresses, or not.
  void replace_one_by_one() {
    begin("machines are replaced one by one", kLate);
    const bool has_events = random_.below(3) != 0, is_mixed = random_.coin();
    bool keeps_address = random_.coin(), keeps_volume = false;
    for (Pod* const pod : shuffled_pods()) {
      if (has_events) draw_event();
      if (is_mixed) keeps_address = random_.coin(), keeps_volume = random_.coin();
      disrupt(*pod);
      Node& machine = keeps_address ? *pod->node : fleet_.draw_free_machine();
      if (keeps_volume) {
        if (!keeps_address) fleet_.move({pod}, {&machine});
        pod->shall_run = true;
      } else {
        const std::string zone = pod->zone;
        fleet_.destroy(*pod);
        launch(machine, zone);
      }
      wait_until_ready();
    }
  }

  /// As a scaling group does. A stopped node uses up the budget until the next new one is ready.
  void replace_with_surge() {
    begin("machines are replaced with a surge", kLate);
    const bool has_events = random_.below(3) != 0;
    for (Pod* const pod : shuffled_pods()) {
      if (has_events) draw_event();
      launch(fleet_.draw_free_machine(), pod->zone);
      wait_until_ready();
      disrupt(*pod);
      // Otherwise the machine can go dark before its connections have closed, like a loss of power.
      if (!has_events) cluster_.sleep(50 * kMs);
      fleet_.destroy(*pod);
    }
    if (!has_events) restart_all_in_order();
  }

  /// The last old node still has its votes, and all others are ready. Only an orderly stop can
  /// wait.
  void restart_all_in_order() {
    for (Pod* const pod : shuffled_pods()) {
      ++disruptions_;
      fleet_.stop(*pod, Stop::kSignal);
      pod->shall_run = true;
      wait_until_ready();
    }
  }

  /// A new node is sometimes restarted before it is ready, or lost and replaced in turn.
  void launch(Node& machine, const std::string& zone) {
    Pod& pod = fleet_.launch(machine, zone);
    if (random_.below(5) != 0) return;
    cluster_.sleep(random_.below(2 * kSecond));
    if (pod.is_ready()) return;
    fleet_.stop(pod, Stop::kKill);
    if (random_.coin()) {
      pod.shall_run = true;
      return;
    }
    fleet_.destroy(pod);
    fleet_.launch(random_.coin() ? machine : fleet_.draw_free_machine(), zone);
  }

  /// Returns when the next process may start. A machine takes longer to boot than its peers take to
  /// miss it.
  void disrupt(Pod& pod) {
    SLUICE_CHECK(fleet_.is_ready());
    ++disruptions_;
    const Stop how = random_.pick({Stop::kSignal, Stop::kSignal, Stop::kKill, Stop::kPower});
    fleet_.stop(pod, how);
    cluster_.sleep(how == Stop::kPower ? random_.between(5, 8) * kElection
                                       : random_.below(random_.pick({kMs, kSecond, 3 * kSecond})));
  }

  void wait_until_ready() {
    await("a node does not become ready", [this] { return fleet_.is_ready(); });
  }

  // --- what happens to the cloud -----------------------------------------------------------------

  /// Begins soon, and ends by itself. It takes no notice of the operator.
  void draw_event() {
    if (world_.now() < event_end_ || random_.coin()) return;
    ++disruptions_;
    const Time begin = world_.now() + random_.between(kMs, 4 * kSecond);
    const Time end = event_end_ = begin + random_.between(kElection, 12 * kSecond);
    const Time flush = draw_flush();
    world_.at(begin, [=, this, kind = random_.below(4), victim = random_.next()] {
      const Pods pods = fleet_.pods();
      const Pod& pod = *pods[victim % pods.size()];
      if (kind == 0) return slow_down({pod.node}, flush, end);
      if (kind == 1) return slow_down(fleet_.machines(), flush, end);
      kind == 2 ? hang(*pod.node, end) : darken(pod.zone, end);
    });
  }

  Time draw_flush() { return random_.pick({kElection / 5, kElection, 3 * kElection}); }

  void slow_down(const IncidentCluster::Nodes& nodes, Time flush, Time end) {
    world_.trace("fault", (nodes.size() == 1 ? nodes.front()->name() : "each disk") + " needs " +
                              std::to_string(flush / kMs) + " ms for a flush");
    excuse_until(end + 2 * flush);
    for (Node* const node : nodes) {
      IoTimes& times = node->machine().times;
      world_.at(end, [&times, before = times] { times = before; });
      times.durable_write = times.sync = flush;
      times.spread = 1;
    }
  }

  void hang(Node& node, Time end) {
    world_.trace("fault", "the disk of " + node.name() + " hangs");
    excuse_until(end);
    node.machine().disk_stalled_until = end;
  }

  /// Without zones, all nodes lose power.
  void darken(const std::string& zone, Time end) {
    world_.trace("fault", "no power in '" + zone + "'");
    excuse_until(end);
    fleet_.darken(zone, end);
  }

  void lose_a_zone() {
    begin("a zone is down for longer than replace-after", kSoon);
    ++disruptions_;
    const std::string zone = shuffled_pods().front()->zone;
    event_end_ = world_.now() + random_.between(2 * kSoon, 4 * kSoon);
    darken(zone, event_end_);
    if (!zone.empty()) cluster_.wait_for_service();
    wait_until_ready();
  }

  /// It loses its vote and its replicas, and gets none when another voter of its zone is lost.
  void hang_a_disk_for_good() {
    begin("a disk hangs for good", kLate);
    Pod& hung = *shuffled_pods().front();
    for (int spares = 0; spares < 2; ++spares) fleet_.launch(fleet_.draw_free_machine(), hung.zone);
    come_to_rest();
    ++disruptions_;
    hang(*hung.node, world_.now() + kLate);
    excused_until_ = 0;
    await("a node with a hung disk keeps a vote", [&] { return !quorums_.have_voter(hung.id); });
    Pod* victim = nullptr;
    await("the zone of a hung disk gets no voter", [&] {
      for (Pod* const pod : fleet_.pods()) {
        if (pod->zone == hung.zone && pod != &hung && is_voter(pod->id)) victim = pod;
      }
      return victim != nullptr;
    });
    const NodeId lost = victim->id;
    fleet_.stop(*victim, Stop::kPower);
    fleet_.destroy(*victim);
    await("a dead node keeps a vote", [&] {
      check(!is_voter(hung.id), "a spare with a hung disk gets a vote");
      cluster_.sleep(100 * kMs);
      return !quorums_.have_voter(lost);
    });
    fleet_.stop(hung, Stop::kPower);
    hung.node->machine().disk_stalled_until = 0;
    fleet_.destroy(hung);
  }

  /// The cluster serves, also after the loss of a leader, and all its nodes are ready.
  void slow_all_disks() {
    begin("all disks are slow", kLate);
    ++disruptions_;
    const Time flush = draw_flush();
    const Time end = event_end_ = world_.now() + 100 * flush + 10 * kSecond;
    check_that_nothing_moves("among equally slow disks", [&] {
      cluster_.append_timeout_ms = 10'000;
      slow_down(fleet_.machines(), flush, end);
      cluster_.sleep(8 * flush + 2 * kSecond);
      cluster_.wait_for_service();
      const Node& leader = cluster_.leader_of(GroupId(0), fleet_.machines());
      const Pods pods = fleet_.pods();
      Pod& pod = **std::ranges::find(pods, &leader, &Pod::node);
      fleet_.stop(pod, Stop::kKill);
      cluster_.wait_for_service();
      check(world_.now() < end, "slow disks stop the cluster");
      pod.shall_run = true;
      cluster_.append_timeout_ms = 1000;
      wait_until_ready();
    });
  }

  /// Some nodes or all stop at once, and start at each other's addresses or at new ones.
  void shuffle_addresses() {
    begin("addresses are shuffled", kLate);
    ++disruptions_;
    Pods pods = shuffled_pods();
    if (random_.coin()) pods.resize(random_.between(2, pods.size()));
    IncidentCluster::Nodes machines;
    for (const Pod* const pod : pods) machines.push_back(pod->node);
    for (std::uint64_t more = random_.pick({0u, 1u, 20u}); more > 0; --more) {
      Node* const free = &fleet_.draw_free_machine();
      if (std::ranges::count(machines, free) == 0) machines.push_back(free);
    }
    random_.shuffle(std::span(machines));
    is_operators_doing_ = false;
    excuse_until(world_.now() + kLate);
    for (Pod* const pod : pods) fleet_.stop(*pod, random_.pick({Stop::kSignal, Stop::kPower}));
    fleet_.move(pods, machines);
    if (pods.size() == fleet_.pods().size()) cluster_.restart_client(fleet_.addresses());
    for (Pod* const pod : pods) {
      cluster_.sleep(random_.below(random_.pick({kMs, 2 * kSecond})));
      pod->shall_run = true;
    }
    wait_until_ready();
    cluster_.wait_for_service();
    is_operators_doing_ = true;
    excused_until_ = world_.now();
  }

  // --- checks ------------------------------------------------------------------------------------

  void look() {
    quorums_.look(fleet_.machines(), cluster_.groups());
    if (is_operators_doing_) {
      if (const auto why = quorums_.problem_without(fleet_.taken()); !why.empty())
        report("the operator has taken a quorum: " + why);
    }
    if (!is_loaded_) return excuse_until(world_.now());
    for (std::uint32_t group = 0; group < cluster_.groups(); ++group) {
      const Time since = std::max(cluster_.acknowledged_at(GroupId(group)), excused_until_);
      if (world_.now() > since + kSilenceMax)
        report("a group acknowledges nothing for too long: group " + std::to_string(group));
    }
  }

  void check_verdict(const Pod& pod, const tools::Readiness::Verdict& verdict) {
    if (verdict.ready || !pod.shall_run || pod.verdict.why != "serves") return;
    if (world_.now() > pod.node->machine().disk_stalled_until + kSecond)
      report("a serving node turns unready: " + pod.node->name() + " " + std::string(verdict.why));
  }

  /// Full redundancy returns, and the moves end.
  void come_to_rest() {
    wait_until_ready();
    if (world_.now() < event_end_) cluster_.sleep(event_end_ - world_.now());
    wait_until_ready();
    set_replace_after(kSoon);
    std::uint64_t before = 0;
    Time since = 0;
    for (const Time end = world_.now() + kPatience;; cluster_.sleep(500 * kMs)) {
      const client::MembersOutcome now = members();
      for (const Pod* const pod : fleet_.pods()) {
        const auto member = std::ranges::find(now.members, pod->id, &client::Member::node);
        check(member == now.members.end() || member->state != State::kRemoved,
              "a node that runs was removed: " + pod->node->name());
      }
      const std::string why =
          redundancy_problem(fleet_.machines(), now, cluster_.groups(), scenario_.nodes);
      const std::uint64_t changes = now.revision + quorums_.changes();
      if (std::exchange(before, changes) != changes || !why.empty()) since = world_.now();
      if (world_.now() >= since + kSoon) return;
      check(world_.now() < end,
            why.empty() ? "the moves do not end" : "full redundancy does not return: " + why);
    }
  }

  void check_that_nothing_moves(const std::string& when, const std::function<void()>& action) {
    const std::vector<NodeId> voters = this->voters();
    const std::uint64_t before = quorums_.changes();
    action();
    check(quorums_.changes() == before && this->voters() == voters, "something moves " + when);
  }

  // --- helpers -----------------------------------------------------------------------------------

  void begin(const std::string& episode, Time replace_after) {
    world_.trace("episode", episode);
    episode_ = episode;
    set_replace_after(replace_after);
  }

  /// Shortening it stands for the passing of time.
  void set_replace_after(Time time) {
    if (std::exchange(replace_after_, time) == time) return;
    client::MembersOptions options{.change = Change::kConfigure};
    options.settings[ClusterSetting::kReplaceAfterNs] = time;
    cluster_.change_members(options);
  }

  client::MembersOutcome members() { return cluster_.change_members({}); }
  std::vector<NodeId> voters() {
    std::vector<NodeId> all;
    for (const client::Member& member : members().members) {
      if (member.state == State::kVoter) all.push_back(member.node);
    }
    return all;
  }
  bool is_voter(NodeId node) { return std::ranges::count(voters(), node) != 0; }

  Pods shuffled_pods() {
    Pods pods = fleet_.pods();
    random_.shuffle(std::span(pods));
    return pods;
  }

  void excuse_until(Time time) { excused_until_ = std::max(excused_until_, time); }

  void await(const std::string& violation, const std::function<bool()>& condition) {
    const Time end = std::max(world_.now(), event_end_) + kPatience;
    check(cluster_.happens(end - world_.now(), condition), violation);
  }
  void check(bool holds, const std::string& violation) {
    if (holds) return;
    report(violation);
    throw IncidentCluster::Ended();
  }
  void report(const std::string& violation) {
    world_.report(violation + "; " + episode_ + "; " + fleet_.text());
  }

  const Scenario& scenario_;
  World& world_;
  Random random_ = world_.random_for("operations");
  IncidentCluster cluster_{scenario_, world_, Fleet::kMachines};
  Fleet fleet_{world_, cluster_};
  Quorums quorums_;
  std::string episode_ = "the founding";
  Time replace_after_ = kSoon;
  Time event_end_ = 0;
  Time excused_until_ = 0;          // until then, a group may be silent
  bool is_operators_doing_ = true;  // all that Fleet::taken() has
  bool is_loaded_ = false;
  std::uint64_t disruptions_ = 0;
};

}  // namespace

Outcome run_operations(const Scenario& scenario, const RunOptions& options) {
  return run_story<Operations>(scenario, options);
}

}  // namespace sluice::sim
