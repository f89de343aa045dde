#include "engine/engine.h"

#include <pthread.h>
#include <sched.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <chrono>
#include <condition_variable>
#include <filesystem>
#include <mutex>
#include <new>
#include <optional>
#include <thread>
#include <utility>
#include <vector>

#include "engine/codec/codec.h"
#include "engine/floor_reader.h"
#include "engine/io/make_io.h"
#include "engine/listener/node_host.h"
#include "engine/local/local_host.h"
#include "engine/node/data_directories.h"
#include "engine/node/filesystems.h"
#include "engine/node/gather_figures.h"
#include "engine/node/io_choice.h"
#include "engine/node/node_start.h"
#include "engine/node/notice_thread.h"
#include "engine/node/resources.h"
#include "engine/replica/state_host.h"
#include "engine/shard/shard.h"
#include "wire/checksum.h"

namespace sluice {
namespace {

using shard::Shard;

/// The cores that this process may run on.
std::vector<int> allowed_cores() {
  cpu_set_t set;
  CPU_ZERO(&set);
  std::vector<int> cores;
  if (sched_getaffinity(0, sizeof set, &set) != 0) return cores;
  for (int core = 0; core < CPU_SETSIZE; ++core) {
    if (CPU_ISSET(static_cast<std::size_t>(core), &set)) cores.push_back(core);
  }
  return cores;
}

std::optional<std::uint64_t> free_bytes(const std::string& directory) {
  const Space space = space_at(directory);
  return space.size_bytes != 0 ? std::optional(space.free_bytes) : std::nullopt;
}

wire::DiskSpace to_wire(const Space& space) { return {space.size_bytes, space.free_bytes}; }

void pin_this_thread(int core) {
  cpu_set_t set;
  CPU_ZERO(&set);
  CPU_SET(static_cast<std::size_t>(core), &set);
  // Best effort: an unpinned shard is slower, not wrong.
  (void)pthread_setaffinity_np(pthread_self(), sizeof set, &set);
}

/// The shards that run, for the threads that want something from them.
struct Shards final : LocalHost {
  [[nodiscard]] LocalNode local_node() const override {
    LocalNode now = node;
    now.groups = groups;
    return now;
  }
  [[nodiscard]] bool attach(ShardId id, serving::LocalPort& port,
                            std::shared_ptr<shard::Mailbox>& mailbox) override {
    const std::lock_guard lock(mutex);
    Shard* const shard = running[id.value()];
    if (shard == nullptr) return false;
    mailbox = shard->share_mailbox();
    if (mailbox->attach(port)) return true;
    mailbox.reset();
    return false;
  }
  [[nodiscard]] io::Io* io_of(ShardId id) const override { return ios[id.value()]; }

  LocalNode node;
  std::vector<io::Io*> ios;  // by id; fixed once the node has started
  std::atomic<std::uint32_t> groups = 0;
  std::mutex mutex;
  std::vector<Shard*> running;  // by id; nullptr while it does not run
};

class EngineImpl final : public Engine, public StateHost {
 public:
  explicit EngineImpl(Config config) : config_(std::move(config)) {
    if (config_.program.empty()) config_.program = SLUICE_VERSION;
    if (!config_.on_notice) return;
    notices_ = std::make_unique<NoticeThread>(std::move(config_.on_notice));
    config_.on_notice = [to = notices_.get()](const Notice& notice) { to->add(notice); };
  }

  ~EngineImpl() override {
    if (is_copy()) {
      forget();
    } else {
      request_stop();
      (void)wait();
      notices_.reset();  // its thread may still call functions of this engine
    }
  }

  /// Replicas share the node with its owner. So `delete` only gives up the owner's share.
  static void operator delete(EngineImpl* engine, std::destroying_delete_t) {
    const auto share = std::move(engine->owners_share_);
  }
  static std::unique_ptr<EngineImpl> make(const Config& config) {
    const auto engine = std::make_shared<EngineImpl>(config);
    engine->owners_share_ = engine;
    return std::unique_ptr<EngineImpl>(engine.get());
  }

