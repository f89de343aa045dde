#include "tools/listeners/redis/sentinel/sentinel.h"

#include <pthread.h>

#include <future>
#include <map>
#include <set>

#include "tools/listeners/common/port.h"
#include "tools/listeners/common/sockets.h"
#include "tools/listeners/redis/error.h"
#include "tools/listeners/redis/sentinel/connection.h"
#include "tools/listeners/redis/sentinel/probe.h"

namespace sluice::redis::sentinel {
namespace {

using listeners::kMsNs;

constexpr std::uint64_t kTickNs = 100 * kMsNs;
/// One PING serves all questions of this time.
constexpr std::uint64_t kFreshNs = 100 * kMsNs;
/// A question waits for a primary, because some clients ask only a few times. Ruby's gives up on a
/// reply after a second.
constexpr std::uint64_t kQuestionNsMax = 700 * kMsNs;
/// Clients whose connections were closed find their way first. A message at that moment would end
/// an ioredis permanently. Only the clients of a machine that is silent need it.
constexpr std::uint64_t kSwitchDelayNs = 1000 * kMsNs;
/// Redis' `timeout` must not close the kept connection.
constexpr std::uint64_t kPingIntervalNs = 500 * kMsNs;

std::string local_host(io::Handle socket) {
  Address address{.size = sizeof(sockaddr_storage)};
  ::getsockname(static_cast<int>(socket), reinterpret_cast<sockaddr*>(&address.storage),
                &address.size);
  std::string host = address.text();
  host.erase(host.rfind(':'));
  if (host.starts_with('[')) host = host.substr(1, host.size() - 2);
  constexpr std::string_view kMapped = "::ffff:";
  return host.starts_with(kMapped) && host.contains('.') ? host.substr(kMapped.size()) : host;
}

}  // namespace

/// All of it runs on the port's thread.
class Sentinel::Worker final : private Connection::Owner {
 public:
  Worker(io::Io& io, const Options& options)
      : options_(options),
        loop_(io),
        ports_(loop_,
               {options.connections_max,
                [](std::size_t) {
                  return "all connection slots are taken: raise maxclients, or the limit of open "
                         "files";
                },
                "it was idle, and a new client needs its slot: raise maxclients"},
               {"redis_refused", "refuses Sentinel's client at", options.on_notice}),
        probe_(
            options.admit,
            [this](bool serves) { loop_.mailbox()->post([this, serves] { on_probe(serves); }); }),
        silence_check_(options.address_of, [this](NodeId node, bool is_silent) {
          loop_.mailbox()->post([this, node, is_silent] { on_checked(node, is_silent); });
        }) {}

  /// Any thread may call the result.
  [[nodiscard]] std::function<void()> stopper() {
    return [this, mailbox = loop_.mailbox()] { mailbox->post([this] { stops_ = true; }); };
  }

  void run(io::Handle socket) {
    ports_.add(socket, [this](std::uint64_t id, io::Handle client) { return make(id, client); });
    while (true) {
      loop_.run_jobs();
      if (stops_) break;
      while (ports_.settle([this](std::uint64_t id) { on_state(id, false, false); })) {
      }
      loop_.wait();
    }
    loop_.mailbox()->close();
    ports_.stop();
    loop_.end();
  }

 private:
  std::unique_ptr<Connection> make(std::uint64_t id, io::Handle client) {
    Place master = options_.master;
    if (master.host.empty()) master.host = local_host(client);
    const auto others = [this] {
      std::vector<Place> places;
      for (const NodeId node : nodes_up()) {
        if (options_.others.contains(node)) places.push_back(options_.others.at(node));
      }
      return places;
    };
    return std::make_unique<Connection>(loop_.io(), static_cast<Owner&>(*this), id, client,
                                        options_.cipher ? options_.cipher() : nullptr,
                                        Session(options_.name, std::move(master), others));
  }

  [[nodiscard]] std::set<NodeId> nodes_up() const {
    const std::vector<NodeId> nodes = options_.connected_nodes();
    return {nodes.begin(), nodes.end()};
  }

  void touch(std::uint64_t id) override { ports_.touch(id); }
  void on_refusal(std::string_view address, std::string_view why) override {
    ports_.note_refusal(address, why);
  }

  Verdict verdict(std::uint64_t waited_ns) const override {
    if (serves_ && loop_.now_ns() - served_at_ns_ < kFreshNs) return Verdict::kServes;
    return waited_ns >= kQuestionNsMax ? Verdict::kDown : Verdict::kUnknown;
  }

  void on_state(std::uint64_t id, bool awaits_verdict, bool is_subscriber) override {
    if (!awaits_verdict) waiting_.erase(id);
    if (!is_subscriber) {
      subscribers_.erase(id);
      untold_.erase(id);
    }
    const bool is_new_question = awaits_verdict && waiting_.insert(id).second;
    const bool is_new_subscriber = is_subscriber && subscribers_.insert(id).second;
    probe_.keep_connection(!subscribers_.empty());
    if (!is_new_question && !is_new_subscriber) return;
    ask_probe();
    if (std::exchange(ticks_, true)) return;
    known_nodes_ = nodes_up();
    suspects_.clear();
    loop_.at(loop_.now_ns() + kTickNs, [this] { tick(); });
  }

