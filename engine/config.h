// The configuration of a node. Each field has its meaning, unit and default. Config::problem()
// checks the ranges.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "engine/notice.h"
#include "wire/ids.h"
#include "wire/result.h"
#include "wire/settings.h"

#pragma GCC visibility push(default)
namespace sluice {

class Archive;

/// Decides when an append is acknowledged, and so how many entries a power failure can take. If
/// only the process is killed, no entry is lost under any policy, because the kernel has the bytes.
struct FsyncPolicy {
  enum class Kind : std::uint8_t {
    kAlways,    // a majority has the entry on stable storage
    kInterval,  // a majority has it in memory, and on stable storage after `interval_ns`
    kNever,     // a majority has it in memory; the operating system writes it later
  };
  Kind kind = Kind::kAlways;
  std::uint64_t interval_ns = 0;  // for kInterval: 1 ms to 60 s

  /// Reads "always", "never" or "interval=DURATION".
  ///
  /// Units     DURATION is a whole number with us, ms or s: 10ms, 2s. Config::problem() checks its
  ///           range.
  /// Errors    kInvalidRequest: the text has another form, or the duration is above an hour.
  /// Thread    Any.
  [[nodiscard]] static Result<FsyncPolicy> parse(std::string_view text);
  /// Returns the text that parse() reads.
  ///
  /// Thread    Any.
  [[nodiscard]] std::string to_string() const;

  /// Convert from and to a value of ClusterSetting::kFsync.
  ///
  /// Thread    Any.
  [[nodiscard]] static constexpr FsyncPolicy from_setting(std::uint64_t value) {
    if (value == kFsyncAlways) return {Kind::kAlways, 0};
    return value == kFsyncNever ? FsyncPolicy{Kind::kNever, 0}
                                : FsyncPolicy{Kind::kInterval, value};
  }
  [[nodiscard]] constexpr std::uint64_t to_setting() const {
    return kind == Kind::kAlways ? kFsyncAlways : kind == Kind::kNever ? kFsyncNever : interval_ns;
  }
};

/// How a node reaches its sockets and files. The nodes of a cluster may differ in this.
enum class IoBackend : std::uint8_t {
  kAuto,   // as the environment variable SLUICE_IO says; else io_uring, or epoll if that is refused
  kUring,  // the node does not start without io_uring
  kEpoll,  // with threads for the files: it needs more processor time
};

struct PeerAddress {
  static constexpr std::size_t kBytesMax = 260;  // the list of members has a limit of size

  NodeId node;
  std::string address;  // "host:port", up to kBytesMax
};

/// A further port at which the process serves the logs of its node, such as that for Kafka.
struct ListenerPort {
  std::string address;         // "host:port"
  bool has_own_login = false;  // it refuses strangers even in an open cluster
  /// The memory that it takes on each thread. The node counts it when it fits itself into a limit.
  std::uint64_t shard_bytes = 0;
};

/// Data directories of a node, with the first one.
inline constexpr std::uint32_t kDataDirsMax = 64;

/// Returns an empty string if `shards` threads can have this number of groups, otherwise one line
/// with the numbers that fit.
[[nodiscard]] std::string groups_problem(std::uint32_t groups, std::uint32_t shards);
/// Returns an empty string if `shards` threads can use this number of data directories, otherwise
/// one line that says what to change.
[[nodiscard]] std::string data_dirs_problem(std::size_t directories, std::uint32_t shards);

struct Config {
  NodeId node_id;            // 1 to 2^32-1; one of `peers`. kNoNode: the data directory has it
  std::string cluster_name;  // 1 to 64 characters
  std::string data_dir;      // created if it is missing
  std::string listen;        // "host:port"; port 0 takes any free port
  /// The 1 to 7 first nodes of a new cluster, including this one. The data directory remembers
  /// them, so the list may be empty at later starts. Only commands change the members
  /// (docs/operating/deploy.md). Beyond loopback, a new cluster begins only with `sluice init` or
  /// `bootstrap`.
  std::vector<PeerAddress> peers;
  /// For a node that joins a running cluster, instead of `peers`: the members of this cluster, from
  /// client::MembersOutcome::catalogue.
  std::vector<std::byte> catalogue;
  /// The node uses its logs as they are, although a power failure under kInterval or kNever may
  /// have taken acknowledged entries. Set it only if the cluster waits for a member that is lost
  /// for good.
  bool accept_data_loss = false;

  /// The other members are lost for good, and this node continues alone with its own entries. Only
  /// for the one start by `sluice recover`.
  bool recover_alone = false;

  /// Number of independent logs, 1 to 65,536. All nodes need the same number. 0: the number in the
  /// data directory, or 1 if the directory is new.
  std::uint32_t groups = 1;
  /// Number of threads, 1 to 64. Nodes may differ. A start with another number than the last one
  /// copies the logs (docs/operating/deploy.md, "Threads"). 0: the number in the data directory;
  /// for a new one, as many as the cores and the limits of the process allow.
  std::uint32_t shards = 0;
  /// Binds thread i to core (first_core + i) mod cores, if the node has these cores to itself: it
  /// has a thread for each core that it may use, and no CPU quota below that. `cores_are_reserved`,
  /// or a `first_core` other than 0, says that it has them anyway.
  bool pin = true;
  std::uint32_t first_core = 0;

