#include "tools/bench/arguments.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <optional>
#include <span>

#include "tools/bench/fields.h"
#include "tools/bench/payload.h"
#include "tools/cli/errors.h"
#include "tools/cli/sizes.h"
#include "tools/client/setting_text.h"
#include "tools/node/options.h"
#include "wire/feature_set.h"

namespace sluice::tools {
namespace {

constexpr std::string_view kSweepable[] = {"fsync",
                                           "commit-bytes",
                                           "commit-wait",
                                           "batch-bytes-max",
                                           "client-batch-bytes",
                                           "linger",
                                           "writes-inflight-max",
                                           "inflight-bytes-max",
                                           "busy-poll-us",
                                           "segment-bytes",
                                           "retain",
                                           "nodes",
                                           "shards",
                                           "groups",
                                           "skew",
                                           "data-dir",
                                           "node-program",
                                           "entry-bytes",
                                           "content",
                                           "compression",
                                           "outstanding",
                                           "rate",
                                           "interface",
                                           "producer",
                                           "clients",
                                           "idle-connections",
                                           "consumers",
                                           "consume-at"};
/// A running cluster has its own values for these.
constexpr std::string_view kOfOwnNodes[] = {"nodes",         "shards", "data-dir",
                                            "segment-bytes", "keep",   "recycle"};
/// So it has for these, but a sweep can try others. That includes busy-poll-us, which is also for
/// the client.
constexpr std::string_view kOfTrials[] = {"fsync", "commit-bytes", "commit-wait",
                                          "writes-inflight-max", "inflight-bytes-max"};
constexpr std::string_view kOfGivenCluster[] = {"cluster-id", "user", "password-file", "into"};

bool is_among(std::span<const std::string_view> names, std::string_view name) {
  return std::ranges::find(names, name) != names.end();
}

std::uint64_t linger_ns_of(const std::string& text) {
  const auto ns = text == "0" ? std::optional<std::uint64_t>(0) : parse_duration(text);
  if (ns && *ns <= 1'000'000'000) return *ns;
  throw UsageError(fmt::format("--linger: \"{}\" is not 0 or a time up to 1s, such as 5ms", text));
}

}  // namespace

void BenchArguments::list_cluster(OptionFields& fields) {
  fields.others({"cluster"}, [&](OptionSet& options) {
    options.list(
        "cluster", settings_.target.cluster, "HOST:PORT,...",
        "addresses of the nodes of the cluster to measure; without it, bench starts its own "
        "nodes");
  });
  fields.text("cluster-id", settings_.target.cluster_id, "NAME",
              "name of the cluster at --cluster; nodes of another cluster refuse the load "
              "(default: the name that the nodes at --cluster give)");
  fields.others({"tls-dir", "user", "password-file"},
                [&](OptionSet& options) { settings_.target.login.declare(options); });
  fields.flag("scratch", settings_.report.scratch,
              "with --cluster: measure in new groups, and delete them at the end (the default)");
  fields.text("into", settings_.into, "GROUPS",
              "with --cluster: measure in these existing groups, such as 7 or 0-3, instead of "
              "scratch groups. The entries stay there");
  fields.flag("force", settings_.force, "let --into name groups that hold entries already");
}

void BenchArguments::list_nodes(OptionFields& fields) {
  BenchReport& asked = settings_.report;
  fields.number("nodes", asked.nodes, {1, 7}, "number of nodes that bench starts");
  fields.number("shards", asked.shards, {1, kNodeShardsMax},
                "threads of each node that bench starts");
  fields.text("fsync", asked.fsync, "POLICY", fsync_help());
  fields.text("commit-bytes", commit_bytes_, "SIZE", commit_bytes_help());
  fields.text("commit-wait", commit_wait_, "DURATION", commit_wait_help());
  fields.text("data-dir", settings_.data_dir, "DIR",
              "directory on the disk to measure; bench creates the data of the nodes there and "
              "removes it at the end (default: /var/tmp, or the current directory)");
  fields.size("batch-bytes-max", asked.batch_bytes_max, {4096, 16u << 20},
              "largest batch, of the client and of the nodes that bench starts");
  fields.size("segment-bytes", asked.segment_bytes, {1u << 20, 2ull << 30},
              "size of a segment file of the nodes that bench starts; with more than two "
              "--shards the default is smaller");
  fields.number("writes-inflight-max", asked.writes_inflight_max, {1, 16},
                "disk writes at the same time, of the nodes that bench starts");
  fields.size("inflight-bytes-max", asked.inflight_bytes_max, {1u << 16, 1ull << 40},
              "unacknowledged bytes to a follower, of the nodes that bench starts");
  fields.number(
      "busy-poll-us", asked.busy_poll_us, {0, 1'000},
      "how long a busy thread polls for work at most before it sleeps, in microseconds; for the "
      "low-level client and the nodes that bench starts; 0: it sleeps at once");
  fields.size(
      "retain", asked.retain_bytes, {0, 1ull << 50},
      "bytes of the newest entries to keep; bench trims older entries during the load, like a log "
      "with a retention limit; 0: keeps all");
  fields.flag("in-process", asked.in_process,
              "run the first node and the load on one thread of this process, like a program that "
              "embeds a node; this node must lead every group");
  fields.text(
      "node-program", asked.node_program, "FILE",
      "start the nodes with this 'sluice', such as an older release (default: this program)");
  fields.flag("keep", settings_.keep, "keep the data of the nodes");
}

void BenchArguments::list_entries(OptionFields& fields) {
  BenchReport& asked = settings_.report;
  fields.number("groups", asked.groups, {1, 65'536},
                "number of logs; without --skew, each gets an equal part of the entries");
  fields.real("skew", asked.skew, 4,
              "log n gets 1/n^X of the entries of the first one, by Zipf's law; 1 is typical of "
              "tenants");
  fields.size("entry-bytes", asked.entry_bytes, {BenchPayload::kHeaderBytes, kBenchEntryBytesMax},
              "size of an entry");
  fields.others({"entry-sizes"}, [&](OptionSet& options) {
    options.list("entry-sizes", entry_sizes_, "SIZE:WEIGHT,...",
                 "mixed sizes of entries, such as 100:90,4KiB:9,64KiB:1");
  });
  fields.text("payloads", asked.payloads, "PATH",
              "your own entries: each line of a file, or each file of a directory. Bench puts 16 "
              "bytes before each one");
  fields.choice("content", asked.content, {"random", "json"},
                "of the entries: random bytes, or events in JSON that lz4 shrinks about 2.7 times; "
                "with --compression the default is json");
  fields.choice("compression", asked.compression, {"none", "lz4", "zstd"},
                "compress each batch; lz4 is faster, zstd saves more. Readers need no option");
  fields.number("clients", asked.clients, {1, 10'000},
                "clients that share the load, each with its own connections and producers");
  fields.number("consumers", asked.consumers, {0, 1'000},
                "readers beside the load, on up to 64 threads; each reads all entries of all "
                "groups, and measures the latency from the append until it has the entry");
  fields.choice("consume-at", asked.consume_at, {"leader", "follower"},
                "the node that the consumers read from");
}

void BenchArguments::list_load(OptionFields& fields) {
  BenchReport& asked = settings_.report;
  fields.size("client-batch-bytes", asked.client_batch_bytes, {256, 16u << 20},
              "largest batch that a client sends (default: --batch-bytes-max)");
  fields.text("linger", linger_, "DURATION",
              "how long a client waits at most to fill a batch, such as 500us or 5ms; the wait "
              "counts as latency (default 0: it sends at once)");
  fields.number("outstanding", asked.outstanding, {1, 1'000'000},
                "number of unanswered entries at any time; with --rate it is the limit, and the "
                "default is 65536");
  fields.real("rate", asked.rate, 1e8,
              "open loop: entries per second; latency counts from the moment when an entry is due; "
              "0: closed loop");
  fields.real("seconds", asked.seconds, 86'400, "duration of the measurement");
  fields.real("warmup-seconds", settings_.warm_up_s, 3600,
              "duration of the load before the measurement. Without this option, the nodes that "
              "bench starts are first filled until they reuse segment files, for at most 30 s");
  fields.flag("recycle", recycle_, "also fill the nodes first if --warmup-seconds is given");
  fields.choice(
      "interface", asked.interface, {"session", "writer", "client"},
      "append through a session, as programs do, through a fenced writer for each log, as "
      "databases do, or through the low-level client; with "
      "--clients, --producer, --linger or --in-process the default is client");
  fields.flag("check-owner", asked.checks_owner,
              "with --interface writer: also measure the check that precedes a database's reads");
  fields.flag("producer", asked.producers,
              "append with a producer and sequences, so that each entry lands once; a session "
              "always does");
  fields.number("idle-connections", asked.idle_connections, {0, 10'000},
                "further clients that connect to each node, say hello and then do nothing");
  fields.size("backlog", asked.backlog_bytes, {0, 1ull << 48},
              "the consumers and the measurement begin when the load has appended this many bytes, "
              "so that they first read old entries; --retain is twice as much by default");
}

void BenchArguments::list_all(OptionFields& fields) {
  list_cluster(fields);
  list_nodes(fields);
  list_entries(fields);
  list_load(fields);
}

void BenchArguments::declare(OptionSet& options) {
  OptionFields fields(options);
  list_all(fields);
}

void BenchArguments::take(const OptionSet& options) {
  OptionFields fields;
  list_all(fields);
  for (const std::string& name : fields.names())
    if (options.given(name)) given_.insert(name);
  if (settings_.target.cluster.empty()) {
    if (options.given_here("tls-dir"))
      throw UsageError("--tls-dir needs --cluster: the nodes that bench starts have no TLS");
    settings_.target.login = {};
  }
  // A file that all commands share must not turn this into a load on somebody's cluster.
  settings_.report.embedded = !options.given_here("cluster");
  if (!options.given_here("into")) settings_.into.clear();
  for (const char* other : {"scratch", "groups"}) {
    if (options.given_here("into") && options.given_here(other))
      throw UsageError(fmt::format("--into names the groups of the load: leave out --{}", other));
  }
  settings_.report.scratch = !settings_.report.embedded && settings_.into.empty();
}

void BenchArguments::declare_entries(OptionSet& options) {
  OptionFields fields(options);
  list_entries(fields);
}

void BenchArguments::take_entries(const OptionSet& options) {
  OptionFields fields;
  list_entries(fields);
  for (const std::string& name : fields.names())
    if (options.given(name)) given_.insert(name);
  for (const std::string& name : given_) {
    if (const std::string why = why_no_effect(name); !why.empty())
      options.refuse_unused({name}, why);
  }
  read_entries();
  // The caller fits the batches to the entries.
  settings_.report.batch_bytes_max = 16u << 20;
}

void BenchArguments::read_entries() {
  if (given("payloads")) {
    settings_.shapes = std::make_shared<EntryShapes>(read_payloads(settings_.report.payloads));
  } else if (given("entry-sizes")) {
    settings_.shapes = std::make_shared<EntryShapes>(mixed_sizes(entry_sizes_));
    settings_.report.entry_sizes = fmt::format("{}", fmt::join(entry_sizes_, ","));
  }
}

void BenchArguments::assign(const std::string& name, const std::string& value) {
  if (!is_among(kSweepable, name))
    throw UsageError(fmt::format("\"{}\" is not one of: {}", name, fmt::join(kSweepable, ", ")));
  if (name == "groups" && !settings_.report.trims())
    throw UsageError("groups cannot vary with --into");
  OptionFields fields(name, value);
  list_all(fields);
  given_.insert(name);
  assigned_.insert(name);
  if (settings_.report.scratch && (is_among(kOfTrials, name) || name == "busy-poll-us"))
    settings_.trial.insert(parse_setting(name + "=" + value));
}

BenchSettings BenchArguments::settings() const {
  BenchSettings settings = settings_;
  BenchReport& asked = settings.report;
  settings.recycle = recycle_ || !given("warmup-seconds");
  // Several nodes share the cores of this machine: the scheduler places them better than pinning.
  // So it does with more threads than cores.
  settings.pin = asked.nodes == 1 && given("shards") && asked.shards <= machine_info().cores;
  if (!given("segment-bytes")) fit_to_shards(asked);
  if (asked.rate > 0 && !given("outstanding")) asked.outstanding = 0;
  if (!given("retain")) asked.retain_bytes = std::max(asked.retain_bytes, 2 * asked.backlog_bytes);
  // In a sweep of codecs, "none" gets the same entries as the others.
  const bool compresses = asked.compression != "none" || assigned_.contains("compression");
  if (compresses && !given("content")) asked.content = "json";
  if (given("payloads")) asked.content = "payloads";
  asked.linger_ns = linger_ns_of(linger_);
  // A session's thread would send the first of the entries that have lingered alone. All points of
  // a sweep get the same interface.
  const bool needs_client = asked.in_process || asked.clients > 1 || asked.producers ||
                            asked.linger_ns > 0 || assigned_.contains("clients") ||
                            assigned_.contains("producer") || assigned_.contains("linger");
  if (needs_client && !given("interface")) asked.interface = "client";
  if (asked.embedded) (void)fsync_policy(asked.fsync);
  asked.commit_bytes =
      static_cast<std::uint32_t>(parse_setting_value(ClusterSetting::kCommitBytes, commit_bytes_));
  asked.commit_wait_us =
      static_cast<std::uint32_t>(parse_setting_value(ClusterSetting::kCommitWaitUs, commit_wait_));
  check_settings(settings);
  return settings;
}

std::string BenchArguments::why_no_effect(std::string_view name) const {
  const BenchReport& asked = settings_.report;
  if (asked.embedded && is_among(kOfGivenCluster, name)) return "without --cluster";
  if (!asked.embedded && is_among(kOfOwnNodes, name))
    return "with --cluster: it is for the nodes that bench starts";
  if (!asked.embedded && is_among(kOfTrials, name)) {
    if (asked.scratch && assigned_.contains(name)) return "";
    return "with --cluster: only a --sweep in scratch groups tries it on running nodes";
  }
  if (name == "retain" && !asked.trims() && asked.retain_bytes != 0) return "with --into";
  if (given("payloads") && (name == "entry-bytes" || name == "entry-sizes" || name == "content"))
    return "with --payloads";
  if (name == "entry-bytes" && given("entry-sizes")) return "with --entry-sizes";
  if (name == "inflight-bytes-max" && asked.nodes == 1) return "with one node";
  if (name == "skew" && asked.groups == 1 && asked.trims()) return "with one group";
  if (name == "consume-at" && asked.consumers == 0) return "without --consumers";
  return "";
}

}  // namespace sluice::tools
