// Clients that can see damage: producers that retry until they know, appends without a producer
// whose outcome is believed to the letter, readers at every node, trims, transfers of leaderships.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <unordered_map>
#include <vector>

#include "engine/client/client.h"
#include "engine/simulator/process.h"
#include "engine/simulator/shadow_log.h"
#include "tests/sim/writer.h"

namespace sluice::sim {

struct WorkloadOptions {
  std::size_t nodes = 3;
  std::uint32_t groups = 1;
  std::uint32_t producers = 2;       // of each client; each writes to one group
  std::uint32_t interval_us = 5000;  // between two bursts of a client
  std::uint32_t burst = 4;           // operations at most, at a time
  std::uint32_t entry_bytes_max = 200;
  std::uint32_t window = 32;  // a producer's entries without an outcome
  std::uint64_t operations_max = ~std::uint64_t{0};
  bool plain = true;  // appends without a producer
  bool named = true;  // of those, some to one node alone
  bool reads = true;
  bool trims = false;
  Retention retention{Retention::kAll, Retention::kAll};  // as the nodes are configured
  bool transfers = false;
  std::uint32_t writers = 0;  // of each client; those of the same number share an id
  Codec compression{};
};

class WorkloadClient final : public client::Events {
 public:
  WorkloadClient(World& world, Network& network, Machine& machine, ShadowLog& shadow,
                 WorkloadOptions options, std::vector<std::string> addresses);
  ~WorkloadClient() override;

  void start();
  /// No new entries; producers go on until they know what became of theirs.
  void drain() { draining_ = true; }
  /// The opposite of drain(). Without transfers: each election takes some blocks of a full disk,
  /// and segments are small here.
  void go_on() { draining_ = options_.transfers = false; }
  [[nodiscard]] bool drained() const;
  /// Reads everything that one node holds, and compares. `read_everything_done()` says when.
  void read_everything(NodeId node, std::function<bool(GroupId)> holds);
  [[nodiscard]] bool read_everything_done() const { return audit_.groups_left == 0; }
  void stop_reading() { audit_.groups_left = 0; }
  /// Trims every log to its end.
  void trim_everything() {
    for (std::uint32_t g = 0; g < options_.groups; ++g) trim_whole(GroupId(g));
  }
  void trim_whole(GroupId group) { trims_wanted_.insert(group); }
  /// Appends entries of this size to all groups in turns, as fast as they are taken. 0: no more.
  void fill_logs(std::uint32_t entry_bytes) { filler_bytes_ = entry_bytes; }
  /// Appends an entry to the group, again and again until one was acknowledged.
  void probe(GroupId group);
  [[nodiscard]] std::size_t probes_left() const { return probes_.size(); }
  /// What an operator asks about the members of the cluster. `then` gets the outcome, outside of
  /// the client.
  using OnMembers = std::function<void(const client::MembersOutcome&)>;
  void change_members(client::MembersOptions options, OnMembers then) {
    members_wanted_.push_back({std::move(options), std::move(then)});
  }
  /// Closes the client; its process ends.
  void close() { closing_ = true; }
  [[nodiscard]] bool ended() const { return !process_ || process_->ended(); }
  [[nodiscard]] Process* process() { return process_.get(); }
  [[nodiscard]] std::uint64_t operations() const { return operations_; }
  [[nodiscard]] std::string pending_text() const;