  /// Empty, or why it cannot start.
  std::string start() {
    // The program may change its working directory later, as daemon(3) does.
    std::error_code unknown;
    const auto data_dir = std::filesystem::absolute(config_.data_dir, unknown);
    if (!unknown) config_.data_dir = data_dir.lexically_normal();
    const auto tls_dir = std::filesystem::absolute(config_.tls_dir, unknown);
    if (!config_.tls_dir.empty()) tls_dir_ = unknown ? config_.tls_dir : tls_dir.string();
    if (config_.raise_open_files) raise_open_files();
    // This loads the libraries, so that no shard waits for that.
    if (const std::string_view why = codec::problem(); !why.empty() && config_.on_notice) {
      config_.on_notice(Notice(Notice::Level::kWarning, "no_codecs",
                               std::string(why) +
                                   "; as a leader this node refuses compressed batches, and "
                                   "its subscriptions and replicas end at the first one"));
    }
    const auto cores = allowed_cores();
    const auto core_count = static_cast<std::uint32_t>(cores.size());
    const CgroupLimits cgroup = own_cgroup_limits();
    const DefaultShards fitting = default_shards(config_, core_count, cgroup);
    if (auto why = problem_before_open(fitting.count); !why.empty()) return why;
    auto made = choose_io(config_);
    if (!made) return made.error();
    io_ = std::move(made->io);
    auto directories = shard::DataDirectories::find(*io_, config_);
    if (!directories) return directories.error();
    directories_ = std::move(*directories);
    auto node = shard::NodeStart::open(*io_, config_, fitting.count, directories_.get());
    if (!node) return node.error();
    node_ = std::move(*node);
    groups_ = node_->groups();
    port_ = node_->port();
    fit_to_machine(config_, node_->shards(), core_count, cgroup, process_limits());
    if (auto why = check_resources(); !why.empty()) return why;
    if (made->notice && config_.on_notice) config_.on_notice(*made->notice);
    if (config_.shards == 0) tell_of_threads(fitting);
    auto why = node_->prepare_streams(free_bytes(config_.data_dir));
    const bool pins = pins_threads(config_, node_->shards(), core_count, cgroup);
    read_consumer_floors();
    if (why.empty()) why = start_threads(pins ? cores : std::vector<int>{});
    if (notices_) notices_->drain(kNoticesOfStart);
    return why;
  }

  [[nodiscard]] std::uint16_t port() const override { return port_; }
  [[nodiscard]] NodeId node() const override { return node_->node(); }
  [[nodiscard]] std::uint32_t groups() const override { return groups_; }
  [[nodiscard]] std::uint32_t shards() const override { return node_->shards(); }

  [[nodiscard]] std::expected<std::unique_ptr<LocalClient>, std::string> local_client(
      const LocalOptions& options, LocalEvents& events) override {
    return make_local_client(options, shards_, events);
  }

  [[nodiscard]] std::shared_ptr<ListenerHost> listener_host() override {
    if (is_copy()) return nullptr;
    const Shard::Options shared = node_->shard_options(ShardId(0));
    return std::make_shared<listener::NodeHost>(
        listener::NodeHost::Node{.id = node_->node(),
                                 .cluster_name = shared.identity.cluster_name,
                                 .tls_dir = tls_dir_,
                                 .port = port_,
                                 .access = shared.access.node,
                                 .board = {shared.node, &shared.node->listeners},
                                 .active_features = {shared.node, &shared.node->active_features}});
  }

  [[nodiscard]] Result<Figures> figures(std::uint32_t timeout_ms) override {
    if (is_copy()) return fail(Errc::kShuttingDown);
    std::vector<std::shared_ptr<shard::Mailbox>> mailboxes;
    for (const std::lock_guard lock(mutex_); Shard * shard : running_) {
      if (shard == nullptr) return fail(Errc::kShuttingDown);
      mailboxes.push_back(shard->share_mailbox());
    }
    return gather_figures(mailboxes, timeout_ms);
  }

