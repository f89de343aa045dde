#include "engine/node/node_start.h"

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <utility>

#include "engine/access/node_access.h"
#include "engine/bootstrap/consent.h"
#include "engine/bootstrap/seed_port.h"
#include "engine/catalogue/disasters.h"
#include "engine/io/blocking.h"
#include "engine/node/data_directories.h"
#include "engine/node/filesystems.h"
#include "engine/node/going_alone.h"
#include "engine/node/reshard.h"
#include "engine/shard/cluster/node_list.h"
#include "engine/storage/founder_mark.h"
#include "engine/storage/lost_end.h"
#include "engine/storage/members_file.h"
#include "engine/storage/other_streams.h"
#include "engine/storage/reserve_mark.h"
#include "engine/storage/restore_mark.h"
#include "engine/storage/small_file.h"
#include "engine/storage/stream_reader.h"
#include "segments/number_file.h"
#include "wire/cluster_identity.h"

namespace sluice::shard {
namespace {
constexpr int kListenTries = 60;
constexpr std::uint64_t kListenPauseNs = 50'000'000;
constexpr const char* kTooManyFounders =
    "too many peers are given: a cluster begins with 1 to 7 nodes, unless 'sluice restore "
    "--replicas' has made them. Add further nodes with --join";

std::string names_no_members(const std::string& data_dir) {
  return "data directory " + data_dir +
         " does not name the members of its cluster: name them with --peer once";
}

std::string is_not_only_voter(NodeId self, const std::string& others) {
  return "node " + std::to_string(self.value()) + " is not the only voter: " + others +
         ". Start the other voters, and start or replace this node. If they are lost for good, "
         "use 'sluice recover'";
}

/// Each has the address of the catalogue, and the one of --peer, which may know another way.
std::vector<bootstrap::Voter> voters_to_ask(const catalogue::Catalogue& members,
                                            std::span<const PeerAddress> peers) {
  std::vector<bootstrap::Voter> voters;
  for (const NodeId node : members.with(catalogue::State::kVoter)) {
    auto& addresses = voters.emplace_back(node, std::vector{members.find(node)->address}).addresses;
    const auto given = std::ranges::find(peers, node, &PeerAddress::node);
    if (given != peers.end() && given->address != addresses[0]) addresses.push_back(given->address);
  }
  return voters;
}

/// To `sluice init`, the peers are seeds in the order of their numbers.
bootstrap::Seed seed_of(const Config& config) {
  bootstrap::Seed seed{config.cluster_name, {}, {}, std::max(config.groups, 1u)};
  std::vector<PeerAddress> peers = config.peers;
  std::ranges::sort(peers, {}, &PeerAddress::node);
  for (const PeerAddress& peer : peers) {
    seed.seeds.push_back(peer.address);
    if (peer.node == config.node_id) seed.address = peer.address;
  }
  return seed;
}

}  // namespace

std::expected<std::unique_ptr<NodeStart>, std::string> NodeStart::open(
    io::Io& io, const Config& config, std::uint32_t shards_default, DataDirectories* directories) {
  std::unique_ptr<NodeStart> node(new NodeStart(io, config, directories));
  const auto exposure = access::exposure_of(io, config);
  if (!exposure) return std::unexpected(exposure.error());
  node->exposure_ = *exposure;
  auto why = node->open_data(shards_default);
  if (why.empty()) why = node->open_admission();
  if (why.empty()) why = node->open_members();
  if (why.empty()) why = node->bind();
  if (why.empty()) why = node->open_access();
  if (!why.empty()) return std::unexpected(std::move(why));
  return node;
}

NodeStart::~NodeStart() {
  for (const io::Handle listener : listeners_) io_.close(listener);
  if (lock_ != io::Handle::kNone) io_.close(lock_);
}

std::string NodeStart::open_data(std::uint32_t shards_default) {
  if (config_.peers.size() > catalogue::kVotersMax && !has_file("restored") && !has_file("members"))
    return kTooManyFounders;
  if (!has_file("identity.a") && !has_file("identity.b")) {
    if (auto why = before_first_start(); !why.empty()) return why;
  }
  auto opened = storage::open_directory(io_, config_.data_dir,
                                        {.directory = {},
                                         .node = config_.node_id,
                                         .cluster_name = config_.cluster_name,
                                         .shards = config_.shards},
                                        shards_default, /*founds=*/config_.catalogue.empty(),
                                        std::bind_front(&NodeStart::before_raise, this));
  if (!opened) return opened.error();
  lock_ = opened->lock;
  identity_ = opened->identity;
  if (config_.shards == 0) config_.shards = identity_.shards;
  if (directories_ != nullptr) {
    if (auto why = directories_->open(identity_, config_.shards); !why.empty()) return why;
  }
  if (config_.disk_reserve_bytes == 0 && !storage::kReserveOfFour.is_set(io_, config_.data_dir))
    config_.disk_reserve_bytes = 1;  // the least: three segments
  facts_ = std::make_shared<NodeFacts>(config_.shards);
  facts_->raised_features = opened->features.raised;
  facts_->active_features = opened->features.active;
  identity_counter_ = opened->counter;
  config_.node_id = identity_.node;
  next_stream_ = storage::next_stream(io_, config_.data_dir, identity_);
  const auto result = storage::remove_other_streams(io_, config_.data_dir, identity_);
  if (result >= 0) return {};
  return "cannot remove the files of another number of threads from " + config_.data_dir + ": " +
         std::strerror(-result);
}

/// Writes nothing, because the node's volume may merely be unmounted.
std::string NodeStart::before_first_start() {
  if (!config_.cluster_identity.empty() && config_.catalogue.empty()) {
    return "data directory " + config_.data_dir +
           " is new, and a node with --cluster-identity founds no cluster: mount the disk of this "
           "node. If it is lost, start a new node with --join in place of --peer";
  }
  if (auto why = exposure_.problem_of_new_node(); !why.empty()) return why;
  if (!exposure_.is_remote || config_.bootstrap || !config_.catalogue.empty()) return {};
  if (config_.peers.empty()) return names_no_members(config_.data_dir);
  if (config_.listen.ends_with(":0")) {
    return "a new cluster beyond loopback waits for 'sluice init', which must know its ports: "
           "give --listen another port than 0";
  }
  const auto tell = [this] {
    if (!config_.on_notice) return;
    config_.on_notice(
        {Notice::Level::kWarning, "waiting",
         "data directory " + config_.data_dir +
             " is empty, so this node waits. To form a new cluster, run 'sluice init' "
             "once. Otherwise mount its disk, or start it with --join in place of --peer"});
  };
  const auto is_told = bootstrap::await_init(
      io_, seed_of(config_), {config_.listen, config_.tls_dir, tell, config_.start_stopped});
  if (!is_told) return is_told.error();
  return *is_told ? "" : storage::kStoppedInStart;
}

std::expected<catalogue::Catalogue, std::string> NodeStart::known_members() const {
  const auto stored = storage::read_members(io_, config_.data_dir);
  if (!stored) return std::unexpected(stored.error());
  if (!*stored && config_.catalogue.empty()) {
    if (config_.peers.empty()) return std::unexpected(names_no_members(config_.data_dir));
    return catalogue::founded_by(config_.peers);
  }
  if (auto decoded = catalogue::decode(*stored ? (*stored)->catalogue : config_.catalogue))
    return std::move(*decoded);
  return std::unexpected("the list of members for " + config_.data_dir + " makes no sense");
}

/// Raising cannot be undone, so a start that would be refused for its members ends here.
std::string NodeStart::before_raise(const storage::DirectoryIdentity& identity) {
  const auto members = known_members();
  if (!members) return members.error();
  std::string why = list_problem(*members);
  // Without stored members the node is a founder, which certificates make secure.
  if (why.empty() && has_file("members") &&
      (members->access.is_open() || exposure_.has_certificates))
    why = exposure_.problem_with(members->access.mode);
  if (why.empty() && members->access.is_open()) why = exposure_.problem_of_new_node();
  if (why.empty()) {
    why = bar_problem(
        storage::read_admission(io_, config_.data_dir).value_or(storage::AdmissionRecord{}));
  }
  if (why.empty() && config_.recover_alone) {
    ShardOptions options = shard_options(ShardId(0));
    options.identity = identity;
    why = placement_problem(io_, std::move(options), *members);
  }
  for (const NodeId voter : members->with(catalogue::State::kVoter)) {
    if (why.empty() && config_.salvage && voter != identity.node)
      why =
          is_not_only_voter(identity.node, "node " + std::to_string(voter.value()) + " is a voter");
  }
  if (why.empty() && !config_.recover_alone) why = await_voters(identity.node, *members);
  if (why.empty() && config_.on_notice) {
    config_.on_notice({Notice::Level::kInfo, "upgrade",
                       "raises data directory " + config_.data_dir +
                           " to the formats of 0.5.0: older versions can no longer run it"});
  }
  return why;
}

std::string NodeStart::await_voters(NodeId self, const catalogue::Catalogue& members) {
  // NodeAccess would write the audit log into the directory.
  std::shared_ptr<tls::Context> certificates;
  if (!config_.tls_dir.empty()) {
    auto opened = tls::Context::open(config_.tls_dir);
    if (!opened) return opened.error();
    certificates = std::move(*opened);
  }
  const auto name = certificates ? certificates->loaded()->name : std::nullopt;
  if (!members.access.is_open() &&
      !(name && name->is_node && name->origin == members.access.origin)) {
    return "the nodes of this cluster use TLS: start this one with --tls-dir, and a node's "
           "certificate of this cluster's authority";
  }
  std::string why = bind();
  if (why.empty()) why = begin_listening();
  if (!why.empty()) return why;
  const bootstrap::ConsentOptions options{
      .cluster_name = config_.cluster_name,
      .cluster_identity = members.founding,
      .self = self,
      .voters = voters_to_ask(members, config_.peers),
      .certificates = certificates.get(),
      .is_open = members.access.is_open(),
      .silent_are_lost = config_.raise_without_majority,
      .stopped = config_.start_stopped,
      .on_waiting = [this](const std::string& text) {
        if (config_.on_notice) config_.on_notice({Notice::Level::kWarning, "upgrade", text});
      }};
  const bool has_consent = bootstrap::await_consent(io_, std::exchange(listeners_, {}), options);
  return has_consent ? "" : storage::kStoppedInStart;
}

bool NodeStart::has_file(const std::string& name) const {
  int error = 0;
  return io_.file_size((config_.data_dir + "/" + name).c_str(), error) || error != ENOENT;
}

std::string NodeStart::open_admission() {
  // A killed process may have a rename under way, which would look like a rollback later.
  auto result = storage::remove_temporaries(io_, config_.data_dir);
  const auto stored = storage::read_admission(io_, config_.data_dir);
  // A damaged file must not stop a healthy node, so all incarnations up to now count as its own.
  auto record = stored ? *stored : storage::AdmissionRecord{.count_min = storage::wall_ms(io_) + 1};
  if (!stored && config_.on_notice) {
    config_.on_notice({Notice::Level::kWarning, "admission_damaged",
                       "the file admission in " + config_.data_dir +
                           " is damaged, and a new one replaces it. A rollback of this node before "
                           "now cannot be detected, and its evidence about the others is gone"});
  }
  if (auto why = bar_problem(record); !why.empty()) return why;
  const storage::AdmissionRecord found = record;
  if (config_.accept_data_loss || config_.recover_alone) record.may_have_lost = false;
  if (config_.recover_alone && record.rolled_back) {
    NodeAdmission::forget_history(record, storage::wall_ms(io_));
  }
  if (result >= 0 && record != found) {
    result = storage::write_admission(io_, config_.data_dir, record);
  }
  if (result < 0) {
    return "cannot write the file admission in " + config_.data_dir + ": " + std::strerror(-result);
  }
  facts_->admission.open(std::move(record), identity_.directory, config_.shards);
  is_restored_ = has_file("restored");
  // open_members() refuses a damaged mark as long as the cluster is not founded.
  if (auto restored = storage::read_restore_mark(io_, config_.data_dir))
    restored_always_ = std::move(restored->always);
  return {};
}

/// With Config::cluster_identity the shards compare the identity, and lift the bar of a founder.
std::string NodeStart::bar_problem(const storage::AdmissionRecord& record) const {
  if (storage::kDeclaredLost.is_set(io_, config_.data_dir)) {
    return "the node of data directory " + config_.data_dir +
           " was declared lost by 'sluice recover --lost': start it with an empty directory and "
           "--join. To keep its cluster instead, stop all nodes that have gone on without it, and "
           "remove " +
           storage::kDeclaredLost.path(config_.data_dir);
  }
  const bool is_barred = storage::kFoundedTwice.is_set(io_, config_.data_dir);
  if (!is_barred || !config_.cluster_identity.empty()) return {};
  return "data directory " + config_.data_dir +
         " has founded a cluster that existed already: start this node with its old directory, "
         "or with an empty one and --join. To keep the new cluster instead, stop all nodes of "
         "the old one and " +
         (record.identity != 0 ? "start this one with --cluster-identity " +
                                     cluster_identity_text(record.identity) + ", or "
                               : "") +
         "remove " + storage::kFoundedTwice.path(config_.data_dir);
}

/// A directory without members may take its number in a running cluster only if a join has made it,
/// or if it is one of those that founded this cluster. Any other lacks the votes of that node.
bool NodeStart::may_join(const catalogue::Catalogue& members) const {
  const storage::AdmissionRecord record = facts_->admission.record();
  const bool has_mark = storage::kUnfounded.is_set(io_, config_.data_dir);
  if (identities_differ(record.identity, members.founding)) return false;
  if (std::ranges::count(members.founders, identity_.node) == 0) {
    return !record.founds && !has_mark && restored_digest_ == 0;
  }
  if (record.identity != 0) return true;
  const Shard::Options first = shard_options(ShardId(0));
  auto met =
      segments::read_peers(storage::read_small_file(io_, storage::peers_path(directory_of(first))),
                           segment_options(first));
  met.push_back({identity_.node, identity_.directory, kVersion});
  const std::uint64_t identity = replication::identity_of(members.founders, met);
  if (members.founding != 0) return identity == members.founding;
  return !record.founds && !has_mark && (identity != 0 || restored_digest_ == 0);
}

std::string NodeStart::write_members() {
  std::optional<std::int32_t> result;
  storage::MembersWriter file(io_, config_.data_dir, [&](std::int32_t done) { result = done; });
  file.write(config_.groups, catalogue::encode(*members_));
  while (!result) io_.run_once();
  if (*result >= 0) return {};
  return "cannot write the file members in " + config_.data_dir + ": " + std::strerror(-*result) +
         "; run the command again";
}

std::string NodeStart::prepare_streams(std::optional<std::uint64_t> free_bytes) {
  if (config_.recover_alone) {
    std::optional<Filesystems> disks;
    if (has_extra_directories())
      disks.emplace(config_.data_dir, storage::shard_directories(config_.data_dir, identity_));
    auto why = take_back_streams(io_, shard_options(ShardId(0)), was_only_voter_, free_bytes,
                                 disks ? &*disks : nullptr);
    // Before a shard removes its mark. Else a crash could leave a changed log without the mark, and
    // with the old members: the node would vote among them.
    if (why.empty()) why = write_members();
    if (!why.empty()) return why;
  }
  if (joins_) (void)storage::kNew.set(io_, config_.data_dir);
  facts_->vitals.set_new(joins_ || storage::kNew.is_set(io_, config_.data_dir));
  // The next start must not need the node that this one asked, however soon this one ends. After a
  // failure the first shard tries again.
  if (joins_ && write_members().empty()) members_are_new_ = false;
  const bool keeps_shards = config_.shards == identity_.shards;
  if (!has_extra_directories()) return keeps_shards ? "" : change_shards(free_bytes);
  auto why = keeps_shards ? directories_->spread(identity_) : change_shards(free_bytes);
  directories_->remove_unused_links(identity_);
  return why.empty() ? directories_->advance_marks() : why;
}

bool NodeStart::has_extra_directories() const {
  return directories_ != nullptr && directories_->count() > 1;
}

std::string NodeStart::change_shards(std::optional<std::uint64_t> free_bytes) {
  if (has_extra_directories()) {
    storage::DirectoryIdentity next = identity_;
    next.shards = config_.shards;
    next.first_stream = next_stream_;
    if (auto why = directories_->place_new_streams(next); !why.empty()) return why;
    const Space usable =
        Filesystems(config_.data_dir, storage::shard_directories(config_.data_dir, next)).usable();
    free_bytes = usable.size_bytes != 0 ? std::optional(usable.free_bytes) : std::nullopt;
  }
  const auto record = reshard(io_, shard_options(ShardId(0)), next_stream_, free_bytes);
  if (!record && has_extra_directories() && directories_->count() > identity_.shards)
    return record.error() + ". With so few shards, leave --extra-data-dir out";
  if (!record) return record.error();
  identity_ = record->identity;
  identity_counter_ = record->counter;
  return {};
}

/// Why the --peer list cannot be that of this cluster. Whatever else it says is not looked at.
std::string NodeStart::list_problem(const catalogue::Catalogue& members) const {
  for (const PeerAddress& peer : config_.peers) {
    if (members.find(peer.node) != nullptr || members.was_removed(peer.node)) continue;
    auto current = members.with(catalogue::State::kVoter);
    const auto learners = members.with(catalogue::State::kLearner);
    current.insert(current.end(), learners.begin(), learners.end());
    return "--peer names node " + std::to_string(peer.node.value()) +
           ", which does not belong to this cluster of nodes " + shard::list(current) +
           ". Leave --peer out; members are changed with 'sluice member'";
  }
  return {};
}

/// The list of members founds a cluster once. From then on it is what the directory says: if each
/// node believed its own list, two lists could have a majority each.
std::string NodeStart::open_members() {
  auto stored = storage::read_members(io_, config_.data_dir);
  // The mark ends with the members, but a crash can leave it. A damaged file was stored too.
  if (int error = 0; io_.file_size((config_.data_dir + "/members").c_str(), error))
    storage::kUnfounded.remove(io_, config_.data_dir);
  if (!stored) return stored.error();
  catalogue::Catalogue members;
  std::uint32_t groups = 0;
  if (*stored) {
    auto decoded = catalogue::decode((*stored)->catalogue);
    if (!decoded) return "the file members in " + config_.data_dir + " makes no sense";
    members = std::move(*decoded);
    groups = (*stored)->groups;
    config_.catalogue.clear();  // so the shards see that this start has not joined
    if (auto why = list_problem(members); !why.empty()) return why;
  } else {
    const auto restored = storage::read_restore_mark(io_, config_.data_dir);
    if (!restored) return restored.error();
    restored_digest_ = restored->digest;
    groups = restored->groups;
    if (!config_.catalogue.empty()) {
      auto decoded = catalogue::decode(config_.catalogue);
      if (!decoded) return "what the cluster said of its members makes no sense";
      members = std::move(*decoded);
      // A founder stores them only after the founding, because the file ends the restore mark.
      joins_ = members.revision > 0;
      if (joins_ && !may_join(members)) {
        return "data directory " + config_.data_dir +
               " was made to found a cluster, so it cannot join one as node " +
               std::to_string(identity_.node.value()) +
               ": join with an empty directory. If this cluster was founded with it, start it once "
               "with --peer and without --join";
      }
    } else if (!config_.peers.empty()) {
      members = catalogue::founded_by(config_.peers);
      members.groups = groups;
      members.offsets_group = GroupId(restored->offsets_group);
      members.settings = restored->settings;
      members.age_pauses =
          catalogue::AgePauses::of(restored->age_pauses).value_or(members.age_pauses);
      if (restored->moment_ns != 0) members.age_pauses.add(restored->moment_ns);
      if (!restored->zones.empty()) {
        auto placed = catalogue::with_restored_shares(members, restored->zones, restored->voters);
        if (!placed) return placed.error();
        members = std::move(*placed);
      }
      // As a setting, it does not depend on the options of the node that leads.
      if (config_.auto_membership != 0)
        members.settings[ClusterSetting::kAutoMembership] = config_.auto_membership;
      members.names = restored->names;
      if (restored->logs_have_names) members.directory.state = DirectoryState::kRestored;
      members.is_large |= !members.names.empty();
      if (members.with(catalogue::State::kVoter).size() > catalogue::kVotersMax)
        return kTooManyFounders;
      founds_ = true;
    } else {
      return names_no_members(config_.data_dir);
    }
  }
  // Each node would give them the voters that it knows.
  if (groups != 0 && config_.groups > std::max(groups, members.groups)) {
    return "the cluster has " + std::to_string(std::max(groups, members.groups)) + " groups, not " +
           std::to_string(config_.groups) + "; more are created with 'sluice group create'";
  }
  config_.groups = std::max({config_.groups, groups, members.groups});
  config_.groups = std::max(config_.groups, 1u);
  // The groups of a catalogue were counted when they were created, without the deleted ones.
  if (config_.groups > members.groups) {
    if (auto why = groups_problem(config_.groups, config_.shards); !why.empty()) return why;
  }
  if (config_.recover_alone) {
    if (auto why = leave_alone(members); !why.empty()) return why;
  }
  members_are_new_ = !*stored || groups != config_.groups || config_.recover_alone;
  members_ = std::make_shared<const catalogue::Catalogue>(std::move(members));
  return {};
}

std::string NodeStart::leave_alone(catalogue::Catalogue& members) {
  if (auto why = placement_problem(io_, shard_options(ShardId(0)), members); !why.empty())
    return why;
  const auto others = other_voters(io_, shard_options(ShardId(0)), members);
  if (!others) return others.error();
  was_only_voter_ = others->empty();
  if (config_.salvage && !was_only_voter_) return is_not_only_voter(identity_.node, *others);
  members = catalogue::left_alone(std::move(members), identity_.node);
  return {};
}

std::string NodeStart::open_access() {
  catalogue::Catalogue members = *members_;
  auto started =
      start_access(io_, config_, members, founds_, exposure_, identity_.stream_of(ShardId(0)));
  if (!started) return started.error();
  access_ = std::move(*started);
  members_ = std::make_shared<const catalogue::Catalogue>(std::move(members));
  return {};
}

void NodeStart::stop_access() { access_.node->stop(); }

/// Takes the addresses. Until the node can answer (begin_listening()), connections are refused, so
/// that clients go to another node at once. A name may stand for several addresses, of IPv4 and of
/// IPv6, and clients may try any of them first.
std::string NodeStart::bind() {
  const std::string host = config_.listen.substr(0, config_.listen.rfind(':') + 1);
  std::string address = config_.listen;
  int problem = 0;
  for (std::size_t i = 0;; ++i) {
    const auto found = io_.resolve(address);
    if (!found) {
      return "cannot resolve the address to listen on, '" + config_.listen +
             "'; give HOST:PORT with a host of this machine";
    }
    if (i > found->others.size()) break;
    const int error = bind(i == 0 ? *found : found->others[i - 1]);
    if (error == EADDRINUSE) return cannot_listen(error);
    if (error != 0) problem = error;
    if (!listeners_.empty()) address = host + std::to_string(port());  // instead of port 0
  }
  return listeners_.empty() ? cannot_listen(problem) : "";
}

/// Returns 0 or errno.
int NodeStart::bind(const io::Endpoint& endpoint) {
  // The kernel takes a killed process's ring down some time after the process, and the ring holds
  // the listening socket: a node that is started again at once waits for its own ghost.
  int error = 0;
  auto listener = io_.bind(endpoint, error);
  for (int i = 0; i < kListenTries && !listener && error == EADDRINUSE; ++i) {
    (void)io::run_blocking(io_,
                           [&](io::Completion& c) { io_.timer(c, io_.now_ns() + kListenPauseNs); });
    listener = io_.bind(endpoint, error);
  }
  if (!listener) return error;
  listeners_.push_back(*listener);
  return 0;
}

std::string NodeStart::begin_listening() {
  int error = 0;
  for (const io::Handle listener : listeners_) {
    if (!io_.begin_listening(listener, error)) return cannot_listen(error);
  }
  return {};
}

std::string NodeStart::cannot_listen(int error) const {
  return "cannot listen on " + config_.listen + ": " + std::strerror(error) +
         "; name another --listen address, or stop who uses it";
}

std::size_t NodeStart::other_members() const {
  const std::size_t all = members_->with(catalogue::State::kVoter).size() +
                          members_->with(catalogue::State::kLearner).size();
  return all - std::min<std::size_t>(all, 1);
}

Shard::Options NodeStart::shard_options(ShardId shard) const {
  Shard::Options options;
  options.config = config_;
  options.identity = identity_;
  options.identity_counter = identity_counter_;
  options.shard = shard;
  options.members = members_;
  options.restored_digest = restored_digest_;
  options.is_restored = is_restored_;
  options.restored_always = restored_always_;
  options.members_are_new = members_are_new_;
  if (shard == ShardId(0)) options.listeners = listeners_;
  options.on_notice = config_.on_notice;
  options.node = facts_;
  options.access = access_;
  options.tls_dir = config_.tls_dir;
  return options;
}

}  // namespace sluice::shard
