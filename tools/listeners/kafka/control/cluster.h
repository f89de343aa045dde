// A client of the cluster whose functions wait for their outcomes. They throw Refusal (store.h).
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "engine/client/client.h"
#include "engine/io/io.h"
#include "tools/listeners/kafka/control/store.h"

namespace sluice::kafka {

/// Use it on one thread.
class Cluster : private client::Events {
 public:
  using Codes = std::map<GroupId, Errc>;

  /// `timeout_ms` is for each request. `stopped` may be empty; if it returns true, a wait ends.
  Cluster(client::Options options, std::uint32_t timeout_ms, std::function<bool()> stopped = {});
  ~Cluster() override;
  Cluster(const Cluster&) = delete;
  Cluster& operator=(const Cluster&) = delete;

  [[nodiscard]] client::MembersOutcome members();
  [[nodiscard]] std::vector<NodeId> voters();
  /// Valid after the first answer.
  [[nodiscard]] std::string name() const { return std::string(client_->cluster_name()); }
  [[nodiscard]] std::uint64_t random() { return io_->random(); }

  /// A request with the token of the cluster's last creation returns the same groups.
  [[nodiscard]] GroupRange add_groups(std::uint32_t count, std::uint64_t token);
  /// Waits until new groups have leaders, and sets their retentions.
  void prepare(const std::map<GroupId, Retention>& groups);

  // A group that fails does not stop the others.
  [[nodiscard]] Codes set_retentions(const std::map<GroupId, Retention>& retentions);
  [[nodiscard]] Codes trim(const std::map<GroupId, Index>& firsts);
  [[nodiscard]] Codes remove(const std::set<GroupId>& groups);

  /// Returns the end of each log that is not deleted. Precondition: each has had a leader.
  [[nodiscard]] std::map<GroupId, client::LogEndOutcome> ends(const std::set<GroupId>& groups,
                                                              ProducerId producer = kNoProducer);
  /// Precondition: the group has had a leader, so a majority knows it.
  [[nodiscard]] bool is_deleted(GroupId group);

  [[nodiscard]] client::AppendOutcome begin_epoch(client::EpochOptions options);
  [[nodiscard]] client::AppendOutcome append(GroupId group, std::string_view data);
  /// Makes one linearizable read, and passes its entries to `take`, which must not call this class.
  [[nodiscard]] Errc read(GroupId group, Index from,
                          const std::function<void(const client::Entry&)>& take);
  [[nodiscard]] client::SnapshotPiece read_snapshot(client::SnapshotOptions options);

  /// Throws unless `code` is kOk.
  void check(const std::string& what, Errc code) const;

 private:
  /// Calls `ask` for each group. The tag of its request is the group's number.
  Codes ask_each(const std::set<GroupId>& groups, const std::function<void(GroupId)>& ask);
  /// Like ask_each(), and asks again while a node has not heard of a group that exists.
  Codes ask_until_known(std::set<GroupId> groups, bool may_be_deleted,
                        const std::function<void(GroupId)>& ask);
  void await(std::size_t pending_max = 0);
  void turn();

  void on_append(std::uint64_t, const client::AppendOutcome& outcome) override;
  void on_read(std::uint64_t tag, const client::ReadOutcome& outcome) override;
  void on_trim(std::uint64_t tag, const client::TrimOutcome& outcome) override;
  void on_log_end(std::uint64_t tag, const client::LogEndOutcome& outcome) override;
  void on_members(std::uint64_t, const client::MembersOutcome& outcome) override;
  void on_snapshot(std::uint64_t, const client::SnapshotPiece& piece) override;

  const std::uint32_t timeout_ms_;
  const std::function<bool()> stopped_;
  std::unique_ptr<io::Io> io_;
  io::Completion tick_{nullptr, [](void*, std::int32_t) {}};
  std::unique_ptr<client::Client> client_;

  // The outcomes of the current call.
  Codes codes_;
  std::map<GroupId, client::LogEndOutcome> ends_;
  client::AppendOutcome appended_;
  client::MembersOutcome members_;
  client::SnapshotPiece piece_;
  std::function<void(const client::Entry&)> take_;
};

}  // namespace sluice::kafka
