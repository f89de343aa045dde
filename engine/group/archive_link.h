// One shard's view of the archive (archive.h): what has to wait for it, and its answers on the
// shard's own thread.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <utility>
#include <vector>

#include "engine/group/archive.h"
#include "engine/group/group.h"
#include "engine/io/io.h"
#include "wire/settings.h"

namespace sluice::group {

class ArchiveLink {
 public:
  using Done = std::function<void(const HistoryAnswer&)>;

  explicit ArchiveLink(io::Io& io) : io_(io) {}

  /// `archive` is null if this node has no address for it. Any thread may call `wake`, which leads
  /// to deliver().
  void connect(std::shared_ptr<Archive> archive, std::function<void()> wake);
  void follow(const ClusterSettings& settings);

  [[nodiscard]] Archive* get() const { return archive_.get(); }
  /// True if the cluster has an archive, or this node is about to give it one.
  [[nodiscard]] bool is_on() const { return archive_ != nullptr || cluster_has_one_; }
  /// True if trimmed entries and deleted logs stay until the archive has them.
  [[nodiscard]] bool holds_back(std::uint64_t wall_ns) const;

  /// Fills in the log and the bounds of its history. Calls `done` once, from deliver().
  /// Precondition: group.has_history().
  void ask(const Group& group, HistoryQuestion question, Done done);
  // These two return what the archive has said earlier, and ask it again every few seconds.
  /// Returns the end of a batch of this node that the archive has. It asks about `end`.
  [[nodiscard]] std::optional<segments::TrimPoint> confirmed_end(GroupId group,
                                                                 const segments::TrimPoint& end);
  /// Returns an index from which on the log has at least `bytes`, or 0. Precondition: as for ask().
  [[nodiscard]] Index start_within(const Group& group, std::uint64_t bytes);
  /// Passes on the answers that have come, and a refusal for each question that is out of patience.
  void deliver();

 private:
  struct Inbox {
    std::mutex mutex;
    std::vector<std::pair<std::uint64_t, HistoryAnswer>> answers;
    std::function<void()> wake;
  };
  struct Open {
    Done done;
    std::uint64_t deadline_ns = 0;
  };
  struct Recalled {
    std::optional<segments::TrimPoint> end{};
    Index first{};
    std::uint64_t asked_ns = 0;
  };
  using Key = std::pair<GroupId, std::uint64_t>;  // with the bytes; 0 for an end

  void send(const HistoryQuestion& question, Done done);
  /// True if it is time to ask again, which the caller then does.
  [[nodiscard]] bool is_due(Recalled& recalled) const;

  io::Io& io_;
  std::shared_ptr<Archive> archive_;
  std::shared_ptr<Inbox> inbox_ = std::make_shared<Inbox>();  // it may outlive the shard
  std::map<std::uint64_t, Open> open_;
  std::map<Key, Recalled> recalled_;
  std::uint64_t next_id_ = 0, pruned_ns_ = 0;
  bool cluster_has_one_ = false;
  std::uint64_t skip_until_ns_ = 0;
};

}  // namespace sluice::group