  FsyncPolicy fsync;
  std::uint32_t batch_bytes_max = 1u << 20;  // 4 KiB to 16 MiB, a multiple of 8
  std::uint64_t segment_bytes = 64u << 20;   // 1 MiB to 2 GiB, a multiple of 4,096
  std::uint32_t writes_inflight_max = 4;     // disk writes at the same time, 1 to 16
  /// Memory for the newest entries, for each thread: 1 MiB to 1 TiB. 0: it follows the memory of
  /// the machine or container, as in `sluice serve` (docs/operating/deploy.md, "Sizes").
  std::uint64_t tail_bytes = 64u << 20;
  std::uint64_t send_queue_bytes_max = 16u << 20;  // above it the node can close a connection
  std::uint32_t connections_max = 1024;            // of clients and nodes, for each thread
  std::uint64_t inflight_bytes_max = 8u << 20;     // unacknowledged, for a follower and group
  /// Lowest rate at which the node reads from disk for a follower that is behind, in bytes a
  /// second. Under load it reads 1.5 times as fast as it commits (storage/disk_scheduler.h). The
  /// threads that use one disk share this rate. It is also the rate of moves and of snapshots.
  std::uint64_t catch_up_bytes_per_s_min = 128u << 20;
  std::uint64_t uncommitted_bytes_max = 32u << 20;  // for each group
  /// Producers whose entries a group remembers: those that appended last. Of others it remembers
  /// the end (group/producer_ends.h). A trim writes all of them in one record, so there are never
  /// more than batch_bytes_max / 74.
  std::uint32_t producers_max = 1024;
  /// Disk space that is kept free for a full disk, in bytes, up to 1 TiB. Votes, trims, changes of
  /// members, restarts and the offsets of consumers use it, and ordinary entries never do. Each
  /// thread has an equal part, in whole segments, and at least three. 0: four segments, or three
  /// in a data directory that version 0.3.0 or an older one made.
  std::uint64_t disk_reserve_bytes = 0;

  /// Limits for the log of a group. The oldest entries are deleted if the log is larger than
  /// `retain_bytes`, or if they are older than `retain_age_ns`. The log can exceed a limit by a
  /// sixteenth. 0: no limit. The leader's values apply if a majority has them, unless the group has
  /// others (client::Client::set_retention()).
  std::uint64_t retain_bytes = 0;
  std::uint64_t retain_age_ns = 0;

  /// Microseconds that a busy thread polls for work at most before it sleeps, 0 to 1,000: less
  /// latency for more processor time (io/busy_poll.h). Measured: the gain grows up to the time of a
  /// commit on a fast disk, and 1,000 gains no more than 400.
  std::uint32_t busy_poll_us = 400;

  std::uint32_t tick_ms = 10;  // length of a tick, by which the node measures time; 1 to 1,000
  /// A follower campaigns if it has heard no leader for 1 to 2 times this time. A leader that was
  /// replaced before its first commit waits up to four times as long. Two heartbeats to 600,000.
  /// Followers do not wait if the leader's machine says that its process has ended.
  std::uint32_t election_timeout_ms = 500;
  std::uint32_t heartbeat_ms = 50;  // between messages of an idle leader; `tick_ms` to 60,000
  /// Every group has a preferred node, so that each node leads an equal share of the groups. After
  /// ten seconds as a follower, the preferred node asks the leader to hand over: one group a second
  /// on each thread. False: leaders stay where elections put them.
  bool spread_leaders = true;

  /// Receives the notices for the operator, such as a new leader, a lost node or a full disk. May
  /// be empty. A thread of its own calls it, one notice after the other. So it may block, but
  /// ~Engine() waits for it, and must not run in it. If it throws, the exception is ignored.
  std::function<void(const Notice&)> on_notice;

  /// Engine::start() raises the limit of open files of this process (RLIMIT_NOFILE) as far as it
  /// may, because a node needs a descriptor for each connection. False: the limit stays as it is,
  /// for programs that use select(2), and the node accepts fewer connections.
  bool raise_open_files = true;

  /// Asked often while the node starts, which takes minutes with a large log without summaries. If
  /// it returns true, Engine::start() ends soon, with an error. The threads of the node call it,
  /// also concurrently. May be empty.
  std::function<bool()> start_stopped;

  /// Version of the program, for `sluice status` and the nodes' hellos. Empty: the version of
  /// Sluice.
  std::string program;

  /// A node that uses epoll says so in a notice.
  IoBackend io_backend = IoBackend::kAuto;

  /// A directory with this node's `tls.crt` and `tls.key`, and the cluster's `ca.crt`
  /// (docs/operating/secure.md). The node reads them again each second. A new cluster whose nodes
  /// have them is secure from its beginning. Empty: no TLS.
  std::string tls_dir{};
  /// The file for a line of each login, refusal and administrative act. Empty: `audit.log` in the
  /// data directory if the node has `tls_dir`, else none.
  std::string audit_log{};
  /// Of this file and its predecessor together, in bytes: 1 MiB to 1 TiB.
  std::uint64_t audit_bytes_max = 64u << 20;

