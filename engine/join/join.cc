#include "engine/join/join.h"

#include <fmt/format.h>

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <cstring>
#include <random>
#include <string_view>
#include <thread>
#include <utility>

#include "engine/access/exposure.h"
#include "engine/catalogue/catalogue.h"
#include "engine/io/make_io.h"
#include "engine/join/directory.h"
#include "engine/storage/directory_survey.h"
#include "wire/cluster_identity.h"

namespace sluice::joining {
namespace {

using Joined = std::expected<void, Problem>;

constexpr int kJoinTriesMax = 50;
constexpr std::chrono::milliseconds kJoinPause{100};
/// The kernel closes the socket of a killed process a moment after its end.
constexpr int kListenTriesMax = 30;

Joined not_joined(Errc code, std::string message) {
  return std::unexpected(Problem{code, std::move(message)});
}

class Joiner {
 public:
  Joiner(Config& config, const Options& options) : config_(config), options_(options) {}

  Joined run() {
    // With an empty first directory, the node would ask for a new number.
    const auto survey = storage::survey_directories(config_.data_dir, config_.extra_data_dirs,
                                                    config_.accept_data_loss);
    if (!survey) return not_joined(Errc::kIo, survey.error());
    const auto begun = look_into_directory(config_.data_dir);  // by a start that was killed
    if (!begun) return not_joined(Errc::kIo, begun.error());
    if (begun->has_members) {
      take_identity(begun->node);
      return {};
    }
    if (Joined checked = check_mode(); !checked) return checked;
    if (Joined checked = check_cluster(); !checked) return checked;
    if (begun->node != kNoNode) return ask_cluster({}, begun->node);
    if (Joined checked = check_address(); !checked) return checked;
    if (Joined checked = check_listen(); !checked) return checked;
    if (Joined checked = check_directories(); !checked) return checked;
    std::random_device device;
    return ask_cluster({.change = client::MembersOptions::Change::kJoin,
                        .address = options_.address,
                        .token = std::uint64_t{device()} << 32 | device() | 1u,
                        .zone = options_.zone},
                       kNoNode);
  }

 private:
  /// Returns the name of a field of Config, as the caller's user knows it.
  [[nodiscard]] std::string option(std::string field) const {
    if (!options_.from_command_line) return field;
    std::ranges::replace(field, '_', '-');
    return "--" + field;
  }

