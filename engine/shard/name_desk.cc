#include "engine/shard/name_desk.h"

#include <optional>
#include <string>
#include <utility>

#include "engine/access/node_access.h"
#include "engine/admin/cluster.h"
#include "engine/admin/groups.h"
#include "engine/names/keeper.h"
#include "engine/shard/common/own_client.h"

namespace sluice::shard {
namespace {

/// A node may not reach the address that the others use for it: behind NAT, or after a move.
catalogue::Catalogue with_local_address(catalogue::Catalogue members, const ShardOptions& options) {
  const std::string& listen = options.config.listen;
  const bool is_any = listen.starts_with("0.0.0.0:") || listen.starts_with("[::]:");
  for (catalogue::Member& member : members.members) {
    if (member.node == options.identity.node)
      member.address = is_any ? "127.0.0.1" + listen.substr(listen.rfind(':')) : listen;
  }
  return members;
}

}  // namespace

/// The node's client of its own cluster, and its one task: a keeper, or the news of lost data.
class NameDesk::Office final : public names::Host {
 public:
  Office(NameDesk& desk, std::unique_ptr<admin::Cluster> own_cluster)
      : cluster(std::move(own_cluster)), uses_tls(desk.uses_tls()), desk_(desk) {}

  [[nodiscard]] GroupId next_kept(GroupId group) const override {
    return desk_.options_.node->deleted.next_kept(group);
  }
  io::Task<> inquire(GroupId group) const override {
    if (!desk_.groups_.archive().is_on()) co_return;
    const bool is_gone = co_await admin::is_deleted_on_a_node(*cluster, group);
    if (is_gone) desk_.options_.node->deleted.add(group, 1, desk_.options_.identity.shards);
  }
  [[nodiscard]] std::uint32_t batch_bytes_max() const override {
    return static_cast<std::uint32_t>(desk_.groups_.batch_limit().bytes());
  }
  void warn(std::string text) override {
    desk_.reporter_.tell_now({Notice::Level::kWarning, "names", std::move(text)});
  }

  const std::unique_ptr<admin::Cluster> cluster;
  const bool uses_tls;
  std::optional<names::Keeper> keeper;
  io::Task<client::MembersOutcome> distrust;

 private:
  NameDesk& desk_;
};

NameDesk::NameDesk(io::Io& io, const ShardOptions& options, const Members& members,
                   group::Groups& groups, Reporter& reporter)
    : io_(io),
      options_(options),
      members_(members),
      groups_(groups),
      reporter_(reporter),
      has_lost_data_(options.config.accept_data_loss) {}

NameDesk::~NameDesk() = default;

bool NameDesk::leads() const {
  const group::Group* const group = groups_.find_log(GroupId(0));
  // Until an entry of its term is committed, a leader may have an old catalogue.
  return group != nullptr && group->raft.role() == raft::Role::kLeader &&
         group->raft.log().has(group->raft.commit_index(), group->raft.term());
}

bool NameDesk::must_distrust() const {
  return has_lost_data_ && members_.catalogue()->directory.state == DirectoryState::kWhole;
}

bool NameDesk::uses_tls() const {
  return options_.access.node != nullptr && !options_.access.node->policy()->state.mark.is_open();
}

void NameDesk::ask(names::Request request, std::function<void(names::Answer)> reply) {
  if (office_ == nullptr && leads())
    open(request.kind == names::Request::Kind::kOpen && request.replicas == 0);
  if (office_ == nullptr || !office_->keeper) return reply(refusal_);
  office_->keeper->ask(std::move(request), std::move(reply));
}

void NameDesk::open(bool wants_spare) {
  if (stopped_ || io_.now_ns() < next_open_ns_) return;
  const catalogue::Catalogue& members = *members_.catalogue();
  admin::Cluster::Options wanted{
      .client = own_client_options(with_local_address(members, options_),
                                   options_.identity.cluster_name, options_.identity.node,
                                   options_.port, uses_tls() ? options_.tls_dir : ""),
      .io = &io_};
  wanted.client.lookup_ms = 0;  // a shard must not block
  auto cluster = admin::Cluster::open(std::move(wanted));
  constexpr std::uint64_t kOpenPauseNs = 200'000'000;
  next_open_ns_ = io_.now_ns() + kOpenPauseNs;
  if (!cluster) {
    refusal_ = {Errc::kOverloaded, "the node cannot call its cluster: " + cluster.error().message};
    return;
  }
  refusal_ = {Errc::kOverloaded, "the directory of names is not ready"};
  office_ = std::make_unique<Office>(*this, std::move(*cluster));
  if (must_distrust()) {
    office_->distrust =
        office_->cluster->members({.change = client::MembersOptions::Change::kDistrustDirectory});
  } else {
    has_lost_data_ = false;
    (void)options_.node->deleted.take_news(/*collects=*/true);
    office_->keeper.emplace(*office_->cluster, *office_, members.directory, wants_spare);
  }
}

void NameDesk::close() {
  office_->keeper.reset();
  office_->distrust = {};
  office_->cluster->close();
  (void)options_.node->deleted.take_news(/*collects=*/false);
}

void NameDesk::flush_office() {
  if (!office_->cluster->closing()) office_->cluster->client().flush();
}

void NameDesk::tick() {
  if (options_.shard != ShardId(0)) return;
  const catalogue::Catalogue& members = *members_.catalogue();
  if (office_ == nullptr) {
    const bool has_names = members.directory.state != DirectoryState::kHeld &&
                           (members.directory != DirectoryPlace{} || !members.names.empty()) &&
                           groups_.is_active(kGroupConfig);
    if ((must_distrust() && members_.takes_part()) || (has_names && leads())) open(false);
  } else if (office_->cluster->closing()) {
    if (office_->cluster->closed()) office_.reset();
  } else if (!office_->keeper) {
    if (!office_->distrust.done()) return;
    has_lost_data_ = office_->distrust.result().code != Errc::kOk;
    close();
  } else {
    names::Keeper& keeper = *office_->keeper;
    keeper.tick(options_.node->deleted.take_news(/*collects=*/true));
    if (keeper.failure()) refusal_ = {keeper.failure()->code, keeper.failure()->message};
    const std::optional<GroupId> served = keeper.directory();
    const bool is_replaced =
        served && members.directory != DirectoryPlace{*served, DirectoryState::kWhole};
    if (keeper.failure() || is_replaced || !leads() || office_->uses_tls != uses_tls()) close();
  }
}

void NameDesk::stop() {
  stopped_ = true;
  if (office_ != nullptr) close();
}

bool NameDesk::gone() const { return office_ == nullptr || office_->cluster->closed(); }

}  // namespace sluice::shard
