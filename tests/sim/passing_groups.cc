#include "tests/sim/passing_groups.h"

#include <algorithm>
#include <utility>

#include "engine/io/blocking.h"
#include "engine/simulator/sim_io.h"

namespace sluice::sim {

PassingGroups::PassingGroups(World& world, Network& network, Machine& machine,
                             std::vector<std::string> addresses, bool places)
    : world_(world),
      addresses_(std::move(addresses)),
      places_(places),
      random_(world.random_for("passing groups")),
      process_(world, network, machine, random_.next()) {
  process_.spawn([this](SimIo& io) { main(io); });
}

void PassingGroups::main(SimIo& io) {
  using Change = client::MembersOptions::Change;
  constexpr std::uint32_t kAtOnce = 3;
  std::string what;
  auto made = client::Client::make({.nodes = addresses_, .cluster_name = "sim"}, io, *this, what);
  SLUICE_CHECK(made.has_value());
  io_ = &io;
  client_ = made->get();
  for (std::uint64_t token = 1; !draining_; ++token) {
    if (random_.coin())
      (void)ask([&] { client_->members(0, {.change = Change::kUpgrade, .timeout_ms = 800}); });
    if (places_) {
      (void)ask([&] {
        client_->members(
            0, {.change = Change::kAddGroups, .token = token, .groups = kAtOnce, .replicas = 3});
      });
    }
    insist([&] {
      client_->members(0, {.change = Change::kAddGroups, .token = token, .groups = kAtOnce});
    });
    const std::uint32_t first = first_created_.value().value();
    if (deleted_.contains(GroupId(first)))
      world_.report("two requests have created group " + std::to_string(first));
    for (std::uint32_t id = first; id < first + kAtOnce; ++id) fill_and_delete(GroupId(id));
  }
  client_->close();
  while (!client_->closed()) io.run_once();
}

void PassingGroups::fill_and_delete(GroupId group) {
  for (std::uint64_t left = random_.below(24); left > 0 && !draining_; --left)
    insist([&] { append(group); });
  if (places_) {
    (void)ask([&] {
      client_->members(0, {.change = client::MembersOptions::Change::kPlace,
                           .timeout_ms = 800,
                           .replicas = 5,
                           .group = group});
    });
    pause(100 * kMs);
  }
  insist([&] { client_->delete_group(0, group, /*timeout_ms=*/1000); });
  deleted_.insert(group);
  pause(100 * kMs);
  if (ask([&] { append(group); }) == Errc::kOk) {
    world_.report("group " + std::to_string(group.value()) + " took an entry after its deletion");
  }
}

void PassingGroups::append(GroupId group) {
  const std::vector<std::byte> entry(random_.below(2000));
  client_->append(0, {.group = group, .timeout_ms = 1000}, entry);
}

Errc PassingGroups::ask(const std::function<void()>& request) {
  code_.reset();
  request();
  for (client_->flush(); !code_; client_->flush()) io_->run_once();
  return *code_;
}

void PassingGroups::insist(const std::function<void()>& request) {
  while (ask(request) != Errc::kOk) pause(50 * kMs);
}

void PassingGroups::pause(Time longest) {
  const Time end = io_->now_ns() + random_.below(longest);
  (void)io::run_blocking(*io_, [&](io::Completion& timer) { io_->timer(timer, end); });
}

bool PassingGroups::are_forgotten_by(const Node& node) const {
  std::size_t bits = 0;
  for (const shard::Shard* shard : node.shards()) {
    if (shard == nullptr) return false;
    const auto is_deleted = [this](const auto& group) { return deleted_.contains(group->id); };
    if (std::ranges::any_of(shard->groups().all(), is_deleted)) return false;
    bits += shard->groups().deleted().count();
  }
  return bits == deleted_.size();
}

}  // namespace sluice::sim
