// A client of the node's own cluster, whose functions wait for their outcomes.
#pragma once

#include <cstdint>
#include <memory>
#include <stdexcept>
#include <stop_token>
#include <string>

#include "engine/client/client.h"
#include "engine/io/io.h"

namespace sluice::etcd::server {

/// A later attempt may succeed.
struct Delay : std::runtime_error {
  using std::runtime_error::runtime_error;
};

/// One thread uses it. Its functions throw Delay.
class ClusterLink : private client::Events {
 public:
  ClusterLink(client::Options options, std::uint32_t timeout_ms, std::stop_token stop);
  ~ClusterLink() override;
  ClusterLink(const ClusterLink&) = delete;
  ClusterLink& operator=(const ClusterLink&) = delete;

  [[nodiscard]] client::MembersOutcome members(client::MembersOptions options = {});
  /// The outcome has the group's admin mark. Its code is kOk or kUnknownGroup.
  [[nodiscard]] client::LogEndOutcome log_end(GroupId group);
  /// Does nothing if the group has a mark of this or a later epoch.
  void set_mark(GroupId group, ProducerEpoch epoch, Sequence mark);
  void keep_all(GroupId group);
  [[nodiscard]] bool has_state_machine(GroupId group, NodeId node);
  /// Returns true if a client without a login can read or trim the group.
  [[nodiscard]] bool is_open_to_all(GroupId group);

 private:
  void await();
  void check(const std::string& what, Errc code) const;

  void on_append(std::uint64_t, const client::AppendOutcome& got) override { code_ = got.code; }
  void on_trim(std::uint64_t, const client::TrimOutcome& got) override { code_ = got.code; }
  void on_snapshot(std::uint64_t, const client::SnapshotPiece& got) override { code_ = got.code; }
  void on_log_end(std::uint64_t, const client::LogEndOutcome& got) override { end_ = got; }
  void on_members(std::uint64_t, const client::MembersOutcome& got) override { members_ = got; }
  void on_access(std::uint64_t, const client::AccessOutcome& got) override { access_ = got; }

  const std::uint32_t timeout_ms_;
  const std::stop_token stop_;
  std::unique_ptr<io::Io> io_;
  io::Completion tick_{nullptr, [](void*, std::int32_t) {}};
  std::unique_ptr<client::Client> client_;
  Errc code_ = Errc::kOk;
  client::LogEndOutcome end_;
  client::MembersOutcome members_;
  client::AccessOutcome access_;
};

}  // namespace sluice::etcd::server
