// A program on the headers of release 0.5.0 that its examples do not use. It embeds a node, appends
// as the owner of an epoch, and reads the log. Its argument is the data directory.

#include <sluice/client.h>
#include <sluice/cursor.h>
#include <sluice/engine.h>
#include <sluice/local_client.h>
#include <sluice/producer.h>
#include <sluice/uring_io.h>

#include <algorithm>
#include <atomic>
#include <cstdio>
#include <memory>
#include <string>
#include <vector>

namespace client = sluice::client;

namespace {

int fail(const std::string& what) {
  std::fprintf(stderr, "7d180d2: %s\n", what.c_str());
  return 1;
}

std::span<const std::byte> bytes_of(std::string_view text) {
  return std::as_bytes(std::span(text.data(), text.size()));
}

struct Local : sluice::LocalEvents {
  void on_append(std::uint64_t, const client::AppendOutcome& outcome) override { last = outcome; }
  void on_log_end(std::uint64_t, const client::LogEndOutcome& outcome) override { end = outcome; }
  client::AppendOutcome last;
  client::LogEndOutcome end;
};

void settle(sluice::LocalClient& inside) {
  inside.flush();
  while (inside.pending() > 0) {
    if (inside.poll() == 0) inside.wait(1000);
  }
}

/// Appends with the network client and reads everything back.
class Reader : public client::Events {
 public:
  enum Tag : std::uint64_t { kBegin, kAppend, kRead, kStatus };

  explicit Reader(client::Client*& own)
      : client_(own), producer_({.needs_epochs = true}, [] { return std::uint64_t{77}; }) {}

  void begin() { producer_.begin(*client_, kBegin); }
  void on_append(std::uint64_t tag, const client::AppendOutcome& outcome) override {
    if (tag == kBegin) {
      producer_.take_begin(outcome);
      if (producer_.state() == client::Producer::State::kOpen) {
        producer_.append(*client_, kAppend, bytes_of("numbered"));
      } else if (producer_.can_begin()) {
        producer_.begin(*client_, kBegin);
      } else {
        failed = sluice::code_name(producer_.code());
      }
      return;
    }
    producer_.take(outcome);
    if (outcome.status != client::Status::kOk) failed = sluice::code_name(outcome.code);
    cursor_.ask(*client_, kRead);
  }
  void on_read(std::uint64_t, const client::ReadOutcome& outcome) override {
    for (const client::Entry& entry : cursor_.take(outcome)) {
      if (!entry.internal) {
        lines.emplace_back(reinterpret_cast<const char*>(entry.data.data()), entry.data.size());
      }
    }
    if (cursor_.state() == client::Cursor::State::kMore) return cursor_.ask(*client_, kRead);
    if (cursor_.state() == client::Cursor::State::kFailed)
      failed = sluice::code_name(cursor_.code());
    client_->status_at(kStatus, 0, 1000);
  }
  void on_status(std::uint64_t, const client::NodeStatus& status) override {
    const client::NodeCounters& counters = status.counters;
    entries = status.reachable ? counters.entries_appended : 0;
    flushes = std::max(counters.flushes, std::uint64_t{1});
    for (const client::StageBucket& bucket : status.stages) {
      switch (bucket.stage) {
        case client::Stage::kDisk:
          disk_writes += bucket.count;
          break;
        default:
          break;
      }
    }
    done = true;
  }

  std::vector<std::string> lines;
  std::string failed;
  std::uint64_t entries = 0, flushes = 0, disk_writes = 0;
  bool done = false;

 private:
  client::Client*& client_;
  client::Producer producer_;
  client::Cursor cursor_{{.level = client::ReadLevel::kLinearizable}};
};

}  // namespace

int main(int count, char** arguments) {
  if (count != 2) return fail("usage: 7d180d2 DIRECTORY");
  std::atomic<int> warnings{0};
  sluice::Config config;
  config.node_id = sluice::NodeId(1);
  config.cluster_name = "orders";
  config.data_dir = arguments[1];
  config.listen = "127.0.0.1:0";
  config.peers = {{config.node_id, "127.0.0.1:1"}};
  config.shards = 1;
  config.pin = false;
  config.on_notice = [&warnings](const sluice::Notice& notice) {
    if (notice.level >= sluice::Notice::Level::kWarning) ++warnings;
    std::printf("%s\n", notice.line().c_str());
  };
  const auto engine = sluice::Engine::start(config);
  if (!engine) return fail(engine.error());
  if ((*engine)->node() != config.node_id || (*engine)->groups() != 1) return fail("node()");

  // In the process of the node.
  Local local;
  auto inside = (*engine)->local_client({.batches = 16}, local);
  if (!inside) return fail(inside.error());
  while (local.last.status != client::Status::kOk) {
    if ((*inside)->append(1, {}, bytes_of("first")) != sluice::Errc::kOk) return fail("append");
    settle(**inside);
  }
  const sluice::ProducerId owner(9);
  if ((*inside)->begin_epoch(2, {.producer = owner, .epoch = sluice::ProducerEpoch(1)}) !=
      sluice::Errc::kOk) {
    return fail("begin_epoch");
  }
  settle(**inside);
  if (local.last.status != client::Status::kOk) return fail("begin_epoch was refused");
  if ((*inside)->append_atomic(3, {.producer = owner, .epoch = sluice::ProducerEpoch(1)},
                               bytes_of("two"), 2) != sluice::Errc::kOk) {
    return fail("append_atomic");
  }
  settle(**inside);
  if ((*inside)->log_end(4, {.producer = owner, .with_epochs = true}) != sluice::Errc::kOk)
    return fail("log_end");
  settle(**inside);
  if (!local.end.producer || local.end.producer->next != sluice::Sequence(2))
    return fail("log_end()");

  // Over the network.
  int error = 0;
  const auto io = sluice::io::make_uring_io({}, error);
  if (!io) return fail(sluice::io::explain_uring_error(error));
  client::Client* own = nullptr;
  Reader reader(own);
  std::string what;
  const auto made = client::Client::make(
      {.nodes = {"127.0.0.1:" + std::to_string((*engine)->port())}, .cluster_name = "orders"}, **io,
      reader, what);
  if (!made) return fail(what);
  own = made->get();
  reader.begin();
  while (!reader.done && reader.failed.empty()) {
    own->flush();
    (*io)->run_once();
  }
  if (!reader.failed.empty()) return fail(reader.failed + std::string(own->last_refusal()));
  const std::vector<std::string> expected{"first", "two", "numbered"};
  if (reader.lines != expected) return fail("the log has other entries");
  if (reader.entries < 4 || reader.disk_writes == 0) return fail("status");
  if (warnings > 0) return fail("the node warns");
  std::puts("ok");
  return 0;
}
