#include "engine/client/client.h"

#include <algorithm>
#include <new>
#include <utility>

#include "engine/client/append_queue.h"
#include "engine/client/append_sender.h"
#include "engine/client/client_io.h"
#include "engine/client/connection.h"
#include "engine/client/constants.h"
#include "engine/client/login.h"
#include "engine/client/outbox.h"
#include "engine/client/requests.h"
#include "engine/client/router.h"
#include "engine/codec/codec.h"
#include "wire/address.h"
#include "wire/check.h"

namespace sluice::client {
namespace {

constexpr std::uint64_t kTickNs = 10'000'000;
/// A tick visits each open request and each busy lane, and most of them are in no cache. So many
/// of them get fewer ticks, as do the many clients of a crowded node.
constexpr std::uint64_t kTickNsPerVisit = 20'000;
constexpr std::uint64_t kTickNsMax = 50'000'000;
constexpr std::uint64_t kInflightBytesLeast = 64u << 10;

/// Gets the outcomes that nobody wants any more.
struct Nobody final : Events {
  void on_append(std::uint64_t, const AppendOutcome&) override {}
};

/// Ties the parts together: connections report to it, it passes on to whom it concerns, and at the
/// end of each handler lets the caller's code run.
///
/// This code may destroy the client. Then the object stays until its connections are closed, and
/// the caller hears nothing more.
class ClientImpl final : public Client, private Connection::Owner, private io::Tenant {
 public:
  ClientImpl(const Options& options, std::vector<io::Endpoint> endpoints, io::Io& io,
             Events& events, std::shared_ptr<Login> login)
      : io_(io),
        events_(&events),
        router_(options, std::move(endpoints), io_, *this, std::move(login)),
        batches_(options.inflight_bytes_max),
        sender_(io_, router_, batches_, to_pump_),
        appends_(options, io_, router_, batches_, sender_, outbox_),
        requests_(io_, router_, events_, to_pump_) {
    if (io.add_tenant(*this)) host_ = &io;
  }

  /// Instead of the destructor, if the owner of the client destroys it.
  static void operator delete(ClientImpl* client, std::destroying_delete_t) {
    if (client->host_ != nullptr) std::exchange(client->host_, nullptr)->remove_tenant(*client);
    if (client->handlers_ > 0) {
      client->abandoned_ = true;
      client->io_.add_orphan();
      client->end_quietly();
    } else {
      client->~ClientImpl();
      ::operator delete(client);
    }
  }

  ~ClientImpl() override {
    if (std::exchange(abandoned_, false)) io_.remove_orphan();
    leave_io();
  }

  void on_io_end() override {
    host_ = nullptr;
    leave_io();
  }

  /// Closes, and waits for the end of all operations. A second call does not use the Io.
  void leave_io() {
    end_quietly();
    // While the Io has an operation of the client, it would call an object that is gone. Without
    // any operation nothing is to be waited for: the process that owned the Io ended (simulator).
    while (!quiet() && io_.pending() > 0) {
      try {
        io_.run_once();
      } catch (...) {  // NOLINT(bugprone-empty-catch)
        // Of somebody else's handler. A destructor has nobody to tell.
      }
    }
  }

  void append(std::uint64_t tag, const AppendOptions& options,
              std::span<const std::byte> data) override {
    appends_.append(tag, options, data);
    keep_ticking();
  }

  void append_atomic(std::uint64_t tag, const AppendOptions& options,
                     std::span<const std::byte> payload, std::uint32_t records,
                     Codec codec) override {
    appends_.append_atomic(tag, options, payload, records, codec);
    keep_ticking();
  }

  void begin_epoch(std::uint64_t tag, const EpochOptions& options) override {
    requests_.begin_epoch(tag, options);
    keep_ticking();
  }

  void log_end(std::uint64_t tag, const LogEndOptions& options) override {
    requests_.log_end(tag, options);
    keep_ticking();
  }

  void change_tenure(std::uint64_t tag, const TenureOptions& options) override {
    requests_.change_tenure(tag, options);
    keep_ticking();
  }

  void keep_alive(std::uint64_t session) override {
    requests_.keep_alive(session);
    keep_ticking();
  }

  void trim_fenced(std::uint64_t tag, const FencedTrimOptions& options) override {
    requests_.trim_fenced(tag, options);
    keep_ticking();
  }

  void read(std::uint64_t tag, const ReadOptions& options) override {
    requests_.read(tag, options);
    keep_ticking();
  }

  void status(std::uint64_t tag, NodeId node, std::uint32_t timeout_ms) override {
    requests_.status(tag, node, kAnyAddress, timeout_ms);
    keep_ticking();
  }

