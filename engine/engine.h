// A node in this process: its threads and its TCP port.
//
// Each function lists its units, errors, thread and lifetime, in this order. A missing line means
// that there is nothing to say.
#pragma once

#include <cstdint>
#include <expected>
#include <memory>
#include <string>

#include "engine/config.h"
#include "engine/local/local_client.h"
#include "wire/figures.h"

#pragma GCC visibility push(default)
namespace sluice {

namespace client {
class Session;
struct Error;
struct SessionOptions;
}  // namespace client

class ListenerHost;
class StateHost;
class Subscription;
struct ReplicaOptions;
struct SubscribeOptions;

class Engine {
 public:
  /// Starts a node: opens or creates the data directory, recovers the log, listens on its port and
  /// starts the threads. When it returns, the node accepts connections.
  ///
  /// The node needs a file descriptor for each connection, and about 12 for each thread. It raises
  /// RLIMIT_NOFILE (Config::raise_open_files), and takes as many connections as that limit allows.
  ///
  /// Errors    One line of text with the reason and what to do. Examples: another process uses the
  ///           directory, the log is damaged, the port is in use, the configuration is wrong, a
  ///           limit of the process is too low.
  /// Thread    Any. Blocks until the log is recovered. Beyond loopback, a new node with
  ///           Config::peers first waits for `sluice init` (Config::bootstrap).
  /// Lifetime  `config` is copied.
  [[nodiscard]] static std::expected<std::unique_ptr<Engine>, std::string> start(
      const Config& config);

  /// Stops the node and waits for its threads.
  ///
  /// Thread    Any, except the node's own threads.
  /// Lifetime  Local clients and subscriptions may live on. The node keeps running until its last
  ///           replica is destroyed. In a child process (fork) it leaves the node alone.
  virtual ~Engine() = default;

  /// Returns the TCP port that the node listens on.
  ///
  /// Thread    Any.
  [[nodiscard]] virtual std::uint16_t port() const = 0;

  /// Returns the number of this node.
  ///
  /// Thread    Any.
  [[nodiscard]] virtual NodeId node() const { return kNoNode; }

  /// Returns the number of groups.
  ///
  /// Thread    Any.
  [[nodiscard]] virtual std::uint32_t groups() const { return 0; }

  /// Returns the number of threads. It is fixed while the node runs (Config::shards).
  ///
  /// Thread    Any.
  [[nodiscard]] virtual std::uint32_t shards() const = 0;

  /// Creates a client that appends without a socket (local_client.h). If the node has stopped, the
  /// first append() of the client returns an error.
  ///
  /// Errors    One line of text: an option is wrong, or no file descriptor is free.
  /// Thread    Any.
  /// Lifetime  Destroy `events` after the client.
  [[nodiscard]] virtual std::expected<std::unique_ptr<LocalClient>, std::string> local_client(
      const LocalOptions& options, LocalEvents& events) = 0;

  /// Makes a group a replicated object: constructs a `Machine` from `arguments`, and runs it on
  /// this node. Returns a std::expected with a std::unique_ptr<Replica<Machine>>. Include
  /// replica.h.
  ///
  /// Errors    One line of text, as for AnyReplica::start().
  /// Thread    Any.
  template <class Machine, class... Arguments>
  [[nodiscard]] auto replicate(GroupId group, const ReplicaOptions& options,
                               Arguments&&... arguments);
  template <class Machine>
  [[nodiscard]] auto replicate(GroupId group);

  /// Follows the committed entries of a group. Include subscription.h.
  ///
  /// Errors    One line of text: an option is wrong, the group does not exist, the node has
  ///           stopped, or no file descriptor is free.
  /// Thread    Any.
  [[nodiscard]] std::expected<std::unique_ptr<Subscription>, std::string> subscribe(
      GroupId group, const SubscribeOptions& options);

  /// Opens a session with this node's cluster, for example for a log's writer. The node supplies
  /// the addresses, the cluster's name and, unless `options` has a `tls_dir`, its own certificate.
  /// The session uses sockets, so it works whichever node leads. Include session.h.
  ///
  /// Errors    As for client::Session::open().
  /// Thread    Any.
  [[nodiscard]] std::expected<client::Session, client::Error> session(
      client::SessionOptions options);

  /// Announces a stop, and returns true if request_stop() should follow now. With automatic
  /// membership it returns false for up to 30 s, while a quorum depends on this node and a spare
  /// takes over from an absent voter. The node serves meanwhile, but reports that it stops. Repeat
  /// the call every few milliseconds.
  ///
  /// Thread    Any.
  [[nodiscard]] virtual bool prepare_stop() = 0;

  /// Asks the threads to stop, and returns at once. wait() returns when they have stopped.
  ///
  /// Thread    Any. Do not call it in a signal handler, because it takes a lock.
  virtual void request_stop() = 0;

  /// Blocks until the node has stopped. Returns an empty string after request_stop().
  ///
  /// Errors    One line of text if the node stopped by itself: a write or a sync failed, or the log
  ///           contradicts itself.
  /// Thread    One thread at a time.
  [[nodiscard]] virtual std::string wait() = 0;

  /// For a watchdog: asks each thread for a sign of life, and returns at once. Returns false if a
  /// thread has not answered since the call before. Other nodes and leaders do not matter.
  ///
  /// Thread    One thread at a time.
  [[nodiscard]] virtual bool ping() { return true; }

  /// Returns the counters and states of the node. prometheus_text() in metrics.h prints them.
  ///
  /// Units     `timeout_ms`: milliseconds.
  /// Errors    kShuttingDown: the node has stopped. kTimeout: one of its threads does not answer.
  /// Thread    Any, except the node's own threads. Blocks until each of them has answered.
  [[nodiscard]] virtual Result<Figures> figures(std::uint32_t /*timeout_ms*/) {
    return fail(Errc::kShuttingDown);
  }

 private:
  friend class StateHost;
  [[nodiscard]] virtual std::shared_ptr<StateHost> state_host() { return nullptr; }

 public:
  /// For a listener that speaks another protocol: TLS, logins, rights, and who leads its groups.
  /// Include listener_host.h. Each call makes a new one. nullptr: there is no node in this process.
  ///
  /// Thread    Any.
  [[nodiscard]] virtual std::shared_ptr<ListenerHost> listener_host() { return nullptr; }
};

}  // namespace sluice
#pragma GCC visibility pop