  [[nodiscard]] bool prepare_stop() override {
    if (is_copy()) return true;
    const std::lock_guard lock(mutex_);
    if (stop_asked_ || std::ranges::count(running_, nullptr) > 0) return true;
    const std::shared_ptr<shard::NodeFacts> facts = node_->shard_options(ShardId(0)).node;
    shard::VitalsBoard& board = facts->vitals;
    if (!board.is_asked_to_stop()) {
      board.set_asked_to_stop();
      for (Shard* shard : running_) shard->mailbox().waker().wake();
    }
    return board.may_stop();
  }

  void request_stop() override {
    if (is_copy()) return;
    const std::lock_guard lock(mutex_);
    stop_asked_ = true;
    changed_.notify_all();
    for (Shard* shard : running_) {
      if (shard != nullptr) shard->mailbox().request_stop();
    }
  }

  [[nodiscard]] std::string wait() override {
    if (is_copy()) return {};
    for (auto& thread : threads_) {
      if (thread.joinable()) thread.join();
    }
    if (marker_.joinable()) {
      request_stop();
      marker_.join();
      mark_clean_stop();
    }
    floor_reader_.reset();
    if (node_) node_->stop_access();
    if (notices_) notices_->drain(kNoticesOfEnd);
    const std::lock_guard lock(mutex_);
    return failure_;
  }

  [[nodiscard]] bool ping() override {
    if (is_copy()) return false;
    const std::lock_guard lock(mutex_);
    bool have_answered = true;
    for (Shard* shard : running_) have_answered &= shard == nullptr || shard->mailbox().ping();
    return have_answered;
  }

 private:
  /// What the program writes next comes behind the notices, unless on_notice is slow.
  static constexpr std::chrono::milliseconds kNoticesOfStart{100}, kNoticesOfEnd{1000};

  std::shared_ptr<StateHost> state_host() override { return is_copy() ? nullptr : owners_share_; }
  io::Backend io_backend() const override { return io::backend_of(*io_); }
  const Config& config() const override { return config_; }
  void await_notices() override {
    if (notices_) notices_->drain(kNoticesOfEnd);
  }
  std::shared_ptr<shard::Mailbox> mailbox_of(GroupId group) override {
    const std::lock_guard lock(mutex_);
    Shard* const shard = running_[group.value() % running_.size()];
    return shard != nullptr ? shard->share_mailbox() : nullptr;
  }

  /// True in a child process: it has a copy of this object, but none of the threads.
  [[nodiscard]] bool is_copy() const { return ::getpid() != process_; }
  /// Lets go of a copy. Whatever would be closed, joined or unlocked here belongs to the parent.
  void forget() {
    for (std::thread& thread : threads_) thread.detach();
    if (marker_.joinable()) marker_.detach();
    (void)floor_reader_.release();
    (void)notices_.release();
    (void)node_.release();
    (void)directories_.release();
    (void)io_.release();
  }

  /// The file `admission` exposes an old copy of the first directory to the other nodes, but not
  /// one of an extra directory. So the marks age as fast as that file does.
  void keep_marking() {
    pthread_setname_np(pthread_self(), "marks");
    const std::chrono::milliseconds period(std::uint64_t{shard::kIncarnationTimeouts} *
                                           config_.election_timeout_ms);
    std::unique_lock lock(mutex_);
    while (!changed_.wait_for(lock, period, [this] { return stop_asked_; })) {
      lock.unlock();
      if (const std::string why = directories_->step_marks(); !why.empty()) fail_with(why);
      lock.lock();
    }
  }

  void read_consumer_floors() {
    const std::shared_ptr<shard::NodeFacts> facts = node_->shard_options(ShardId(0)).node;
    floor_reader_ = std::make_unique<FloorReader>(
        std::shared_ptr<upkeep::ConsumerFloors>(facts, &facts->consumer_floors),
        [this] { return listener_host()->client_options(); });
  }