  /// The node reads and verifies its whole log once in this time, and repairs what is damaged: 1 s
  /// to a year. 0: it finds damage only when somebody reads the entries.
  std::uint64_t scrub_period_ns = std::uint64_t{14} * 24 * 3600 * 1'000'000'000;

  /// No other node uses the cores from `first_core` on: see `pin`.
  bool cores_are_reserved = false;

  /// With `recover_alone`: the node must be the only voter, and keeps the entries after unreadable
  /// ones too. Only for the one start by `sluice salvage`.
  bool salvage = false;

  /// The identity of the cluster: 16 hexadecimal digits, from `sluice status --identity`. With it
  /// the node never founds a cluster, and refuses a directory of another one. Empty: a new
  /// directory founds a cluster with `peers`.
  std::string cluster_identity{};
  /// Each start counts as one from an old copy of the data directory, because no node can detect
  /// all of these (docs/operating/identity.md). So a node that starts while another member is down
  /// waits for that member. Give it to all nodes.
  bool strict_start = false;

  /// The most threads that compact logs (compaction.h), 1 to 16. They start with the first use.
  /// 0: one for four shards that have a core, as in `sluice serve`.
  std::uint32_t compaction_threads = 1;
  /// What compaction has removed leaves all files of the node within this time: 1 s to a year. For
  /// that, a thread with a compacted log rewrites its segments that are older than half of this
  /// time. 0: the bytes stay until their space is used again.
  std::uint64_t erase_period_ns = std::uint64_t{14} * 24 * 3600 * 1'000'000'000;

  /// More data directories, one on each further disk. They must exist. The node spreads its shards
  /// over `data_dir` and these (docs/operating/disks.md). A later start may add some, but must not
  /// leave one out. Empty: those that `data_dir` remembers.
  std::vector<std::string> extra_data_dirs{};

  /// Target size of a group commit, in bytes: 4 KiB to 1 MiB. A commit of this size is written
  /// without a wait, and only a single batch makes it larger. 0: the node decides.
  std::uint32_t commit_bytes = 0;
  /// Longest wait of a group commit for more batches, in microseconds: up to 100,000, and a node
  /// uses at most a quarter of `election_timeout_ms`. 0 writes at once. kCommitWaitAutomatic: the
  /// node finds out by trials if waiting pays.
  std::uint32_t commit_wait_us = kCommitWaitAutomatic;

  /// Settings that the operator has given to this node, even if they have the default value. It
  /// only changes the source that `sluice config` shows.
  std::vector<ClusterSetting> given_settings{};

  /// Automatic membership (docs/operating/membership.md): the cluster keeps this number of voters,
  /// 3 or 5, fills nodes that join, and replaces dead ones. 0: off. The leader of group 0 applies
  /// its own value, so give the same to all nodes.
  std::uint32_t auto_membership = 0;
  /// With `auto_membership`, a node counts as dead after it was absent for this time: 1 s to a
  /// year.
  std::uint64_t replace_after_ns = std::uint64_t{15} * 60 * 1'000'000'000;

  /// A data directory with formats before 0.5.0 is raised although voters are silent, because they
  /// are lost for good (docs/operating/upgrade.md).
  bool raise_without_majority = false;

  /// The node may serve clients without a login (docs/operating/secure.md). Beyond loopback it
  /// needs this unless its cluster is in the mode `secure`, and with `tls_dir` also in an open
  /// cluster on loopback. It never changes the mode.
  bool open = false;
  /// This start does what `sluice init` does: an empty node with `peers` bootstraps a cluster.
  /// Otherwise Engine::start() waits for that command beyond loopback, because the volume may
  /// merely be unmounted. Set it only when an operator asks for a new cluster.
  bool bootstrap = false;
  /// The ports of the listeners in this process. They count like `listen` for `open` and
  /// `bootstrap`.
  std::vector<ListenerPort> listener_ports{};

  /// Where the other nodes reach this one: "host:port". They use it if the cluster lists another
  /// address, unless the data directory is an old copy. Empty: only the listed one counts.
  std::string address{};
  /// Up to 7 addresses of members. The node asks them where the others are if it cannot reach
  /// these at their listed addresses.
  std::vector<std::string> seeds{};

  /// The cluster creates no more groups than this, without the deleted ones. The smallest number of
  /// its nodes counts. 0: it follows the memory of the machine or container
  /// (docs/operating/deploy.md, "Sizes").
  std::uint32_t groups_max = 0;

  /// `sluice serve --archive` sets it (docs/operating/archive.md).
  std::shared_ptr<Archive> archive{};

  /// Returns an empty string if the configuration is valid, otherwise one line that says what to
  /// change.
  ///
  /// Thread    Any.
  [[nodiscard]] std::string problem() const;
};

}  // namespace sluice
#pragma GCC visibility pop
