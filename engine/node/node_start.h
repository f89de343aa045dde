// What the shards of a node share, made before any of them runs: the data directory with its lock
// and identity, the members of the cluster, the listening sockets. Goes through Io alone, so that a
// simulated node starts as a real one does.
#pragma once

#include <cstddef>
#include <cstdint>
#include <expected>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "engine/access/exposure.h"
#include "engine/config.h"
#include "engine/io/io.h"
#include "engine/shard/shard.h"
#include "engine/storage/identity.h"

namespace sluice::shard {

class DataDirectories;

class NodeStart {
 public:
  /// Opens or makes the data directory and takes the port. Blocks. `io` and `directories` outlive
  /// it. It may first wait for `sluice init`, or for the voters (engine/bootstrap/README.md).
  /// Without `directories`, as in the simulator, the node has one data directory. Errors  one line
  /// for people with the way out of it.
  [[nodiscard]] static std::expected<std::unique_ptr<NodeStart>, std::string> open(
      io::Io& io, const Config& config, std::uint32_t shards_default,
      DataDirectories* directories = nullptr);
  ~NodeStart();
  NodeStart(const NodeStart&) = delete;
  NodeStart& operator=(const NodeStart&) = delete;

  /// Stores the members of a node that joins, and gives the directory the wanted number of shards
  /// (reshard.h), spread over its data directories. Blocks; before shard_options().
  /// `free_bytes`: of the first directory's disk. Errors  one line for people.
  [[nodiscard]] std::string prepare_streams(std::optional<std::uint64_t> free_bytes = {});

  [[nodiscard]] std::uint32_t shards() const { return config_.shards; }
  [[nodiscard]] NodeId node() const { return identity_.node; }
  [[nodiscard]] const storage::DirectoryIdentity& identity() const { return identity_; }
  [[nodiscard]] std::uint32_t groups() const { return config_.groups; }
  /// Nodes of the cluster beside this one.
  [[nodiscard]] std::size_t other_members() const;
  [[nodiscard]] std::uint16_t port() const { return io_.local_port(listeners_.front()); }

  /// Connections are accepted from now on. To be called when all shards are open.
  /// Errors  one line for people.
  [[nodiscard]] std::string begin_listening();

  /// Ends the audit log, and the notices about certificates.
  void stop_access();

  /// What Shard::open() wants, but for the callbacks. Shard 0 gets the listeners.
  [[nodiscard]] Shard::Options shard_options(ShardId shard) const;

 private:
  NodeStart(io::Io& io, Config config, DataDirectories* directories)
      : io_(io), config_(std::move(config)), directories_(directories) {}
  [[nodiscard]] std::string open_data(std::uint32_t shards_default);
  [[nodiscard]] std::string before_first_start();
  [[nodiscard]] std::expected<catalogue::Catalogue, std::string> known_members() const;
  [[nodiscard]] std::string before_raise(const storage::DirectoryIdentity& identity);
  [[nodiscard]] std::string await_voters(NodeId self, const catalogue::Catalogue& members);
  [[nodiscard]] bool has_file(const std::string& name) const;
  [[nodiscard]] std::string open_admission();
  [[nodiscard]] std::string bar_problem(const storage::AdmissionRecord& record) const;
  [[nodiscard]] bool may_join(const catalogue::Catalogue& members) const;
  [[nodiscard]] std::string open_members();
  [[nodiscard]] std::string list_problem(const catalogue::Catalogue& members) const;
  [[nodiscard]] std::string leave_alone(catalogue::Catalogue& members);
  [[nodiscard]] std::string write_members();
  [[nodiscard]] bool has_extra_directories() const;
  [[nodiscard]] std::string change_shards(std::optional<std::uint64_t> free_bytes);
  [[nodiscard]] std::string open_access();
  [[nodiscard]] std::string bind();
  [[nodiscard]] int bind(const io::Endpoint& endpoint);
  [[nodiscard]] std::string cannot_listen(int error) const;

  io::Io& io_;
  Config config_;
  DataDirectories* directories_;
  storage::DirectoryIdentity identity_;
  std::uint64_t identity_counter_ = 0;
  std::uint32_t next_stream_ = 0;
  std::shared_ptr<const catalogue::Catalogue> members_;
  bool members_are_new_ = false;  // the directory has others, or none
  bool was_only_voter_ = false;   // before Config::recover_alone made it so
  std::uint64_t restored_digest_ = 0;
  bool is_restored_ = false;
  std::vector<GroupId> restored_always_;
  std::shared_ptr<NodeFacts> facts_;
  bool founds_ = false;  // the members are those of Config::peers
  bool joins_ = false;   // Config::catalogue names a cluster that is founded
  access::Exposure exposure_;
  AccessStart access_;
  io::Handle lock_ = io::Handle::kNone;
  std::vector<io::Handle> listeners_;
};

}  // namespace sluice::shard