  void fail_with(const std::string& why) {
    if (const std::lock_guard lock(mutex_); failure_.empty()) failure_ = why;
    request_stop();
  }

  /// A copy of one directory from the time of this run is an old one from now on. After a failure
  /// it writes nothing, because a disk may hang.
  void mark_clean_stop() {
    if (const std::lock_guard lock(mutex_); !failure_.empty()) return;
    std::string why = directories_->advance_marks();
    const std::lock_guard lock(mutex_);
    failure_ = std::move(why);
  }

  /// A directory keeps its number unless another is asked for: the change copies all its logs.
  void tell_of_threads(const DefaultShards& fitting) const {
    if (!config_.on_notice) return;
    const std::uint32_t count = node_->shards();
    std::string text = "runs " + std::to_string(count) + (count == 1 ? " thread, " : " threads, ");
    if (count == fitting.count) {
      text += fitting.reason;
    } else {
      text += "as its data directory has; a new node would get --shards " +
              std::to_string(fitting.count) + ", " + fitting.reason;
    }
    Notice notice(count > fitting.count ? Notice::Level::kWarning : Notice::Level::kInfo, "threads",
                  text);
    notice.numbers = {{"shards", count}, {"fitting", fitting.count}};
    config_.on_notice(notice);
  }

  /// Empty, or the limit that is too low. A new directory would keep its number of shards, so it is
  /// not made if they are too many. How many an old one has is known later.
  [[nodiscard]] std::string problem_before_open(std::uint32_t shards_default) const {
    std::error_code unknown;
    const std::filesystem::path data_dir = config_.data_dir;
    const bool is_new = !std::filesystem::exists(data_dir / "identity.a", unknown) &&
                        !std::filesystem::exists(data_dir / "identity.b", unknown);
    const std::uint32_t shards =
        config_.shards != 0 ? config_.shards : (is_new ? shards_default : 1);
    const ProcessLimits limits = process_limits();
    if (auto why = memory_problem(config_, shards, limits); !why.empty() || !is_new) return why;
    const std::size_t peers = config_.peers.empty() ? 0 : config_.peers.size() - 1;
    const auto connections = connections_within(config_, shards, peers, limits);
    return connections ? "" : connections.error();
  }

  /// Empty, or the limit that is too low. Keeps descriptors for segments and other nodes.
  std::string check_resources() {
    ProcessLimits limits = process_limits();
    limits.descriptors_used += node_->shards() * descriptors_beyond_a_ring(*io_);
    if (auto why = memory_problem(config_, node_->shards(), limits); !why.empty()) return why;
    const auto connections =
        connections_within(config_, node_->shards(), node_->other_members(), limits);
    if (!connections) return connections.error();
    if (*connections < config_.connections_max && config_.on_notice) {
      Notice notice(Notice::Level::kWarning, "few_descriptors",
                    "this process may open " + std::to_string(limits.descriptors) +
                        " files, so each thread takes " + std::to_string(*connections) +
                        " connections and not " + std::to_string(config_.connections_max) +
                        " (--connections-max): raise the limit (ulimit -n, LimitNOFILE=)");
      notice.numbers = {{"descriptors", limits.descriptors}, {"connections", *connections}};
      config_.on_notice(notice);
    }
    connections_max_ = *connections;
    return {};
  }

