// Producers and consumers of Sluice's own client for peer_stream. Each has its own connections. The
// producers number their entries, like Kafka's idempotent ones, and the consumers read at the
// leaders.
#include <fmt/format.h>

#include <limits>
#include <optional>
#include <span>
#include <stdexcept>

#include "engine/client/client.h"
#include "engine/client/cursor.h"
#include "engine/io/make_io.h"
#include "perf/peers/stream.h"

namespace sluice::peers {
namespace {

constexpr std::uint32_t kTimeoutMs = 20'000;
constexpr std::uint8_t kLeaderRole = 3;
/// At most, in a batch.
constexpr std::uint32_t kHeaderBytes = 128, kEntryOverheadBytes = 8;

void check(Errc code, const char* what) {
  if (code != Errc::kOk) throw std::runtime_error(fmt::format("{}: {}", what, code_name(code)));
}

class NativeClients : public StreamClients, private client::Events {
 public:
  NativeClients(const StreamOptions& options, StreamCounts& counts)
      : options_(options),
        counts_(counts),
        sequences_(std::size_t{options.producers} * options.partitions, Sequence(1)),
        cursors_(options.partitions) {
    int error = 0;
    auto io = io::make_io({}, error);
    if (!io) throw std::runtime_error(io::explain_io_error(error));
    io_ = std::move(*io);
    while (producers_.size() < options.producers) add(producers_);
    while (consumers_.size() < options.consumers) add(consumers_);
    first_producer_ = 1 + io_->random() % (std::uint64_t{1} << 40);
    if (options.consumers > 0) start_consumers();
  }

  void send(std::uint32_t producer, std::uint32_t partition, std::string& value) override {
    Sequence& sequence = sequences_[std::size_t{producer} * options_.partitions + partition];
    for (std::uint32_t i = 0; i < options_.batch_records; ++i, sequence = sequence.next()) {
      producers_[producer]->append(0,
                                   {.group = GroupId(partition),
                                    .producer = ProducerId(first_producer_ + producer),
                                    .sequence = sequence,
                                    .timeout_ms = kTimeoutMs},
                                   std::as_bytes(std::span(value)));
    }
    producers_[producer]->flush();
  }

  void poll(std::uint64_t until_ns) override {
    if (!timer_.pending()) {
      io_->timer(timer_, timer_ns_ = until_ns);
    } else if (until_ns < timer_ns_) {
      io_->cancel(timer_);
    }
    io_->run_once();
    for (const std::uint32_t group : to_ask_) {
      client::Client& consumer = *consumers_[options_.consumer_of(group)];
      cursors_[group]->ask(consumer, group);
      consumer.flush();
    }
    to_ask_.clear();
  }

 private:
  using Clients = std::vector<std::unique_ptr<client::Client>>;

  void add(Clients& clients) {
    client::Options wanted;
    wanted.nodes = options_.servers;
    wanted.credentials.tls_dir = options_.tls_dir;
    wanted.batch_bytes_max =
        kHeaderBytes + options_.batch_records * (options_.record_bytes + kEntryOverheadBytes);
    std::string what;
    auto made = client::Client::make(wanted, *io_, *this, what);
    if (!made) throw std::runtime_error(what);
    clients.push_back(std::move(*made));
  }

  void start_consumers() {
    client::Client& first = *consumers_.front();
    for (std::size_t i = 0; i < options_.servers.size(); ++i) first.status_at(0, i, kTimeoutMs);
    for (first.flush(); first.pending() > 0;) io_->run_once();
    for (std::uint32_t group = 0; group < options_.partitions; ++group) {
      if (!cursors_[group]) throw std::runtime_error(fmt::format("group {} has no leader", group));
      to_ask_.push_back(group);
    }
  }

  void on_status(std::uint64_t, const client::NodeStatus& status) override {
    check(status.code, "a status");
    for (const client::GroupState& state : status.groups) {
      if (state.role != kLeaderRole || state.group.value() >= cursors_.size()) continue;
      cursors_[state.group.value()].emplace(client::CursorOptions{
          .group = state.group,
          .from = options_.producers > 0 ? state.commit_index.next() : state.first_index,
          .follow = true,
          .node = status.node,
          .count_max = std::numeric_limits<std::uint32_t>::max(),
          .timeout_ms = kTimeoutMs,
          .level = client::ReadLevel::kCommitted,
          .fail_if_trimmed = true});
    }
  }

  void on_append(std::uint64_t, const client::AppendOutcome& outcome) override {
    check(outcome.code, "an append");
    ++counts_.acknowledged;
  }

  void on_read(std::uint64_t group, const client::ReadOutcome& outcome) override {
    client::Cursor& cursor = *cursors_[group];
    std::uint64_t count = 0;
    for (const client::Entry& entry : cursor.take(outcome))
      count += !entry.internal && entry.data.size() == options_.record_bytes;
    if (cursor.state() == client::Cursor::State::kFailed) check(cursor.code(), "a read");
    counts_.consumed += count;
    to_ask_.push_back(static_cast<std::uint32_t>(group));
  }

  void on_timer(std::int32_t) {}

  const StreamOptions& options_;
  StreamCounts& counts_;
  io::Completion timer_{io::Completion::bind<&NativeClients::on_timer>(this)};
  std::uint64_t timer_ns_ = 0;
  std::unique_ptr<io::Io> io_;
  Clients producers_, consumers_;
  std::uint64_t first_producer_ = 0;
  std::vector<Sequence> sequences_;                     // by producer and group
  std::vector<std::optional<client::Cursor>> cursors_;  // by group
  std::vector<std::uint32_t> to_ask_;
};

}  // namespace

std::unique_ptr<StreamClients> native_clients(const StreamOptions& options, StreamCounts& counts) {
  return std::make_unique<NativeClients>(options, counts);
}

}  // namespace sluice::peers