  void ask_probe() {
    if (unserved_since_ns_ == 0) unserved_since_ns_ = loop_.now_ns();
    probe_.ask();
  }

  /// Each change of the primary closes the probe's connection.
  void on_probe(bool serves) {
    const bool served = std::exchange(serves_, serves);
    if (served && !serves) untold_ = subscribers_;
    if (!serves) return;
    if (!served) tell_at_ns_ = loop_.now_ns() + kSwitchDelayNs;
    served_at_ns_ = loop_.now_ns();
    unserved_since_ns_ = 0;
    for (const std::uint64_t id : waiting_) touch(id);
  }

  /// An idle port has no ticks, and sends no PING.
  void tick() {
    const std::uint64_t now_ns = loop_.now_ns();
    ticks_ = !waiting_.empty() || !subscribers_.empty();
    if (!ticks_) {
      unserved_since_ns_ = 0;
      serves_ = false;
      return;
    }
    loop_.at(now_ns + kTickNs, [this] { tick(); });
    if (!waiting_.empty() || !serves_ || now_ns - served_at_ns_ >= kPingIntervalNs) ask_probe();
    for (const std::uint64_t id : waiting_) touch(id);
    if (serves_ && now_ns >= tell_at_ns_) {
      tell(std::exchange(untold_, {}),
           [](const Session& session, std::string& out) { session.tell_switch(out); });
    }
    follow_nodes();
    if (unserved_since_ns_ != 0 && now_ns - unserved_since_ns_ >= options_.timeout_ms * kMsNs)
      send_subscribers_away();
  }

  void follow_nodes() {
    const std::set<NodeId> before = std::exchange(known_nodes_, nodes_up());
    for (const NodeId node : before) {
      if (known_nodes_.contains(node)) continue;
      suspects_[node] = subscribers_;
      silence_check_.ask(node);
    }
    for (const NodeId node : known_nodes_) {
      suspects_.erase(node);
      if (before.contains(node) || !options_.others.contains(node)) continue;
      tell(subscribers_, [&](const Session& session, std::string& out) {
        session.tell_sentinel(options_.others.at(node), out);
      });
    }
  }

  /// No node knows which subscribers use the silent one, so all of them are told. A node that has
  /// ended causes no message: a client that reconnects repeats its unanswered commands.
  void on_checked(NodeId node, bool is_silent) {
    const auto suspect = suspects_.extract(node);
    if (!suspect || !is_silent) return;
    for (const std::uint64_t id : suspect.mapped()) {
      if (subscribers_.contains(id)) untold_.insert(id);
    }
  }

  /// node-redis asks another Sentinel only when its subscription ends.
  void send_subscribers_away() {
    unserved_since_ns_ = 0;
    tell(subscribers_, [](const Session& session, std::string& out) { session.tell_down(out); });
    for (const std::uint64_t id : subscribers_) ports_.connections().at(id)->finish();
  }

  void tell(const std::set<std::uint64_t>& ids,
            const std::function<void(const Session&, std::string&)>& write) {
    for (const std::uint64_t id : ids) {
      Connection& connection = *ports_.connections().at(id);
      std::string messages;
      write(connection.session(), messages);
      connection.send(messages);
    }
  }

  const Options& options_;
  listeners::Loop loop_;
  listeners::Ports<Connection> ports_;
  std::set<std::uint64_t> waiting_, subscribers_;
  std::set<std::uint64_t>
      untold_;  // subscribers from before the loss of a primary, or of a silent node
  std::set<NodeId> known_nodes_;
  std::map<NodeId, std::set<std::uint64_t>> suspects_;  // lost nodes, and the subscribers of then
  std::uint64_t served_at_ns_ = 0, tell_at_ns_ = 0;
  std::uint64_t unserved_since_ns_ = 0;  // of the first PING without a success; 0: there is none
  bool serves_ = false, ticks_ = false, stops_ = false;
  Probe probe_;
  SilenceCheck silence_check_;
};

// An Io belongs to the thread that makes it.
Sentinel::Sentinel(const Config& config, Options options) : options_(std::move(options)) {
  std::promise<void> started;
  std::future<void> start = started.get_future();
  thread_ = std::thread([this, &config, tell = std::move(started)]() mutable {
    ::pthread_setname_np(::pthread_self(), "redis-sentinel");
    std::unique_ptr<io::Io> io;
    std::unique_ptr<Worker> worker;
    io::Handle socket = io::Handle::kNone;
    try {
      auto made = listeners::make_loop_io(config, /*busy_poll_us=*/0);
      if (!made) throw Error(made.error());
      io = std::move(*made);
      worker = std::make_unique<Worker>(*io, options_);
      const auto opened = listeners::open_port(*io, options_.listen, "--redis-sentinel-listen");
      if (!opened) throw Error(opened.error());
      socket = *opened;
    } catch (const Error&) {
      return tell.set_exception(std::current_exception());
    }
    port_ = io->local_port(socket);
    stop_ = worker->stopper();
    tell.set_value();
    worker->run(socket);
  });
  try {
    start.get();
  } catch (const Error&) {
    thread_.join();
    throw;
  }
}

Sentinel::~Sentinel() {
  stop_();
  thread_.join();
}

}  // namespace sluice::redis::sentinel