  /// A node that would refuse the cluster's mode must not leave a learner behind.
  [[nodiscard]] Joined check_mode() const {
    int error = 0;
    auto io = io::make_io({.submission_entries = 8, .completion_entries = 16}, error);
    if (!io) return not_joined(Errc::kIo, io::explain_io_error(error));
    const auto exposure = access::exposure_of(**io, config_);
    if (!exposure) return not_joined(Errc::kIo, exposure.error());
    std::string why = exposure->problem_of_new_node();
    if (why.empty() && !exposure->permits(AccessMode::kOpen)) {
      const auto members = catalogue::decode(options_.ask({.timeout_ms = 30'000}).catalogue);
      if (members) why = exposure->problem_with(members->access.mode);
    }
    return why.empty() ? Joined() : not_joined(Errc::kForbidden, why);
  }

  [[nodiscard]] Joined check_cluster() const {
    if (config_.cluster_identity.empty()) return {};
    const auto members = catalogue::decode(options_.ask({.timeout_ms = 30'000}).catalogue);
    const std::uint64_t found = members ? members->founding : 0;
    if (!identities_differ(found, parse_cluster_identity(config_.cluster_identity))) return {};
    return not_joined(Errc::kWrongCluster,
                      fmt::format("the cluster at {} has the identity {}, not {} ({}): this node "
                                  "did not join",
                                  option("join"), cluster_identity_text(found),
                                  config_.cluster_identity, option("cluster_identity")));
  }

  /// A node that has to take the cluster's number of shards may have too many directories for it.
  [[nodiscard]] Joined check_directories() const {
    if (config_.extra_data_dirs.empty()) return {};
    const client::MembersOutcome members = options_.ask({.timeout_ms = 30'000});
    const std::size_t count = 1 + config_.extra_data_dirs.size();
    if (may_have_own_shards(members) || members.shards >= count) return {};
    return not_joined(Errc::kInvalidRequest,
                      fmt::format("this node would get the cluster's {} shards, which are too few "
                                  "for {} data directories: it did not join. Give it more "
                                  "shards, or name fewer directories",
                                  members.shards, count));
  }

  [[nodiscard]] Joined check_address() const {
    const std::string& address = options_.address;
    const bool is_anywhere =
        address.starts_with("0.0.0.0:") || address.starts_with("[::]:") || address.ends_with(":0");
    if (!is_anywhere) return {};
    return not_joined(
        Errc::kInvalidRequest,
        fmt::format("other nodes cannot reach this one at {}: name its address with {}", address,
                    option("address")));
  }

  /// A node that could not start would have taken the place of one that runs.
  [[nodiscard]] Joined check_listen() const {
    int error = 0;
    auto io = io::make_io({.submission_entries = 8, .completion_entries = 16}, error);
    if (!io) return not_joined(Errc::kIo, io::explain_io_error(error));
    const auto endpoint = (*io)->resolve(config_.listen);
    if (!endpoint) return {};  // the start says what is wrong with it
    auto listener = (*io)->listen(*endpoint, error);
    for (int i = 0; i < kListenTriesMax && !listener && error == EADDRINUSE; ++i) {
      std::this_thread::sleep_for(kJoinPause);
      listener = (*io)->listen(*endpoint, error);
    }
    if (!listener) {
      return not_joined(Errc::kIo,
                        fmt::format("cannot listen on {}: {}; this node did not join. Name another "
                                    "{} address, or stop who uses it",
                                    config_.listen, std::strerror(error), option("listen")));
    }
    (*io)->close(*listener);
    return {};
  }

  /// `node` is kNoNode if `request` asks for a number.
  Joined ask_cluster(client::MembersOptions request, NodeId node) {
    const bool is_new = node == kNoNode;
    client::MembersOutcome members;
    const auto own = [&] {
      return std::ranges::find(members.members, node, &client::Member::node);
    };
    // The node that answers may not have heard of this one yet.
    for (int tries = 0; tries <= kJoinTriesMax && own() == members.members.end(); ++tries) {
      if (tries > 0) std::this_thread::sleep_for(kJoinPause);
      // A request hears only the signals that come while it waits.
      if (config_.start_stopped && config_.start_stopped()) {
        return not_joined(Errc::kShuttingDown, "stopped while it joined");
      }
      request.timeout_ms = 30'000;
      members = options_.ask(std::exchange(request, {}));
      if (node == kNoNode) node = members.node;
    }
    take_identity(node);
    if (is_new && !may_have_own_shards(members)) take_shards(members.shards);
    config_.catalogue = members.catalogue;
    config_.groups = members.groups;
    if (own() != members.members.end() && own()->state != client::Member::State::kRemoved)
      return {};
    return not_joined(Errc::kWrongIdentity,
                      "this node was removed from the cluster: start it with an empty directory");
  }

  /// Puts `value` in the place of what the user asked for, and says so.
  void take_over(std::uint32_t& asked, std::uint32_t value, const char* field,
                 std::string_view what, std::string_view advice = {}) const {
    if (asked != 0 && asked != value && config_.on_notice) {
      config_.on_notice({Notice::Level::kWarning, "options",
                         fmt::format("{} {} is not used: with {} {} {}{}", option(field), asked,
                                     option("join"), what, value, advice)});
    }
    asked = value;
  }

  void take_identity(NodeId node) {
    std::uint32_t number = config_.node_id.value();
    take_over(number, node.value(), "node_id", "the cluster numbers its nodes, and this is");
    config_.node_id = NodeId(number);
  }

  void take_shards(std::uint32_t shards) {
    take_over(
        config_.shards, shards, "shards",
        "a node with too few threads for the groups takes the number of the others, which have",
        ". Leave it out, or a later start copies the logs for that number, if it is enough "
        "for the groups");
  }

  /// `members.groups` includes the deleted ones, so it cannot tell whether fewer threads are
  /// enough.
  [[nodiscard]] bool may_have_own_shards(const client::MembersOutcome& members) const {
    return config_.shards >= members.shards ||
           groups_problem(members.groups, std::max(config_.shards, 1u)).empty();
  }

  Config& config_;
  const Options& options_;
};

}  // namespace

std::expected<void, Problem> join(Config& config, const Options& options) {
  return Joiner(config, options).run();
}

}  // namespace sluice::joining
