// What the shards of a node share: its certificates, the users that count now, and the audit log.
// A thread of its own reloads the certificates and writes the log. All functions are thread-safe.
#pragma once

#include <atomic>
#include <cstdint>
#include <expected>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <thread>
#include <utility>

#include "engine/access/audit_log.h"
#include "engine/access/exposure.h"
#include "engine/access/guesses.h"
#include "engine/access/meter.h"
#include "engine/access/quota_meters.h"
#include "engine/config.h"
#include "engine/tls/context.h"
#include "engine/tls/reloads.h"
#include "wire/access_state.h"

namespace sluice::access {

/// The limits of one user, and how much of them is used.
struct Allowance {
  static constexpr std::uint64_t kBurstNs = 100'000'000;
  explicit Allowance(const UserLimits& given) : limits(given) {}
  const UserLimits limits;
  Meter bytes{limits.bytes_per_s, kBurstNs};
  Meter requests{limits.requests_per_s, kBurstNs};
};

/// Never changes: a newer one replaces it.
struct Policy {
  State state;
  /// False: newer users may exist, so only nodes are served. The mode in `state` counts anyway.
  bool is_sure = true;
  std::map<std::string, std::shared_ptr<Allowance>> allowances{};  // of the users with limits
  std::map<std::string, std::shared_ptr<QuotaMeters>> quotas{};    // of the users with quotas
};

class NodeAccess {
 public:
  /// Loads the certificates, and opens the audit log. Blocks. Errors  one line for people.
  [[nodiscard]] static std::expected<std::shared_ptr<NodeAccess>, std::string> open(
      const Config& config, const Exposure& exposure);
  /// Writes the last lines, and ends the thread. One thread at a time.
  void stop();

  /// nullptr: the node has none.
  [[nodiscard]] const tls::Context* certificates() const { return certificates_.get(); }
  /// Of its certificate; 0: it has none.
  [[nodiscard]] std::uint64_t origin() const { return origin_; }
  /// nullptr: the node has no certificates and no audit log, so nothing is checked or noted.
  [[nodiscard]] AuditLog* audit() const { return audit_.get(); }
  [[nodiscard]] const Exposure& exposure() const { return exposure_; }
  /// Why this node cannot serve in a cluster with this mark, for people; empty if it can.
  [[nodiscard]] std::string problem_with(const AccessMark& mark) const;

  /// With a mode that this node does not permit, it keeps its old one and serves only nodes.
  void publish(State state, bool is_sure);
  [[nodiscard]] std::shared_ptr<const Policy> policy() const;
  /// Rises with each publish().
  [[nodiscard]] std::uint64_t generation() const { return generation_; }

  /// A client of this host is connected as the user "anonymous".
  void note_anonymous(const std::string& host);
  [[nodiscard]] AccessStatus status() const;
  [[nodiscard]] Guesses& guesses() { return guesses_; }

 private:
  NodeAccess(const Config& config, Exposure exposure)
      : tell_(config.on_notice), exposure_(std::move(exposure)) {}
  void run(const std::stop_token& stop);
  void reload();
  void set_problem(std::string& slot, std::string_view event, const std::string& text);

  const std::function<void(const Notice&)> tell_;
  const Exposure exposure_;
  std::shared_ptr<tls::Context> certificates_;
  std::uint64_t origin_ = 0;
  std::unique_ptr<AuditLog> audit_;
  std::atomic<std::uint64_t> generation_ = 0;
  tls::Reloads reloads_;
  Guesses guesses_;

  mutable std::mutex mutex_;
  std::shared_ptr<const Policy> policy_ = std::make_shared<Policy>();
  std::map<std::string, std::uint64_t> anonymous_;  // when each host was seen last
  std::string tls_problem_, audit_problem_;

  std::jthread thread_;  // last: it uses the others
};

}  // namespace sluice::access