  std::string start_threads(const std::vector<int>& cores) {
    const auto folders = storage::shard_directories(config_.data_dir, node_->identity());
    filesystems_ = Filesystems(config_.data_dir, folders);
    const auto shared = node_->shard_options(ShardId(0)).node;
    shared->room.shards_elsewhere = filesystems_.shards_elsewhere();
    filesystems_.count_as_free(
        [shared](std::uint32_t device) { return shared->disks[device].reclaimable_bytes.load(); });
    // Version 0.1.0, or a careless copy, has left the logs readable for all users of the machine.
    std::error_code of_another_user;
    for (const std::string& folder : folders) {
      std::filesystem::permissions(folder, std::filesystem::perms::others_all,
                                   std::filesystem::perm_options::remove, of_another_user);
    }
    running_.assign(node_->shards(), nullptr);
    shards_->ios.resize(node_->shards());
    shards_->node = {.cluster = cluster_id_of(config_.cluster_name),
                     .groups = groups_,
                     .shards = node_->shards(),
                     .batch_bytes_max = config_.batch_bytes_max};
    for (std::uint32_t i = 0; i < node_->shards(); ++i) {
      const int core = cores.empty() ? -1 : cores[(config_.first_core + i) % cores.size()];
      threads_.emplace_back([this, i, core] { run_shard(ShardId(i), core); });
    }
    std::unique_lock lock(mutex_);
    changed_.wait(lock, [this] { return opened_ + not_opened_ == node_->shards(); });
    if (not_opened_ == 0) failure_ = node_->begin_listening();
    if (failure_.empty()) {
      all_open_ = true;
      if (directories_->count() > 1) marker_ = std::thread([this] { keep_marking(); });
    } else {
      stop_asked_ = true;
      start_has_failed_ = true;
    }
    changed_.notify_all();
    const std::string why = failure_;
    lock.unlock();
    if (!why.empty()) (void)wait();
    return why;
  }

  /// A shard's thread: its ring, its shard, its loop.
  void run_shard(ShardId id, int core) {
    if (core >= 0) pin_this_thread(core);
    pthread_setname_np(pthread_self(), ("shard-" + std::to_string(id.value())).c_str());
    int error = 0;
    const std::uint64_t busy_poll_ns = std::uint64_t{config_.busy_poll_us} * 1'000;
    auto made = io::make_io(
        {.busy_poll_ns = busy_poll_ns, .backend = backend_of_shards(config_, *io_)}, error);
    if (!made) return not_opened(io::explain_io_error(error));
    if (io::backend_of(**made) != io::backend_of(*io_) && config_.on_notice)
      config_.on_notice(epoll_notice(error));
    auto io = std::move(*made);
    auto opened = Shard::open(*io, shard_options(id));
    if (!opened) return not_opened(opened.error());
    std::unique_ptr<Shard> shard = std::move(*opened);
    {
      std::unique_lock lock(mutex_);
      running_[id.value()] = shard.get();
      shards_->ios[id.value()] = io.get();
      ++opened_;
      changed_.notify_all();
      // Shard 0 passes connections to the others, so all shards must be open first.
      changed_.wait(lock, [this] { return all_open_ || stop_asked_; });
      if (stop_asked_) shard->mailbox().request_stop();
    }
    shard->run();
    {
      const std::lock_guard lock(mutex_);
      running_[id.value()] = nullptr;
    }
    shard.reset();
  }

  void not_opened(const std::string& why) {
    const std::lock_guard lock(mutex_);
    if (failure_.empty()) failure_ = why;
    ++not_opened_;
    changed_.notify_all();
  }

  Shard::Options shard_options(ShardId id) {
    Shard::Options options = node_->shard_options(id);
    options.port = port_;
    options.tls_dir = tls_dir_;
    options.config.connections_max = connections_max_;
    options.config.tail_bytes = config_.tail_bytes;
    options.config.compaction_threads = config_.compaction_threads;
    if (options.on_notice) {
      // After a failed start the open shards run only to stop, but a tick may come first.
      options.on_notice = [this](const Notice& notice) {
        if (!start_has_failed_ || notice.level == Notice::Level::kError) config_.on_notice(notice);
      };
    }
    options.hand_over = [this](ShardId to, net::Connection::Moved moved) {
      const std::lock_guard lock(mutex_);
      Shard* const shard = running_[to.value()];
      if (shard == nullptr || !shard->mailbox().hand_over(moved)) io_->close(moved.socket);
    };
    options.on_members = [this](const shard::Mailbox::News& news) {
      groups_ = std::max(groups_.load(), news.groups);
      const std::lock_guard lock(mutex_);
      for (Shard* shard : running_) {
        if (shard != nullptr) shard->mailbox().tell(news);
      }
    };
    describe_disk(id, options);
    options.node_figures = [this, id, start_ns = io_->wall_ns()](Figures& figures) {
      figures.add(Figure::kStartNs, start_ns);
      // The maxima over several shards could be the figures of two different disks.
      if (id == ShardId(0)) add_disk_figures(figures);
    };
    options.on_failure = [this](const std::string& why) { fail_with(why); };
    return options;
  }