  void status_of(std::uint64_t tag, const StatusOptions& options) override {
    requests_.status(
        tag, options.node, options.node != kNoNode ? kAnyAddress : options.address,
        options.timeout_ms,
        options.of_placement ? StatusJob::Topic::kPlacement : StatusJob::Topic::kGroups,
        options.groups);
    keep_ticking();
  }

  void figures(std::uint64_t tag, NodeId node, std::uint32_t timeout_ms) override {
    requests_.status(tag, node, kAnyAddress, timeout_ms, StatusJob::Topic::kFigures);
    keep_ticking();
  }

  void placement(std::uint64_t tag, NodeId node, std::uint32_t timeout_ms) override {
    requests_.status(tag, node, kAnyAddress, timeout_ms, StatusJob::Topic::kPlacement);
    keep_ticking();
  }

  void append_copies(std::uint64_t tag, GroupId group, std::span<const std::byte> batches,
                     std::uint32_t timeout_ms) override {
    requests_.append_copies(tag, group, batches, timeout_ms);
    keep_ticking();
  }

  void follow(std::uint64_t tag, const FollowRequest& request) override {
    requests_.follow(tag, request);
    keep_ticking();
  }

  void read_snapshot(std::uint64_t tag, const SnapshotOptions& options) override {
    requests_.read_snapshot(tag, options);
    keep_ticking();
  }

  void status_at(std::uint64_t tag, std::size_t address, std::uint32_t timeout_ms) override {
    requests_.status(tag, kNoNode, address, timeout_ms);
    keep_ticking();
  }

  void trim(std::uint64_t tag, GroupId group, Index first, std::uint32_t timeout_ms) override {
    requests_.trim(tag, group, first, timeout_ms);
    keep_ticking();
  }

  void set_retention(std::uint64_t tag, const RetentionOptions& options) override {
    requests_.set_retention(tag, options);
    keep_ticking();
  }

  void delete_group(std::uint64_t tag, GroupId group, std::uint32_t timeout_ms) override {
    requests_.delete_group(tag, group, timeout_ms);
    keep_ticking();
  }

  void transfer_leadership(std::uint64_t tag, const TransferOptions& options) override {
    requests_.transfer(tag, options);
    keep_ticking();
  }

  void members(std::uint64_t tag, const MembersOptions& options) override {
    requests_.members(tag, options);
    keep_ticking();
  }

  void keep_uncompressed(GroupId group) override {
    router_.group(group).compression = Codec::kNone;
  }

  void act_as(GroupId group, Sender sender) override { router_.group(group).sender = sender; }

  void access(std::uint64_t tag, const AccessOptions& options) override {
    requests_.access(tag, options);
    keep_ticking();
  }

  void flush() override {
    sender_.flush();
    pump_all();
    deliver_soon();
  }

  void accept_restored_cluster() override { router_.accept_restored_cluster(); }
  std::string_view last_refusal() const override { return router_.last_refusal(); }
  std::string_view why_invalid() const override { return router_.why_invalid(); }
  std::string_view cluster_name() const override { return router_.cluster_name(); }
  std::size_t entry_bytes_max() const override {
    return BatchBuilder::entry_bytes_for(router_.batch_bytes_max());
  }

  std::size_t pending() const override {
    return outbox_.expected() + outbox_.size() + requests_.open();
  }

  void close() override {
    if (closing_) return;
    closing_ = true;
    appends_.close();
    sender_.close();
    requests_.close();
    router_.stop();
    // An Io that has nothing of the client may be gone.
    if (tick_.pending()) io_.cancel(tick_);
    deliver_soon();
  }

  bool closed() const override { return closing_ && pending() == 0 && quiet(); }

 private:
  /// Counts the calls of the caller's code that have not returned.
  class Handling {
   public:
    explicit Handling(std::uint32_t& count) : count_(++count) {}
    ~Handling() { --count_; }
    Handling(const Handling&) = delete;
    Handling& operator=(const Handling&) = delete;

   private:
    std::uint32_t& count_;
  };

  /// Closes, and tells the caller nothing more.
  void end_quietly() {
    destroyed_ = true;
    events_ = &nobody_;
    close();
  }

  /// The Io has no operation of the client.
  [[nodiscard]] bool quiet() const {
    return router_.idle() && !tick_.pending() && !soon_.pending();
  }

  // Connection::Owner.

  void write_hello(Connection& connection, SendBuffer& out) override {
    router_.write_hello(connection, out);
  }

  Errc on_hello(Connection& connection, const wire::HelloReply& reply) override {
    return router_.on_hello(connection, reply);
  }

  void on_ready(Connection&) override { ways_changed_ = true; }