 private:
  struct Item {
    Uid uid = 0;
    std::uint64_t sequence = 0;
    std::uint32_t size_bytes = 0;
    enum class State : std::uint8_t { kToSend, kInFlight, kDone } state = State::kToSend;
    bool maybe = false;  // an earlier request with it may have entered the log
  };
  /// One writer of one group. After any outcome but ok it waits until everything that is in flight
  /// has an outcome, then appends again, in order, what is not acknowledged.
  struct Producer {
    ProducerId id;
    GroupId group;
    std::uint64_t next_sequence = 1;
    std::deque<Item> window;
    std::size_t in_flight = 0;
    bool again = false;
  };
  struct Session {  // of reads from any node
    Index from{1};
    Index commit_seen;
    bool busy = false;
  };
  struct Pending {
    enum class Kind : std::uint8_t {
      kPlain,
      kProducer,
      kRead,
      kNodeRead,
      kAudit,
      kTrim,
      kTransfer,
      kProbe,
      kFiller
    };
    Kind kind{};
    GroupId group;
    Uid uid = 0;
    std::size_t producer = 0;
    Index from{};
    std::uint64_t sequence = 0;
    std::uint32_t count = 0;
    NodeId node{};
    Index acknowledged{};  // of a linearizable read: what was when it was asked
  };
  struct Audit {
    NodeId node;
    std::uint32_t groups_left = 0;
    std::function<bool(GroupId)> holds{};  // other groups are read wherever the client finds them
  };

  void main(SimIo& io);
  void on_tick(std::int32_t result);
  void issue();
  void append_plain();
  void append_fillers();
  void append_as(std::size_t producer);
  void send_waiting(std::size_t producer);
  void read_session(GroupId group);
  void read_at_node();
  void audit_read(GroupId group, Index from);
  void trim();
  void trim(GroupId group, Index first);
  void change_retention();
  void transfer();
  void on_append(std::uint64_t tag, const client::AppendOutcome& outcome) override;
  void on_producer_outcome(const Pending& pending, const client::AppendOutcome& outcome);
  void on_read(std::uint64_t tag, const client::ReadOutcome& outcome) override;
  void on_trim(std::uint64_t tag, const client::TrimOutcome& outcome) override;
  void on_log_end(std::uint64_t tag, const client::LogEndOutcome& outcome) override;
  [[nodiscard]] Index draw_level(client::ReadOptions& options);
  void on_transfer(std::uint64_t tag, const client::TransferOutcome& outcome) override;
  void on_members(std::uint64_t tag, const client::MembersOutcome& outcome) override;
  [[nodiscard]] Writer& writer_of(std::uint64_t tag);
  void check_entries(const Pending& pending, const client::ReadOutcome& outcome);
  [[nodiscard]] std::uint64_t remember(Pending pending);
  [[nodiscard]] Pending take(std::uint64_t tag);
  [[nodiscard]] Uid next_uid();
  [[nodiscard]] std::span<const std::byte> payload(Uid uid, std::uint32_t size_bytes);
  [[nodiscard]] GroupId any_group();

  World& world_;
  Network& network_;
  Machine& machine_;
  ShadowLog& shadow_;
  WorkloadOptions options_;
  std::vector<std::string> addresses_;
  Random random_;
  std::unique_ptr<Process> process_;
  client::Client* client_ = nullptr;
  SimIo* io_ = nullptr;
  io::Completion tick_{io::Completion::bind<&WorkloadClient::on_tick>(this)};
  std::vector<Producer> producers_;
  std::vector<Writer> writers_;
  std::vector<Session> sessions_;
  std::unordered_map<std::uint64_t, Pending> pending_;
  std::vector<std::byte> buffer_;
  struct MembersJob {
    client::MembersOptions options;
    OnMembers then;
  };
  std::vector<MembersJob> members_wanted_;
  std::map<std::uint64_t, OnMembers> members_asked_;  // by tag
  Audit audit_;
  bool audit_wanted_ = false;
  std::map<GroupId, bool> probes_;  // still to be acknowledged; true: one is under way
  std::uint64_t next_tag_ = 1;
  std::uint64_t next_uid_ = 1;
  std::uint64_t operations_ = 0;
  bool draining_ = false;
  std::set<GroupId> trims_wanted_;
  std::uint32_t filler_bytes_ = 0, fillers_sent_ = 0, fillers_pending_ = 0;
  bool closing_ = false;
};

}  // namespace sluice::sim