  void describe_disk(ShardId id, Shard::Options& options) {
    options.device = filesystems_.device_of(id);
    options.disk_percent = [this, id] { return filesystems_.space_of(id).used_percent(); };
    options.disk_space = [this, id] { return to_wire(filesystems_.space_of(id)); };
    options.node_space = [this] { return to_wire(filesystems_.for_planner()); };
    options.on_full_disk = [this, device = options.device] {
      const std::lock_guard lock(mutex_);
      for (std::uint32_t i = 0; i < running_.size(); ++i) {
        if (running_[i] != nullptr && filesystems_.device_of(ShardId(i)) == device)
          running_[i]->mailbox().want_space();
      }
    };
    if (directories_->count() == 1) return;
    options.directory_number = directories_->number_of(options.identity.stream_of(id));
    options.directory_path = directories_->paths()[options.directory_number];
    if (!options.on_notice) return;
    options.on_notice = [tell = options.on_notice, path = options.directory_path](Notice notice) {
      if (notice.event.starts_with("disk_")) notice.text += " (data directory " + path + ")";
      tell(notice);
    };
  }

  void add_disk_figures(Figures& figures) const {
    if (const Space fullest = filesystems_.fullest(); fullest.size_bytes != 0) {
      figures.add(Figure::kDiskFreeBytes, fullest.free_bytes);
      figures.add(Figure::kDiskBytes, fullest.size_bytes);
    }
    if (directories_->count() == 1) return;
    for (std::uint32_t number = 0; number < directories_->count(); ++number) {
      const Space space = space_at(directories_->paths()[number]);
      figures.add(Figure::kDirectoryFreeBytes, space.free_bytes, number);
      figures.add(Figure::kDirectoryBytes, space.size_bytes, number);
    }
  }

  std::shared_ptr<EngineImpl> owners_share_;
  const pid_t process_ = ::getpid();
  Config config_;
  std::string tls_dir_;                    // absolute
  std::unique_ptr<NoticeThread> notices_;  // nullptr: nobody wants them
  std::unique_ptr<io::Io> io_;             // of the starting thread
  std::unique_ptr<shard::DataDirectories> directories_;
  std::unique_ptr<shard::NodeStart> node_;
  Filesystems filesystems_;
  std::uint16_t port_ = 0;
  std::uint32_t connections_max_ = 0;  // of each shard: as many as the process may open
  std::vector<std::thread> threads_;
  std::thread marker_;  // only with several data directories
  std::unique_ptr<FloorReader> floor_reader_;

  const std::shared_ptr<Shards> shards_ = std::make_shared<Shards>();
  std::atomic<std::uint32_t>& groups_ = shards_->groups;
  std::vector<Shard*>& running_ = shards_->running;
  std::mutex& mutex_ = shards_->mutex;
  std::condition_variable changed_;
  std::uint32_t opened_ = 0, not_opened_ = 0;
  bool all_open_ = false;
  bool stop_asked_ = false;
  std::atomic<bool> start_has_failed_ = false;
  std::string failure_;
};

}  // namespace

std::expected<std::unique_ptr<Engine>, std::string> Engine::start(const Config& config) {
  if (auto why = config.problem(); !why.empty()) return std::unexpected(std::move(why));
  auto engine = EngineImpl::make(config);
  if (auto why = engine->start(); !why.empty()) return std::unexpected(std::move(why));
  return engine;
}

}  // namespace sluice