  bool on_frame(Connection& connection, const FrameView& frame) override {
    const Handling handling(handlers_);
    if (frame.kind == FrameKind::kClosing) {
      const Result<const wire::Closing*> closing = envelope_as<wire::Closing>(frame);
      if (!closing) return false;
      router_.note_refusal(connection, flatbuffers::GetStringView((*closing)->message()));
      if (static_cast<Errc>((*closing)->code()) == Errc::kShuttingDown)
        connection.lose(Errc::kShuttingDown);
      return false;  // nothing follows
    }
    if (frame.kind == FrameKind::kHelloReply) {
      const Result<const wire::HelloReply*> reply = envelope_as<wire::HelloReply>(frame);
      if (reply && !router_.learn_identity(connection, **reply)) {
        connection.lose(Errc::kWrongCluster);
        return false;
      }
      if (reply) router_.on_news(connection, **reply);
      ways_changed_ = true;
      return reply.has_value();
    }
    if (frame.kind != FrameKind::kClientAppendReply) return requests_.on_frame(connection, frame);
    const Result<const wire::ClientAppendReply*> reply =
        envelope_as<wire::ClientAppendReply>(frame);
    if (!reply) return false;
    requests_.on_append_reply(connection, **reply);
    return appends_.on_reply(connection, **reply);
  }

  /// Sends all that gathered for a connection, unless a send is under way.
  void pump(Connection& connection) override {
    SendBuffer* const out = connection.next_send();
    if (out == nullptr) return;
    requests_.fill(connection, *out);
    sender_.fill(connection, *out);
    connection.send();
  }

  void on_send_over(Connection& connection) override { sender_.on_send_over(connection); }

  void on_lost(Connection& connection, Errc why) override {
    router_.on_lost(connection, why);
    sender_.on_lost(connection, why);
    requests_.on_lost(connection);
    ways_changed_ = true;
  }

  void on_handler_end() override {
    if (ways_changed_) {
      ways_changed_ = false;
      requests_.retry_waiting();
      sender_.retry_waiting();
    }
    if (!destroyed_) {
      try {
        const Handling handling(handlers_);
        requests_.deliver();
        outbox_.deliver(events_);
      } catch (...) {
        end_handler();
        throw;
      }
    }
    end_handler();
  }

  /// The last step of each handler. Afterwards an abandoned client may be gone.
  void end_handler() {
    if (abandoned_ && quiet()) {
      delete this;
    } else if (!destroyed_) {
      go_on();
    }
  }

  /// Sends the entries that the caller appended in its handlers, with the waiting ones.
  void go_on() {
    pump_all();
    keep_ticking();
  }

  // Time.

  void on_tick(std::int32_t) {
    // After a pause of the process, the client reads the arrived answers before it checks time-outs
    // (S108). The next tick checks them, even if it is late.
    reads_first_ = io_.end_tick() && !reads_first_;
    if (!closing_ && !reads_first_) judge_time(io_.now_ns());
    on_handler_end();
  }

  void judge_time(std::uint64_t now_ns) {
    router_.check_time(now_ns);
    suspects_.clear();
    sender_.check_time(now_ns, suspects_);
    appends_.forget_idle_lanes(now_ns);
    requests_.expire(now_ns, suspects_);
    // A request timed out and nothing was heard meanwhile: half open, for all we know (S42).
    for (Connection* connection : suspects_) connection->lose(Errc::kConnectionLost);
    ways_changed_ = true;
  }

  void keep_ticking() {
    deliver_soon();
    if (tick_.pending() || closing_) return;
    if (pending() == 0) {
      reads_first_ = false;
      return;
    }
    const std::uint64_t visits = sender_.active_count() + requests_.open();
    io_.set_tick(tick_, sender_.is_in_crowd()
                            ? kTickNsMax
                            : std::clamp(visits * kTickNsPerVisit, kTickNs, kTickNsMax));
  }

  void on_soon(std::int32_t) { on_handler_end(); }

  /// Outcomes that came up outside of a handler wait for the next run_once().
  void deliver_soon() {
    if (destroyed_ || soon_.pending() || (outbox_.empty() && requests_.nothing_to_deliver()))
      return;
    io_.soon(soon_);
  }

  void pump_all() {
    while (!to_pump_.empty()) {
      Connection* const connection = to_pump_.back();
      to_pump_.pop_back();
      connection->pump_wanted = false;
      pump(*connection);
    }
  }

