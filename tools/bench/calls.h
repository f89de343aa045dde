// Requests about many groups at once, before and after a measurement. Each call waits for all its
// answers. A signal does not end a call, so that its caller can still clean up.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <span>
#include <string>
#include <vector>

#include "engine/client/client.h"
#include "tools/client/loop.h"
#include "tools/client/status_board.h"

namespace sluice::tools {

/// Returns the options for one client that only asks questions.
[[nodiscard]] ClusterOptions without_load(ClusterOptions cluster);

/// The results are in the order of `groups`. One thread uses an object.
class BenchCalls : private client::Events {
 public:
  using Groups = std::span<const GroupId>;

  /// Throws as ClientLoop does.
  explicit BenchCalls(const ClusterOptions& cluster);

  [[nodiscard]] client::MembersOutcome members(client::MembersOptions options = {});
  /// Asks only the nodes in ClusterOptions::cluster.
  [[nodiscard]] std::vector<client::NodeStatus> statuses(std::uint32_t timeout_ms);
  /// Each answer includes this producer: by default the group's admin mark (wire/ids.h).
  [[nodiscard]] std::vector<client::LogEndOutcome> ends(Groups groups,
                                                        ProducerId producer = kAdminProducer);
  struct Claim {
    const char* use = nullptr;  // for people; nullptr: none is known
    Errc code = Errc::kOk;      // of a question that failed
  };
  /// False if the cluster is too old for claims. A failed question then hides none.
  [[nodiscard]] static bool has_claims(const std::vector<client::NodeStatus>& nodes);
  /// Finds out which groups have a name, a writer or options, and so belong to somebody.
  [[nodiscard]] std::vector<Claim> claims(Groups groups);
  [[nodiscard]] std::vector<Errc> set_retention(Groups groups, const Retention& retention);
  [[nodiscard]] std::vector<Errc> remove(Groups groups);
  /// Returns the codes of client::SnapshotPiece.
  [[nodiscard]] std::vector<Errc> ask_for_snapshots(Groups groups, NodeId node);
  /// Reads one entry of each group, and calls `found` with its position in `groups`. It leaves out
  /// the entries that cannot be read.
  using OnEntry = std::function<void(std::size_t, const client::Entry&)>;
  void read_one(Groups groups, std::span<const Index> indexes, const OnEntry& found);

  void pause(std::uint64_t ns);
  /// True if a signal came since the constructor.
  [[nodiscard]] bool stopped() const { return loop_.stopped(); }
  /// Returns a sentence for people, with the reason that a node gave.
  [[nodiscard]] std::string why(Errc code) const;

 private:
  /// Calls `ask` with each tag below `count`, and waits for the answers.
  void ask_each(std::size_t count, const std::function<void(std::size_t)>& ask);
  void answer(std::uint64_t tag, Errc code);

  void on_append(std::uint64_t, const client::AppendOutcome&) override {}
  void on_read(std::uint64_t tag, const client::ReadOutcome& outcome) override;
  void on_log_end(std::uint64_t tag, const client::LogEndOutcome& outcome) override;
  void on_members(std::uint64_t tag, const client::MembersOutcome& outcome) override;
  void on_status(std::uint64_t tag, const client::NodeStatus& status) override {
    board_.on_status(tag, status);
  }
  void on_trim(std::uint64_t tag, const client::TrimOutcome& outcome) override {
    answer(tag, outcome.code);
  }
  void on_snapshot(std::uint64_t tag, const client::SnapshotPiece& piece) override {
    answer(tag, piece.code);
  }

  const std::uint32_t timeout_ms_;
  const std::size_t addresses_;
  StatusBoard board_;
  std::size_t awaited_ = 0;
  std::vector<Errc> codes_;  // by tag
  std::vector<client::LogEndOutcome> ends_;
  client::MembersOutcome members_;
  OnEntry on_entry_;
  ClientLoop loop_;  // last: it calls the handlers above until it ends
};

}  // namespace sluice::tools
