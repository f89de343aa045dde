#include "tools/node/options.h"

#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <climits>
#include <filesystem>
#include <span>
#include <utility>

#include "engine/catalogue/catalogue.h"
#include "engine/storage/restore_mark.h"
#include "tools/cli/errors.h"
#include "tools/cli/files.h"
#include "tools/cli/sizes.h"
#include "tools/client/setting_text.h"
#include "wire/address.h"
#include "wire/feature_set.h"

namespace sluice::tools {
namespace {

/// Returns 0 unless `sluice restore` has put large batches into the directory.
std::uint32_t restored_batch_limit(const std::string& data_dir) {
  const std::string path = data_dir + "/restored";
  if (std::error_code unknown; !std::filesystem::is_regular_file(path, unknown)) return 0;
  const std::string bytes = read_text_file(path).value_or("");
  const auto mark = storage::decode_restore_mark(std::as_bytes(std::span(bytes)));
  return mark ? mark->batch_bytes_max : 0;
}

PeerAddress parse_peer(const std::string& text) {
  const std::size_t equals = text.find('=');
  const auto id = parse_number(std::string_view(text).substr(0, equals));
  if (equals == std::string::npos || !id || *id == 0 || *id > 0xFFFF'FFFF)
    throw UsageError(fmt::format("--peer: \"{}\" is not of the form ID=HOST:PORT", text));
  return {NodeId(static_cast<std::uint32_t>(*id)), text.substr(equals + 1)};
}

bool listens_anywhere(std::string_view address) {
  return address.starts_with("0.0.0.0:") || address.starts_with("[::]:");
}

std::uint64_t parse_period(std::string_view option, const std::string& text) {
  if (text == "0" || text == "off") return 0;
  if (const auto age = parse_age(text)) return *age;
  throw UsageError(
      fmt::format("--{}: \"{}\" is neither an age, such as 14d, nor off", option, text));
}

}  // namespace

std::string fsync_help() {
  return "when an append is acknowledged. always: a majority has it on stable storage; nothing can "
         "be lost. interval=DURATION (1ms to 60s): a majority has it in memory, and on stable "
         "storage after that time; if a majority loses power at once, the last DURATION can be "
         "lost. never: a majority has it in memory, and the operating system writes it later; if a "
         "majority loses power at once, often the last 30 s are lost. A killed process loses "
         "nothing under any policy (default always)";
}

std::string commit_bytes_help() {
  return "target size of a group commit, 4KiB to 1MiB: it is written when it reaches this size, "
         "and "
         "only a single batch makes it larger. auto: the node decides (default auto)";
}

std::string commit_wait_help() {
  return "longest wait of a group commit for more batches, up to 100ms. A wait saves disk writes, "
         "and adds latency. 0: write at once. auto: the node finds out by trials if waiting pays "
         "(default auto)";
}

FsyncPolicy fsync_policy(const std::string& text) {
  const Result<FsyncPolicy> policy = FsyncPolicy::parse(text);
  if (policy) return *policy;
  throw UsageError(
      fmt::format("--fsync: \"{}\" is not a policy: write always, never or interval=10ms", text));
}

void fit_to_batch(Config& config) {
  constexpr std::uint64_t kMiB = 1u << 20;
  const Config defaults;
  const std::uint64_t batch = config.batch_bytes_max;
  const auto fit = [](std::uint64_t& value, std::uint64_t initial, std::uint64_t min) {
    if (value == initial) value = std::max(value, (min + kMiB - 1) / kMiB * kMiB);
  };
  // A segment holds four chunks: a batch each, and what describes it.
  fit(config.segment_bytes, defaults.segment_bytes, 4 * (batch + kMiB / 4));
  fit(config.send_queue_bytes_max, defaults.send_queue_bytes_max, batch);
  fit(config.inflight_bytes_max, defaults.inflight_bytes_max, batch);
  fit(config.uncommitted_bytes_max, defaults.uncommitted_bytes_max, batch);
}

std::string raise_batch_limit(Config& config, std::uint32_t bytes) {
  if (bytes <= config.batch_bytes_max) return {};
  Config raised = config;
  raised.batch_bytes_max = bytes;
  fit_to_batch(raised);
  std::string problem = raised.problem();
  if (problem.empty()) config = std::move(raised);
  return problem;
}

void NodeOptions::declare(OptionSet& options, bool is_to_start) {
  declare_identity(options);
  declare_access(options);
  declare_bounds(options);
  declare_times(options);
  if (!is_to_start) return;
  for (const char* name : {"cluster-id", "data-dir", "listen"}) options.require(name);
}

void NodeOptions::declare_identity(OptionSet& options) {
  options.number("node-id", node_id_, {1, 0xFFFF'FFFF},
                 "number of this node in the --peer list. The data directory remembers it: later "
                 "starts do not need this option");
  options.text(
      "cluster-id", config_.cluster_name, "NAME",
      "name of the cluster, 1 to 64 characters; the node refuses nodes and data of another "
      "cluster");
  options.text(
      "cluster-identity", config_.cluster_identity, "HEX",
      "the identity of the cluster, from 'sluice status --identity'. The node then refuses "
      "'sluice init', and the nodes and directories of any other cluster");
  options.flag("strict-start", config_.strict_start,
               "treat each start as one from a stale data directory, for machines that "
               "can be rolled back: the node needs an answer of all other members before it votes. "
               "Give it to all nodes");
  options.text("data-dir", config_.data_dir, "DIR",
               "directory for the data of this node only; created if it is missing");
  options.paths("extra-data-dir", config_.extra_data_dirs, "DIR,...",
                "an existing directory on each further disk. The node spreads its shards over "
                "--data-dir and these, so it needs a shard for each. A later start can add "
                "directories, and moves shards there. It cannot remove one");
  options.text("listen", config_.listen, "HOST:PORT",
               "address for other nodes and clients; port 0 takes any free port");
  declare_membership(options);
  options.list(
      "peer", peers_, "ID=HOST:PORT",
      "the 1 to 7 initial members with their numbers, in place of --seeds: give this option once "
      "for each, also for this one (in a file: peers = [\"1=host:port\", ...] or a table). Beyond "
      "loopback, empty nodes wait for 'sluice init'. The data directory remembers the members: "
      "later starts do not need it");
  options.list("join", join_, "HOST:PORT",
               "joins a running cluster: the addresses of some of its nodes. The new node gets a "
               "number and copies the logs; it votes after 'sluice member promote' or 'replace'. "
               "Ignored when the data directory knows its cluster");
  options.text("address", address_, "HOST:PORT",
               "with --seeds or --join: where the other nodes reach this one (default: --listen; "
               "with --seeds, the host name takes the place of 0.0.0.0 or [::])");
  options.text(
      "zone", zone_, "NAME",
      "the rack or zone of this node: the replicas of a placed group go to different zones. "
      "Ignored when the node has one: 'sluice member set' changes it");
  config_.groups = 0;
  options.number("groups", config_.groups, {0, 65'536},
                 "independent logs, numbered 0 to N-1; the same on all nodes. 0: the number in the "
                 "data directory, or 1 if the directory is new");
  options.number("groups-max", config_.groups_max, {0, 0xFFFF'FFFF},
                 "the cluster creates no more groups than this; the smallest number of its nodes "
                 "counts. 0: as many as the memory of the machine or container holds");
  options.number(
      "shards", config_.shards, {0, kNodeShardsMax},
      "number of threads; nodes may differ. A start with another number copies the logs. 0: the "
      "number in the data directory; for a new one, one for each core within the CPU and memory "
      "limits, and at least one for each data directory. With --join it is ignored "
      "if it is too small for the groups");
  options.text("fsync", fsync_, "POLICY", fsync_help());
  options.flag(
      "accept-data-loss", config_.accept_data_loss,
      "for this start: use the logs of this node as they are, although a power failure "
      "under --fsync interval or never may have taken acknowledged entries. Only when a "
      "member is lost permanently and the others wait for it. Also when a majority abstains, "
      "because damage has truncated its logs: then all voters together elect the "
      "best log that is left. It also overrides --strict-start, and ends the report of a "
      "node that took part with a stale data directory");
  options.flag("raise-without-majority", config_.raise_without_majority,
               "for the first start on a data directory with formats before 0.5.0: the voters that "
               "do not answer are lost permanently, so do not wait for them");
  options.choice(
      "io", io_, {"auto", "uring", "epoll"},
      "interface to the kernel. auto: as the environment variable SLUICE_IO says; else "
      "io_uring where it is allowed, and epoll elsewhere. epoll needs more processor time");
  options.flag("no-pin", no_pin_,
               "never bind threads to cores. By default a node does so if it has a thread for each "
               "core that it may use, and no lower CPU quota");
  options.number("first-core", config_.first_core, {0, 4095},
                 "bind the first thread to this core, and the other threads to the next ones. Give "
                 "each node of a machine its own");
  options_ = &options;
}

void NodeOptions::declare_membership(OptionSet& options) {
  options.list(
      "seeds", seeds_, "HOST:PORT,...",
      "the addresses of the 1 to 7 initial members, the same on all nodes. A node without "
      "data joins their cluster, or waits until 'sluice init' bootstraps it. A node with data "
      "asks them for members that have moved, and announces a changed --address");
  options.text("auto-membership", auto_membership_, "off|3|5",
               "the cluster keeps this number of voters across zones, fills nodes that join, and "
               "replaces dead ones. A new cluster stores it as its setting (default: off; for a "
               "new cluster with --seeds, 3, or 5 from five seeds on)");
  options.text("replace-after", replace_after_, "AGE",
               "with --auto-membership, a node counts as dead after it was absent for this time: "
               "1s to 366d (default " +
                   age_text(config_.replace_after_ns) + ")");
}

void NodeOptions::read_membership(Config& config) const {
  if (!join_.empty() && !peers_.empty()) throw UsageError("--join and --peer exclude each other");
  if (!seeds_.empty()) {
    if (!join_.empty() || !peers_.empty())
      throw UsageError("--seeds takes the place of --peer and --join: leave these out");
    if (seeds_.size() > catalogue::kVotersMax)
      throw UsageError("--seeds takes at most 7 addresses: further nodes need not be among them");
    for (const std::string& seed : seeds_) {
      if (!is_address(seed) || seed.size() > PeerAddress::kBytesMax)
        throw UsageError(fmt::format("--seeds: \"{}\" is not of the form HOST:PORT", seed));
      if (std::ranges::count(seeds_, seed) > 1)
        throw UsageError(fmt::format("--seeds names {} twice", seed));
    }
    if (!config.listen.empty() && (!is_address(address()) || listens_anywhere(address()))) {
      throw UsageError(fmt::format(
          "other nodes cannot reach this one at {}: name its address with --address", address()));
    }
    config.seeds = seeds_;
    if (!config.listen.empty()) config.address = address();
  }
  if (!auto_membership_.empty()) {
    config.auto_membership = static_cast<std::uint32_t>(
        parse_setting_value(ClusterSetting::kAutoMembership, auto_membership_));
  }
  if (!replace_after_.empty())
    config.replace_after_ns = parse_setting_value(ClusterSetting::kReplaceAfterNs, replace_after_);
}

std::string NodeOptions::address() const {
  if (!address_.empty()) return address_;
  const std::string& listen = config_.listen;
  std::array<char, HOST_NAME_MAX + 1> host{};
  if (seeds_.empty() || !listens_anywhere(listen) || ::gethostname(host.data(), HOST_NAME_MAX) != 0)
    return listen;
  return host.data() + listen.substr(listen.rfind(':'));
}

void NodeOptions::declare_access(OptionSet& options) {
  options.text("tls-dir", config_.tls_dir, "DIR",
               "this node's certificate, from 'sluice tls'; changed files are used at once. A new "
               "cluster is secure with it; 'sluice access' secures one that was open");
  options.flag("open", config_.open,
               "permit clients without a login. A node needs this beyond loopback unless its "
               "cluster is in the mode secure, and with --tls-dir while its cluster is open. It "
               "never changes the mode");
  options.text("audit-log", config_.audit_log, "FILE",
               "a JSON line for each login, refusal and administrative act (default with "
               "--tls-dir: audit.log in the data directory)");
  options.size("audit-bytes-max", config_.audit_bytes_max, {1u << 20, 1ull << 40},
               "largest size of the audit log and its predecessor FILE.1 together");
}

void NodeOptions::declare_bounds(OptionSet& options) {
  constexpr std::uint64_t kTiB = 1ull << 40;
  options.size("batch-bytes-max", config_.batch_bytes_max, {4096, 16u << 20},
               "largest new batch; an entry must fit in it; a multiple of 8. For the size of a "
               "disk write see --commit-bytes. The sizes of segments, queues and windows grow with "
               "it if they are not given");
  options.size("segment-bytes", config_.segment_bytes, {1u << 20, 2ull << 30},
               "size of a segment file; a multiple of 4096");
  options.size("disk-reserve-bytes", config_.disk_reserve_bytes, {0, kTiB},
               "space that is kept for when the disk is full, so that the node can vote, trim and "
               "restart; ordinary entries never use it. Rounded up to whole segments, at least "
               "three for each thread; 0: four");
  options.size("retain-bytes", config_.retain_bytes, {0, std::uint64_t{1} << 60},
               "delete the oldest entries of a group when its log is larger than this. 0: never. "
               "It needs a majority of the voters; 'sluice group set' "
               "changes it for one group");
  options.text("retain-age", retain_age_, "AGE",
               "delete entries that are older than this: 90s, 30m, 12h, 7d (default: never)");
  options.number("writes-inflight-max", config_.writes_inflight_max, {1, 16},
                 "disk writes at the same time, for each thread");
  options.text("commit-bytes", commit_bytes_, "SIZE", commit_bytes_help());
  options.text("commit-wait", commit_wait_, "DURATION", commit_wait_help());
  config_.tail_bytes = 0;
  options.size("tail-bytes", config_.tail_bytes, {1u << 20, kTiB},
               "memory for the newest entries, which followers and readers need, for each thread "
               "(default: a sixteenth of the memory for each core, from 64MiB to 1GiB; less in a "
               "small container)");
  options.size("send-queue-bytes-max", config_.send_queue_bytes_max, {1u << 16, kTiB},
               "bytes that wait for one connection; above it the node can close the connection");
  options.number("connections-max", config_.connections_max, {16, 1u << 20},
                 "connections of clients and nodes, for each thread");
  options.size("inflight-bytes-max", config_.inflight_bytes_max, {1u << 16, kTiB},
               "unacknowledged bytes to a follower, for each group");
  options.size(
      "catch-up-bytes-per-s-min", config_.catch_up_bytes_per_s_min, {1u << 20, kTiB},
      "lowest rate at which the node reads from disk for a follower that is behind. Under load it "
      "reads 1.5 times as fast as it commits, and without load as fast as the disk can. Moves and "
      "snapshots are copied at this rate too");
  options.size("uncommitted-bytes-max", config_.uncommitted_bytes_max, {1u << 16, kTiB},
               "uncommitted bytes, for each group; above it the node refuses appends");
  options.number("producers-max", config_.producers_max, {1, 1u << 20},
                 "producers whose sequences a group remembers");
}

void NodeOptions::declare_times(OptionSet& options) {
  options.number(
      "busy-poll-us", config_.busy_poll_us, {0, 1'000},
      "how long a busy thread polls for work at most before it sleeps, in microseconds. Polling "
      "shortens latency and costs processor time. Use 0 to save that time, "
      "or in a container with a processor quota");
  options.number("tick-ms", config_.tick_ms, {1, 1000},
                 "length of a tick of the node's clock, in milliseconds");
  options.number("election-timeout-ms", config_.election_timeout_ms, {2, 600'000},
                 "time without a message from the leader until a node campaigns, in milliseconds; "
                 "each node waits 1 to 2 times as long, unless the leader's process has ended");
  options.number("heartbeat-ms", config_.heartbeat_ms, {1, 60'000},
                 "time between messages of an idle leader, in milliseconds");
  options.text("scrub-period", scrub_period_, "AGE",
               "the node reads and verifies its whole log once in this time, and repairs what is "
               "damaged: 1s to 366d. 0 or off: only reads find damage (default " +
                   age_text(config_.scrub_period_ns) + ")");
  options.text(
      "erase-period", erase_period_, "AGE",
      "what compaction has removed leaves all files within this time: 1s to 366d. For that, "
      "segments older than half of it are rewritten. 0 or off: the bytes stay until their "
      "space is used again (default " +
          age_text(config_.erase_period_ns) + ")");
  config_.compaction_threads = 0;
  options.number("compaction-threads", config_.compaction_threads, {1, 16},
                 "number of logs that are compacted at the same time (default: one for four "
                 "shards, within the cores and the limits of CPU and memory)");
  options.flag("no-spread-leaders", no_spread_leaders_,
               "leave the leaders where elections put them. Without this option, each node leads "
               "an equal share of the groups again some time after a restart");
}

Config NodeOptions::unchecked_config() const {
  Config config = config_;
  config.node_id = NodeId(node_id_);
  if (io_ != "auto") config.io_backend = io_ == "uring" ? IoBackend::kUring : IoBackend::kEpoll;
  config.pin = !no_pin_;
  config.cores_are_reserved = options_ != nullptr && options_->given("first-core");
  config.spread_leaders = !no_spread_leaders_;
  config.fsync = fsync_policy(fsync_);
  config.commit_bytes =
      static_cast<std::uint32_t>(parse_setting_value(ClusterSetting::kCommitBytes, commit_bytes_));
  config.commit_wait_us =
      static_cast<std::uint32_t>(parse_setting_value(ClusterSetting::kCommitWaitUs, commit_wait_));
  for (const SettingRule& rule : kSettingRules) {
    if (options_ != nullptr && is_node_option(rule.setting) &&
        options_->given(std::string(rule.name)))
      config.given_settings.push_back(rule.setting);
  }
  if (!retain_age_.empty()) {
    const auto age = parse_age(retain_age_);
    if (!age)
      throw UsageError(fmt::format("--retain-age: \"{}\" is no age, such as 7d", retain_age_));
    config.retain_age_ns = *age;
  }
  if (!scrub_period_.empty()) config.scrub_period_ns = parse_period("scrub-period", scrub_period_);
  if (!erase_period_.empty()) config.erase_period_ns = parse_period("erase-period", erase_period_);
  for (const std::string& peer : peers_) config.peers.push_back(parse_peer(peer));
  read_membership(config);
  if (zone_.size() > catalogue::kZoneBytesMax ||
      std::ranges::any_of(zone_, [](char c) { return c <= ' ' || c > '~' || c == ','; })) {
    throw UsageError(
        fmt::format("--zone: use at most {} characters of ASCII, without spaces and commas",
                    catalogue::kZoneBytesMax));
  }
  if (options_ == nullptr || !options_->given("batch-bytes-max")) {
    // If given sizes are too small for that, the node still serves the batches that it has.
    (void)raise_batch_limit(config, restored_batch_limit(config.data_dir));
  }
  fit_to_batch(config);
  return config;
}

Config NodeOptions::config() const {
  Config config = unchecked_config();
  if (const std::string problem = config.problem(); !problem.empty()) throw UsageError(problem);
  return config;
}

}  // namespace sluice::tools
