// Shard: from files and options to groups, links and a first chunk.
#include <algorithm>
#include <cstring>
#include <utility>

#include "engine/group/rewrite.h"
#include "engine/group/take_back.h"
#include "engine/io/blocking.h"
#include "engine/shard/common/units.h"
#include "engine/shard/inbound/gate.h"
#include "engine/shard/shard.h"
#include "engine/storage/deleted_ends_file.h"
#include "engine/storage/last_writes.h"
#include "wire/checksum.h"

namespace sluice::shard {
namespace {

/// It takes the others to bring it back, and they must be a majority without it. An operator who
/// accepts a loss means a known one, and no new damage.
bool can_rejoin(const ShardOptions& options) {
  return !options.config.recover_alone && !options.config.accept_data_loss &&
         options.members->with(catalogue::State::kVoter).size() >= 3;
}

bool is_strict(const ShardOptions& options) {
  return options.config.strict_start && !options.config.accept_data_loss &&
         options.members->with(catalogue::State::kVoter).size() > 1;
}

/// This start has joined the cluster, so the directory is no copy. It must not wait for the terms
/// of all members: it may be there to replace one that is lost.
bool has_just_joined(const ShardOptions& options, const group::Groups& groups) {
  const auto is_new = [](const auto& group) { return group->raft.term() == Term{}; };
  return !options.config.catalogue.empty() && std::ranges::all_of(groups.all(), is_new) &&
         std::ranges::count(options.members->founders, options.identity.node) == 0;
}

void tell_of_start(const ShardOptions& options, const group::Recovered& recovered) {
  const auto tell = [&](Notice::Level level, std::string_view event, const std::string& text) {
    Notice notice(level, event, text);
    notice.shard = options.shard;
    if (options.on_notice) options.on_notice(notice);
  };
  if (recovered.torn_tail) {
    tell(Notice::Level::kInfo, "torn_tail",
         "cut a torn tail (writes that were under way at the last end)");
  }
  if (!recovered.disk_warning.empty()) {
    tell(Notice::Level::kWarning, "unsuitable_disk", recovered.disk_warning);
  }
  for (const segments::SegmentInfo& segment : recovered.end.segments) {
    if (!segment.damaged || segment.epoch < recovered.end.oldest_epoch) continue;
    tell(Notice::Level::kWarning, "segment_damaged",
         segments::SegmentLog::segment_name(segment.epoch) +
             " is damaged or missing; its entries move to a new segment");
  }
  if (recovered.blank != Epoch{}) {
    tell(Notice::Level::kWarning, "segment_damaged",
         segments::SegmentLog::segment_name(recovered.blank) +
             " is damaged or missing; it was never written, and a new segment replaces it");
  }
  if (!recovered.loss.empty()) {
    tell(Notice::Level::kError, "end_lost",
         "the log is damaged, and what was there is not known: " + recovered.loss +
             ". The node has set the rest of the log aside (*.cut), gets it again from the other "
             "nodes, and does not vote until then");
  }
}

}  // namespace

std::expected<std::unique_ptr<Shard>, std::string> Shard::open(io::Io& io, Options options) {
  const std::string directory = directory_of(options);
  const std::function<bool()>& stopped = options.config.start_stopped;
  if (auto why = storage::wait_for_last_writes(io, directory, stopped); !why.empty()) {
    return std::unexpected(std::move(why));
  }
  if (options.members->is_large &&
      options.config.batch_bytes_max < catalogue::kLargeBatchBytesMin) {
    return std::unexpected(
        "the list of this cluster's members is large, or has names of groups; start the node with "
        "--batch-bytes-max of at "
        "least 64KiB");
  }
  take_stored_batches(options, /*largest_bytes=*/0);
  const bool is_only_voter =
      options.members->with(catalogue::State::kVoter) == std::vector{options.identity.node};
  auto recovered = group::recover(
      io, directory, segment_options(options),
      {.producers_max = producers_max(options),
       .uncommitted_bytes_max = 4 * options.config.uncommitted_bytes_max,
       .rewrites = true,
       .keeps_index = true,
       .uses_digests = true,
       .salvages = can_rejoin(options),
       .stopped = stopped,
       .is_only_voter = is_only_voter,
       .accepts_loss = options.config.accept_data_loss || options.config.recover_alone});
  if (!recovered) return std::unexpected(recovered.error());
  if (recovered->goes_alone && !options.config.recover_alone) {
    return std::unexpected("'sluice recover' or 'sluice salvage' has changed the log in " +
                           directory + ", and did not finish: run that command again");
  }
  // No leader can send it the rest, and new entries would take the indexes of those set aside.
  if (recovered->lost && is_only_voter && !options.config.recover_alone) {
    return std::unexpected("the log in " + directory +
                           " was cut, and no other voter has its end: run 'sluice salvage'");
  }
  for (const auto& [id, group] : recovered->groups) {
    const bool ours = id.value() % options.identity.shards == options.shard.value();
    if (!ours || id.value() >= options.config.groups) {
      return std::unexpected("the data directory holds group " + std::to_string(id.value()) +
                             "; start the node with --groups " + std::to_string(id.value() + 1) +
                             " or more");
    }
  }
  const std::uint64_t segment_bytes = segment_options(options).segment_bytes;
  take_stored_batches(options, recovered->batch_bytes_max);
  // The recovery has judged the spare files by their size.
  if (segment_options(options).segment_bytes != segment_bytes) return open(io, std::move(options));
  if (recovered->keeps_files) {
    auto why =
        group::keep_held_segments(io, directory, segment_options(options), *recovered, stopped);
    if (!why.empty()) return std::unexpected(std::move(why));
  }
  if (auto why =
          group::take_over_copies(io, directory, recovered->end.last_epoch, recovered->copies);
      !why.empty()) {
    return std::unexpected(std::move(why));
  }
  tell_of_start(options, *recovered);
  const bool weak = options.config.fsync.kind != FsyncPolicy::Kind::kAlways;
  auto run_mark = storage::RunMark::open(io, directory, weak);
  if (!run_mark) return std::unexpected(run_mark.error());
  const std::vector<storage::DeletedEnd> deleted_ends = storage::read_deleted_ends(io, directory);
  std::unique_ptr<Shard> shard(new Shard(io, std::move(options), *recovered, std::move(*run_mark)));
  shard->duties_.deletions().restore(deleted_ends);
  std::vector<GroupId> broken;
  for (const auto& [id, group] : recovered->groups) {
    if (group.broken) broken.push_back(id);
  }
  shard->peer_directories_.set_forgetful(recovered->lost);
  shard->make_groups(std::move(*recovered));
  std::string why = shard->duties_.admission().problem();
  if (const int error = shard->members_.lost().error(); error != 0)
    why = "cannot list " + shard->options_.config.data_dir + ": " + std::strerror(error);
  if (why.empty()) why = shard->void_logs(broken);
  if (why.empty()) why = shard->write_first_chunk();
  if (!why.empty()) {
    shard->stopped_ = true;
    shard->end();
    return std::unexpected(why);
  }
  shard->start();
  return shard;
}

Shard::Shard(io::Io& io, Options options, const group::Recovered& recovered,
             std::unique_ptr<storage::RunMark> run_mark)
    : io_(io),
      options_(std::move(options)),
      run_mark_(std::move(run_mark)),
      mailbox_(std::make_shared<Mailbox>(io.make_waker())),
      commit_(io,
              {.directory = directory_of(options_),
               .direct = recovered.direct,
               .segments = segment_options(options_),
               .fsync = options_.config.fsync,
               .writes_inflight_max = options_.config.writes_inflight_max,
               .tail_bytes = std::max<std::uint64_t>(
                   options_.config.tail_bytes,
                   std::uint64_t{8} * segment_options(options_).chunk_bytes_max),
               .room_keepers = &options_.node->room_keepers[options_.device],
               .disk = &options_.node->disks[options_.device],
               .catch_up_bytes_per_s = options_.config.catch_up_bytes_per_s_min,
               .small_writes = options_.small_writes},
              recovered.end, *this),
      groups_(io, options_.shard, options_.identity.shards, commit_),
      group_maker_(io, options_, *run_mark_,
                   /*abstains=*/recovered.lost && !options_.config.recover_alone),
      reporter_({.self = options_.identity.node,
                 .shard = options_.shard,
                 .shards = options_.identity.shards,
                 .patience_ns = std::max(std::uint64_t{1'000},
                                         std::uint64_t{3} * options_.config.election_timeout_ms) *
                                kNsPerMs,
                 .tell = options_.on_notice}),
      peer_directories_(commit_, recovered.peers),
      members_(io, options_, /*has_log=*/recovered.lost || !recovered.groups.empty() ||
                                 !recovered.deleted.empty() || !recovered.copies.lines.empty(),
               group_maker_, commit_, groups_, peer_directories_, reporter_, *this, *this),
      cleaner_(io, commit_, groups_, peer_directories_,
               [this](const std::string& why) { fail(why); }),
      peer_requests_(io, cluster_id_of(options_.identity.cluster_name),
                     options_.config.batch_bytes_max, groups_, commit_, *this),
      client_requests_(io,
                       {.node = options_.identity.node,
                        .shard = options_.shard,
                        .cluster = cluster_id_of(options_.identity.cluster_name),
                        .shards = options_.identity.shards,
                        .groups = options_.config.groups,
                        .batch_bytes_max = options_.config.batch_bytes_max,
                        .send_queue_bytes_max = send_queue_bytes_max(options_.config),
                        .program = options_.config.program,
                        .disk_percent = options_.disk_percent,
                        .figures = [this] { return meter_.read(); },
                        .access = options_.access.node.get(),
                        .directory_path = options_.directory_path,
                        .settings = [this] { return duties_.tuning().in_use(); },
                        .leases = options_.node->leases},
                       groups_, commit_, members_, *this),
      local_clients_(io, client_requests_.appends(), client_requests_.log_ends(),
                     {groups_, commit_, *this}),
      upkeep_(upkeep_context(), recovered),
      duties_(
          {io_, options_, *run_mark_, commit_, groups_, group_maker_, reporter_, peer_directories_,
           *this, members_, client_requests_.members(), upkeep_, *this, stopping_},
          recovered.copies.file),
      expiry_(duties_.clock(), commit_, groups_, options_.node->consumer_floors,
              [this](const group::Group& group, Index first) {
                return client_requests_.subscriptions().limit_trim(group, first).first;
              }),
      gate_(Gate::make(io, options_, members_, groups_, client_requests_)),
      hellos_(options_, members_, duties_.admission(), groups_, peer_directories_, reporter_,
              gate_.get(), [this](const std::string& why) { fail(why); }),
      connections_(io, options_, commit_, peer_requests_, client_requests_, hellos_, reporter_,
                   *this),
      backlogs_(options_.config.heartbeat_ms * kNsPerMs,
                options_.config.election_timeout_ms * kNsPerMs),
      cursor_({.idle_after_ns = options_.idle_after_ns,
               .election_ns = options_.config.election_timeout_ms * kNsPerMs,
               .election_ticks = election_ticks(options_.config)},
              groups_, *this) {}

Shard::~Shard() = default;

state::Context Shard::state_context() {
  return {.io = io_,
          .config = options_.config,
          .self = options_.identity.node,
          .shards = options_.identity.shards,
          .groups = groups_,
          .commit = commit_,
          .events = *this,
          .links = [this] { return members_.links().all(); },
          .peer_count = [this] { return members_.links().peer_count(); },
          .on_notice = options_.on_notice,
          .founded =
              [this] {
                const catalogue::Catalogue members = members_.with_founding(*members_.catalogue());
                return state::Founded{
                    members.founding,
                    std::ranges::count(members.founders, options_.identity.node) != 0};
              },
          .time_for = [this](std::uint64_t age_ns) { return duties_.clock().time_for(age_ns); },
          .age_pauses = [this] { return members_.catalogue()->age_pauses; },
          .room_board = &options_.node->room};
}

upkeep::Context Shard::upkeep_context() {
  return {
      .io = io_,
      .config = options_.config,
      .self = options_.identity.node,
      .shard = options_.shard,
      .shards = options_.identity.shards,
      .directory = directory_of(options_),
      .commit = commit_,
      .groups = groups_,
      .peers = peer_directories_,
      .links = [this] { return members_.links().all(); },
      .members = [this]() -> const catalogue::Catalogue& { return *members_.catalogue(); },
      .has_all_groups = [this] { return groups_.next_id().value() >= options_.config.groups; },
      .can_rejoin = [this] { return can_rejoin(options_); },
      .tell = [this](Notice notice) { reporter_.tell_now(std::move(notice)); },
      .on_readable = [this] { resume_ = true; },
      .on_rejoined =
          [this] {
            group_maker_.end_abstention();
            peer_directories_.set_forgetful(false);
            duties_.admission().on_caught_up();
          },
      .fail = [this](const std::string& why) { fail(why); },
      .copies_are_settled =
          [this] { return !options_.node->placement.is_used() || duties_.copies().is_settled(); }};
}

std::string Shard::void_logs(std::span<const GroupId> broken) {
  for (const GroupId id : broken) {
    while (!groups_.void_log(*groups_.find(id))) {
      if (auto why = run_start(); !why.empty()) return why;
    }
  }
  return {};
}

void Shard::make_groups(group::Recovered recovered) {
  groups_.watch_features(options_.node->active_features);
  groups_.set_idle_from(options_.idle_groups);
  if (options_.config.accept_data_loss) groups_.accept_loss();
  groups_.batch_limit().set_own(*options_.new_batch_bytes_max);
  groups_.batch_limit().note_batch(recovered.batch_bytes_max);
  groups_.deleted().restore(recovered.deleted);
  groups_.whereabouts().copies = std::move(recovered.copies.lines);
  const auto has_more_logs = [&] {
    return recovered.groups.lower_bound(groups_.next_id()) != recovered.groups.end();
  };
  while (members_.may_add_group() || has_more_logs()) {
    const GroupId id = groups_.next_id();
    const auto found = recovered.groups.find(id);
    group_maker_.add_next(groups_, *members_.catalogue(),
                          found != recovered.groups.end() ? &found->second : nullptr);
    if (found != recovered.groups.end()) recovered.groups.erase(found);
  }
}

/// One round of the loop, before the shard says anything.
std::string Shard::run_start() {
  commit_.pump();
  if (failed_) return "the shard's first write failed";
  if (options_.config.start_stopped && options_.config.start_stopped()) {
    return storage::kStoppedInStart;
  }
  if (commit_.log().cannot_begin()) {
    return "no space for a first segment in " + directory_of(options_) +
           "; free some space on that disk" +
           (upkeep_.rejoins() ? " (move the files *.cut to another disk)" : "") +
           ", or name a smaller --segment-bytes";
  }
  if (commit_.files().open_refused()) {
    if (auto why = open_again(); !why.empty()) return why;
  }
  io_.run_once();
  // Whatever the policy: where the old stream ended must be decided for good.
  commit_.sync_now();
  return {};
}

/// No tick runs yet that would try again. Other shards may close the files of their recovery soon.
std::string Shard::open_again() {
  constexpr std::uint32_t kTriesMax = 20;
  constexpr std::uint64_t kPauseNs = 50 * kNsPerMs;
  if (++opens_refused_ > kTriesMax) {
    return "cannot open a first segment in " + directory_of(options_) +
           ": too many open files, or too little memory; raise the limit (ulimit -n, LimitNOFILE=)";
  }
  (void)io::run_blocking(
      io_, [this](io::Completion& pause) { io_.timer(pause, io_.now_ns() + kPauseNs); });
  commit_.files().tick();
  return {};
}

/// What the newest segments hold that is alive, so that they can go: otherwise each start would
/// leave some for good.
std::string Shard::rewrite_tail(Epoch from) {
  const group::RunLoop run = [this] { return run_start(); };
  auto why = peer_directories_.rewrite(
      from, [&](std::size_t size_bytes) { return group::wait_for_room(commit_, size_bytes, run); });
  if (!why.empty()) return why;
  const std::string directory = directory_of(options_);
  why =
      group::rewrite_groups(io_, directory, commit_.files().direct(), from, groups_, commit_, run);
  if (why.empty()) commit_.log().rewritten();
  return why;
}

std::string Shard::write_first_chunk() {
  if (const auto from = commit_.log().rewrite_from()) {
    if (auto why = rewrite_tail(*from); !why.empty()) return why;
  }
  const ChunkSeq first = commit_.next_seq();
  commit_.write_mark();
  while (commit_.log().durable_seq() < first) {
    if (auto why = run_start(); !why.empty()) return why;
  }
  return {};
}

void Shard::start() {
  allow_early_visits();
  groups_.archive().connect(options_.config.archive,
                            [mailbox = mailbox_] { mailbox->waker().wake(); });
  started_ = true;
  start_idle();
  duties_.tuning().follow(members_.catalogue());
  if (run_mark_->unproven() && !options_.config.accept_data_loss) {
    reporter_.tell_now(
        {Notice::Level::kWarning, "unproven",
         "the machine lost power under an fsync policy that does not wait for the disk; its votes "
         "count again when a leader has brought its logs up to date"});
  }
  const bool is_log_whole = !run_mark_->unproven() && !upkeep_.rejoins();
  // Also without a log: the copy may be from the time of the founding.
  if (is_strict(options_) && !upkeep_.rejoins() && !has_just_joined(options_, groups_)) {
    duties_.doubt_groups(/*is_lost=*/false);
  }
  members_.start(duties_.admission());
  duties_.admission().start(is_log_whole);
  duties_.look_at_members();
  upkeep_.start();
  groups_.activity().for_each_active([this](group::Group& group) { groups_.mark_dirty(group); });
  const std::uint64_t tick_ns = options_.config.tick_ms * kNsPerMs;
  tick_pace_ = {tick_ns, election_ticks(options_.config), io_.now_ns()};
  io_.timer(tick_, io_.now_ns() + tick_ns);
  io_.wait_for_wake(wake_, mailbox_->waker());
  connections_.start();
  states_.start();
}

}  // namespace sluice::shard
