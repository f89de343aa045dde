// Lets a thread that may block wait for the tasks of engine/admin, and turns their failures into
// the exception of its listener.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <type_traits>
#include <utility>
#include <vector>

#include "engine/admin/cluster.h"
#include "engine/admin/members.h"

namespace sluice::listeners {

template <class Exception>
[[nodiscard]] Exception exception_with_message(const admin::Error& error) {
  return Exception(error.message);
}

/// One thread uses it. It throws what `kExceptionOf` returns for an admin::Error.
template <auto kExceptionOf>
class BlockingCluster {
 public:
  /// `timeout_ms` is for each request. A wait ends soon after `is_stopping` returns true, which may
  /// be empty.
  BlockingCluster(client::Options options, std::uint32_t timeout_ms,
                  std::function<bool()> is_stopping = {},
                  const char* why_stopped = "the node stops")
      : cluster_(value_of(
            admin::Cluster::open({.client = std::move(options), .timeout_ms = timeout_ms}))),
        is_stopping_(std::move(is_stopping)),
        why_stopped_(why_stopped) {}

  [[nodiscard]] admin::Cluster& operator*() const { return *cluster_; }
  [[nodiscard]] admin::Cluster* operator->() const { return cluster_.get(); }

  /// Returns the result of a task. It throws only if it is stopped.
  template <class T>
  T wait(io::Task<T> task) {
    if (!is_stopping_) return cluster_->run(std::move(task));
    if (cluster_->run_unless(task, is_stopping_)) return task.result();
    throw kExceptionOf(admin::Error{Errc::kShuttingDown, why_stopped_});
  }
  /// Returns the value of an operation, or throws its failure.
  template <class T>
  T get(io::Task<admin::Outcome<T>> task) {
    return value_of(wait(std::move(task)));
  }
  /// Throws unless `code` is kOk. `what` begins the text.
  void check(const std::string& what, Errc code) const {
    if (code != Errc::kOk) throw kExceptionOf(cluster_->failure(what, code).error());
  }

  [[nodiscard]] client::MembersOutcome members() { return get(admin::ask_members(*cluster_)); }
  [[nodiscard]] std::vector<NodeId> voters() { return admin::voters_in(members()); }
  [[nodiscard]] client::AccessOutcome users() {
    client::AccessOutcome outcome = wait(cluster_->access());
    check("asking for the users" + (outcome.message.empty() ? "" : " (" + outcome.message + ")"),
          outcome.code);
    return outcome;
  }

 private:
  template <class T>
  static T value_of(admin::Outcome<T> outcome) {
    if (!outcome) throw kExceptionOf(outcome.error());
    if constexpr (!std::is_void_v<T>) return *std::move(outcome);
  }

  const std::unique_ptr<admin::Cluster> cluster_;
  const std::function<bool()> is_stopping_;
  const char* const why_stopped_;
};

}  // namespace sluice::listeners
