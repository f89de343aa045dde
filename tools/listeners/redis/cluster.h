// Requests to the cluster that block, and the group of Redis in it.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "engine/client/client.h"
#include "engine/io/io.h"
#include "tools/listeners/redis/error.h"

namespace sluice::redis {

/// The group belongs to somebody else. Trying again does not help.
struct ForeignGroup : Error {
  using Error::Error;
};

/// Its functions throw Error if a request fails.
class Cluster final : private client::Events {
 public:
  /// A request ends soon after `is_stopping` returns true.
  Cluster(client::Options options, GroupId group, std::uint32_t timeout_ms,
          std::function<bool()> is_stopping);
  ~Cluster() override;
  Cluster(const Cluster&) = delete;
  Cluster& operator=(const Cluster&) = delete;

  /// Returns whether the group has Redis' admin mark, and the end of its log. Throws ForeignGroup
  /// if it has another mark, or data without one.
  struct Standing {
    bool is_marked = false;
    client::LogEndOutcome end;
  };
  [[nodiscard]] Standing look_at_group();
  /// Marks the group unless it is marked. From then on only admins can append to it.
  void adopt_group();

  /// In the other modes, a client without a login may be able to read the log.
  [[nodiscard]] bool is_secure();
  [[nodiscard]] std::string address_of(NodeId member);

  /// Calls `visit` for some entries from `from` on, and returns the outcome without them.
  client::ReadOutcome read(Index from, const std::function<void(const client::Entry&)>& visit);
  [[nodiscard]] client::SnapshotPiece read_snapshot_start(NodeId node);
  void begin_epoch(client::EpochOptions options);
  [[nodiscard]] client::AppendOutcome append(client::AppendOptions options, std::string_view entry);

  void check(const std::string& what, Errc code) const;

 private:
  void on_append(std::uint64_t, const client::AppendOutcome& outcome) override {
    appended_ = outcome;
  }
  void on_log_end(std::uint64_t, const client::LogEndOutcome& outcome) override { end_ = outcome; }
  void on_trim(std::uint64_t, const client::TrimOutcome& outcome) override { trimmed_ = outcome; }
  void on_members(std::uint64_t, const client::MembersOutcome& outcome) override {
    members_ = outcome;
  }
  void on_snapshot(std::uint64_t, const client::SnapshotPiece& piece) override { piece_ = piece; }
  void on_access(std::uint64_t, const client::AccessOutcome& outcome) override {
    access_ = outcome;
  }
  void on_read(std::uint64_t, const client::ReadOutcome& outcome) override;
  void on_tick(std::int32_t) {}

  template <class Outcome>
  Outcome await(std::optional<Outcome>& outcome);

  const GroupId group_;
  const std::uint32_t timeout_ms_;
  const bool has_tls_;
  const std::function<bool()> is_stopping_;
  std::unique_ptr<io::Io> io_;
  std::unique_ptr<client::Client> client_;
  io::Completion tick_{io::Completion::bind<&Cluster::on_tick>(this)};
  std::function<void(const client::Entry&)> visit_;
  std::optional<client::AppendOutcome> appended_;
  std::optional<client::LogEndOutcome> end_;
  std::optional<client::TrimOutcome> trimmed_;
  std::optional<client::MembersOutcome> members_;
  std::optional<client::SnapshotPiece> piece_;
  std::optional<client::AccessOutcome> access_;
  std::optional<client::ReadOutcome> read_;
};

}  // namespace sluice::redis
