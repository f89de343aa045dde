// Answers the requests about names, as a client of its own cluster (README.md).
#pragma once

#include <cstdint>
#include <functional>
#include <list>
#include <memory>
#include <optional>
#include <span>
#include <string>

#include "engine/admin/cluster.h"
#include "engine/names/directory_log.h"
#include "engine/names/host.h"
#include "engine/names/request.h"
#include "engine/names/signal.h"
#include "engine/names/spares.h"
#include "wire/group_names.h"

namespace sluice::names {

/// Destroy it before its cluster is closed, and not inside a handler of the Io.
class Keeper {
 public:
  using Reply = std::function<void(Answer)>;

  /// Loads the directory, or builds one if it is not whole (rebuild.h).
  Keeper(admin::Cluster& cluster, Host& host, DirectoryPlace place, bool wants_spare = false);

  /// Calls `reply` at most once. A request that is slow goes on, so that its repetition is fast.
  void ask(Request request, Reply reply);
  /// `deleted`: the groups whose deletion the node has heard of since the last call.
  void tick(std::span<const GroupId> deleted);

  /// It serves this directory. Nothing: not yet.
  [[nodiscard]] std::optional<GroupId> directory() const;
  /// If there is one, another keeper must take over.
  [[nodiscard]] const std::optional<admin::Error>& failure() const;

 private:
  using Found = Outcome<std::optional<Entry>>;

  Task<> start(DirectoryPlace place, bool wants_spare);
  Task<> distrust(std::string why);
  Task<> tidy();
  Task<> finish_some();
  Task<> serve(Request request, Reply reply);

  Task<Outcome<Answer>> find(const Request& request);
  Task<Outcome<Answer>> open(const Request& request);
  Task<Outcome<Answer>> set_name(const Request& request);
  Task<Outcome<Answer>> remove_name(GroupId group, std::uint32_t version);
  Task<Outcome<Answer>> forget(const Request& request);
  Task<Outcome<Answer>> list(const Request& request);

  Task<Found> look_up(std::string name, GroupId doubted);
  Task<Outcome<Answer>> reserve(std::string name, GroupId group, std::uint32_t version);
  Task<Outcome<bool>> finish(std::string name, Entry entry);
  [[nodiscard]] Outcome<void> check_quotas(const Request& request);
  [[nodiscard]] std::optional<Entry> live_entry(const std::string& name);
  [[nodiscard]] bool has_entry(const std::string& name, const Entry& entry) const;
  [[nodiscard]] bool is_gone(const Entry& entry) const;
  void drop_names_of(GroupId group, std::uint32_t version_end);

  admin::Cluster& cluster_;
  Host& host_;
  std::unique_ptr<DirectoryLog> log_;
  std::optional<Spares> spares_;  // empty: it does not serve yet
  std::optional<admin::Error> failure_;
  Signal started_;
  std::string finished_up_to_;
  std::uint64_t next_chores_ms_ = 0;
  std::uint64_t reservations_ = 0;
  Task<> start_, tidying_, finishing_;
  std::list<Task<>> requests_;
};

}  // namespace sluice::names
