#include "engine/access/node_access.h"

#include <algorithm>
#include <chrono>
#include <condition_variable>
#include <filesystem>
#include <utility>

#include "engine/access/principals.h"
#include "engine/io/clock.h"

namespace sluice::access {
namespace {
constexpr std::chrono::milliseconds kFlushPause{100};
constexpr std::uint64_t kFlushesPerReload = 10;
constexpr std::size_t kHostsMax = 16;
}  // namespace

std::expected<std::shared_ptr<NodeAccess>, std::string> NodeAccess::open(const Config& config,
                                                                         const Exposure& exposure) {
  std::shared_ptr<NodeAccess> node(new NodeAccess(config, exposure));
  if (config.tls_dir.empty() && config.audit_log.empty()) return node;
  if (!config.tls_dir.empty()) {
    auto context = tls::Context::open(config.tls_dir);
    if (!context) return std::unexpected(context.error());
    const auto name = (*context)->loaded()->name;
    if (!name || !name->is_node) {
      return std::unexpected(config.tls_dir +
                             " has no certificate of a node: 'sluice tls node NAME' makes one");
    }
    node->certificates_ = std::move(*context);
    node->origin_ = name->origin;
  }
  std::error_code unknown;
  const std::string path = config.audit_log.empty()
                               ? config.data_dir + "/audit.log"
                               : std::filesystem::absolute(config.audit_log, unknown).string();
  node->audit_ = std::make_unique<AuditLog>(path, config.audit_bytes_max, config.node_id);
  // A wrong path ends the start. A full data directory does not: the thread reports it.
  if (auto why = node->audit_->flush(); !why.empty() && !config.audit_log.empty()) {
    return std::unexpected(why);
  }
  node->thread_ =
      std::jthread([self = node.get()](const std::stop_token& stop) { self->run(stop); });
  return node;
}

void NodeAccess::stop() { thread_ = {}; }

std::string NodeAccess::problem_with(const AccessMark& mark) const {
  if (mark.is_open() || mark.origin == origin_) return exposure_.problem_with(mark.mode);
  if (origin_ == 0) return "the nodes of this cluster use TLS: start this one with --tls-dir";
  return "the certificate in --tls-dir is of another cluster: use one of this cluster's authority";
}

void NodeAccess::publish(State state, bool is_sure) {
  const auto before = policy();
  if (!exposure_.permits(state.mark.mode)) {
    state = {.mark = before->state.mark};
    is_sure = false;
  }
  auto next = std::make_shared<Policy>(std::move(state), is_sure);
  for (const User& user : next->state.users) {
    if (user.limits == UserLimits{}) continue;
    const auto old = before->allowances.find(user.name);
    const bool stays = old != before->allowances.end() && old->second->limits == user.limits;
    next->allowances[user.name] = stays ? old->second : std::make_shared<Allowance>(user.limits);
  }
  const auto add_meters = [&](const std::string& name) {
    const Quotas quotas = quotas_of(next->state, name);
    if (quotas == Quotas{} || next->quotas.contains(name)) return;
    const auto old = before->quotas.find(name);
    const bool stays = old != before->quotas.end() && old->second->quotas() == quotas;
    next->quotas[name] = stays ? old->second : std::make_shared<QuotaMeters>(quotas);
  };
  for (const User& user : next->state.users) add_meters(user.name);
  for (const Principal& principal : next->state.principals) {
    if (holder_of(principal) != principal.name) add_meters(std::string(holder_of(principal)));
  }
  const AccessMode mode = next->state.mark.mode;
  const bool changes = mode != before->state.mark.mode;
  if (tell_ && mode == AccessMode::kOpen && !exposure_.address.empty() &&
      (changes || generation_ == 0)) {
    tell_(
        {Notice::Level::kWarning, "open",
         "this cluster is open: whoever reaches this node's port can read, change and delete every "
         "log. docs/operating/secure.md says how to close it"});
  } else if (tell_ && changes) {
    tell_(
        {Notice::Level::kInfo, "access", "the mode of access is " + std::string(mode_name(mode))});
  }
  const std::lock_guard lock(mutex_);
  if (changes) anonymous_.clear();
  policy_ = std::move(next);
  ++generation_;
}

std::shared_ptr<const Policy> NodeAccess::policy() const {
  const std::lock_guard lock(mutex_);
  return policy_;
}

void NodeAccess::note_anonymous(const std::string& host) {
  const std::lock_guard lock(mutex_);
  if (policy_->state.mark.mode != AccessMode::kBoth) return;
  anonymous_[host] = io::clock_ns(CLOCK_MONOTONIC);
  if (anonymous_.size() <= kHostsMax) return;
  anonymous_.erase(
      std::ranges::min_element(anonymous_, {}, [](auto& each) { return each.second; }));
}

AccessStatus NodeAccess::status() const {
  const std::lock_guard lock(mutex_);
  AccessStatus status{.known = true,
                      .mode = policy_->state.mark.mode,
                      .exposed = !exposure_.address.empty() && policy_->state.mark.is_open(),
                      .origin = origin_,
                      .expires_s = certificates_ ? certificates_->loaded()->expires_s : 0,
                      .problem = tls_problem_.empty() ? audit_problem_ : tls_problem_};
  for (const auto& [host, seen_ns] : anonymous_) {
    status.anonymous.push_back({host, (io::clock_ns(CLOCK_MONOTONIC) - seen_ns) / 1'000'000'000});
  }
  return status;
}

void NodeAccess::run(const std::stop_token& stop) {
  std::mutex unshared;
  std::unique_lock lock(unshared);
  std::condition_variable_any pause;
  for (std::uint64_t round = 1; !stop.stop_requested(); ++round) {
    (void)pause.wait_for(lock, stop, kFlushPause, [] { return false; });
    if (certificates_ && round % kFlushesPerReload == 0) reload();
    set_problem(audit_problem_, "audit", audit_->flush());
  }
  (void)audit_->flush();
}

void NodeAccess::reload() {
  const auto changed = certificates_->refresh();
  if (reloads_.note(changed)) {
    set_problem(tls_problem_, "certificates",
                changed ? "" : "the old certificates stay in use: " + changed.error());
  }
  if (!changed.value_or(false)) return;
  audit_->add({AuditLog::Source::kAdmin, "certificates", "", "", "ok", ""});
  if (tell_)
    tell_({Notice::Level::kInfo, "certificates", "new connections use the new certificates"});
}

void NodeAccess::set_problem(std::string& slot, std::string_view event, const std::string& text) {
  if (slot == text) return;  // only this thread writes it
  if (tell_ && !text.empty()) tell_({Notice::Level::kWarning, event, text});
  const std::lock_guard lock(mutex_);
  slot = text;
}

}  // namespace sluice::access