  ClientIo io_;
  Events* events_;
  Nobody nobody_;
  Outbox outbox_;
  std::vector<Connection*> to_pump_;
  Router router_;
  BatchPool batches_;
  AppendSender sender_;
  AppendQueue appends_;
  Requests requests_;
  std::vector<Connection*> suspects_;
  bool ways_changed_ = false;  // what waits for a route may find one
  bool closing_ = false;
  bool destroyed_ = false;  // the caller hears nothing any more
  bool abandoned_ = false;  // destroyed by its own handler: it goes when it is quiet
  std::uint32_t handlers_ = 0;
  io::Io* host_ = nullptr;    // while it has this client as a tenant
  bool reads_first_ = false;  // the last tick came after a rest and judged nothing
  io::Completion tick_{io::Completion::bind<&ClientImpl::on_tick>(this)};
  io::Completion soon_{io::Completion::bind<&ClientImpl::on_soon>(this)};
};

}  // namespace

// Only a class that was written before the function existed has none of its own.

void Client::append_atomic(std::uint64_t, const AppendOptions&, std::span<const std::byte>,
                           std::uint32_t, Codec) {
  SLUICE_CHECK(!"this class has no append_atomic()");
}
void Client::append_copies(std::uint64_t, GroupId, std::span<const std::byte>, std::uint32_t) {
  SLUICE_CHECK(!"this class has no append_copies()");
}
void Client::follow(std::uint64_t, const FollowRequest&) {
  SLUICE_CHECK(!"this class has no follow()");
}
void Client::read_snapshot(std::uint64_t, const SnapshotOptions&) {
  SLUICE_CHECK(!"this class has no read_snapshot()");
}
void Client::begin_epoch(std::uint64_t, const EpochOptions&) {
  SLUICE_CHECK(!"this class has no begin_epoch()");
}
void Client::log_end(std::uint64_t, const LogEndOptions&) {
  SLUICE_CHECK(!"this class has no log_end()");
}
void Client::change_tenure(std::uint64_t, const TenureOptions&) {
  SLUICE_CHECK(!"this class has no change_tenure()");
}
void Client::trim_fenced(std::uint64_t, const FencedTrimOptions&) {
  SLUICE_CHECK(!"this class has no trim_fenced()");
}
void Client::set_retention(std::uint64_t, const RetentionOptions&) {
  SLUICE_CHECK(!"this class has no set_retention()");
}
void Client::delete_group(std::uint64_t, GroupId, std::uint32_t) {
  SLUICE_CHECK(!"this class has no delete_group()");
}
void Client::transfer_leadership(std::uint64_t, const TransferOptions&) {
  SLUICE_CHECK(!"this class has no transfer_leadership()");
}
void Client::members(std::uint64_t, const MembersOptions&) {
  SLUICE_CHECK(!"this class has no members()");
}
void Client::access(std::uint64_t, const AccessOptions&) {
  SLUICE_CHECK(!"this class has no access()");
}

Result<std::unique_ptr<Client>> Client::make(Options options, io::Io& io, Events& events,
                                             std::string& what) {
  options.nodes = split_addresses(options.nodes);
  if (options.nodes.empty()) {
    what = "no address of a node given";
    return fail(Errc::kInvalidRequest);
  }
  if (const std::string_view why = codec::problem_with(options.compression); !why.empty()) {
    what = "compression: " + std::string(why);
    return fail(Errc::kInvalidRequest);
  }
  auto login = Login::open(options.credentials);
  if (!login) {
    what = login.error();
    return fail(Errc::kInvalidRequest);
  }
  std::vector<io::Endpoint> endpoints;
  std::string unresolved;
  bool any = false;
  const auto found = io.resolve_all(options.nodes, options.lookup_ms * kMillisecond);
  for (std::size_t i = 0; i < found.size(); ++i) {
    const Result<io::Endpoint>& endpoint = found[i];
    const bool may_resolve = endpoint || endpoint.error() == Errc::kTimeout;
    if (!may_resolve) unresolved += (unresolved.empty() ? "'" : ", '") + options.nodes[i] + "'";
    any |= may_resolve;
    // An empty endpoint keeps the place in the list: a node that cannot be reached (S63).
    endpoints.push_back(endpoint.value_or(io::Endpoint{}));
  }
  what = unresolved.empty() ? "" : "cannot resolve " + unresolved + ": HOST:PORT is wanted";
  if (!any) return fail(Errc::kInvalidRequest);
  options.batch_bytes_max =
      std::clamp(options.batch_bytes_max, kBatchBytesLeast, kBatchBytesMost) & ~7u;
  options.inflight_bytes_max = std::max(options.inflight_bytes_max, kInflightBytesLeast);
  return std::unique_ptr<Client>(
      std::make_unique<ClientImpl>(options, std::move(endpoints), io, events, std::move(*login)));
}

}  // namespace sluice::client
