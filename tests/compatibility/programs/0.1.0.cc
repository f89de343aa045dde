// A program as the users of Sluice 0.1 (8933200) wrote it. It embeds a node, and it has a test
// double for the client. It stays as it is: what it does here must work with every later version.
//
// usage: 8933200 DIRECTORY
#include <cstdio>
#include <cstring>
#include <map>

#include "engine/engine.h"
#include "engine/io/uring_io.h"

using namespace sluice;

/// Keeps entries in memory, for the tests of this program.
class ClientInMemory : public client::Client {
 public:
  explicit ClientInMemory(client::Events& events) : events_(events) {}
  void append(std::uint64_t tag, const client::AppendOptions&,
              std::span<const std::byte> data) override {
    entries_.emplace_back(data.begin(), data.end());
    done_.push_back(tag);
  }
  void read(std::uint64_t, const client::ReadOptions&) override {}
  void status(std::uint64_t, NodeId, std::uint32_t) override {}
  void status_at(std::uint64_t, std::size_t, std::uint32_t) override {}
  void trim(std::uint64_t, GroupId, Index, std::uint32_t) override {}
  void flush() override {
    Index index(entries_.size() - done_.size());
    for (const std::uint64_t tag : std::exchange(done_, {})) {
      index = index.next();
      events_.on_append(tag, {.status = client::Status::kOk, .index = index, .term = Term(1)});
    }
  }
  [[nodiscard]] std::size_t pending() const override { return done_.size(); }
  void close() override { closed_ = true; }
  [[nodiscard]] bool closed() const override { return closed_; }

 private:
  client::Events& events_;
  std::vector<std::vector<std::byte>> entries_;
  std::vector<std::uint64_t> done_;
  bool closed_ = false;
};

struct Outcomes : client::Events {
  void on_append(std::uint64_t tag, const client::AppendOutcome& outcome) override {
    appended[tag] = outcome;
  }
  void on_read(std::uint64_t, const client::ReadOutcome& outcome) override {
    code = outcome.code;
    for (const client::Entry& entry : outcome.entries) {
      if (!entry.internal)
        text.assign(reinterpret_cast<const char*>(entry.data.data()), entry.data.size());
    }
    answered = true;
  }
  void on_status(std::uint64_t, const client::NodeStatus& status) override {
    entries = status.counters.entries_appended();
    written = status.counters.bytes_written() + status.counters.chunks_written();
    for (const auto& bucket : status.stages) {
      if (bucket.stage() == wire::Stage::Disk) disk_writes += bucket.count();
    }
    first_stage = status.stages.empty() ? "" : wire::EnumNameStage(status.stages[0].stage());
    answered = true;
  }
  void on_trim(std::uint64_t, const client::TrimOutcome& outcome) override {
    code = outcome.code;
    answered = true;
  }
  std::map<std::uint64_t, client::AppendOutcome> appended;
  Errc code = Errc::kOk;
  std::string text, first_stage;
  std::uint64_t entries = 0, written = 0, disk_writes = 0;
  bool answered = false;
};

struct Local : LocalEvents {
  void on_append(std::uint64_t, const client::AppendOutcome& outcome) override { last = outcome; }
  client::AppendOutcome last;
};

static std::span<const std::byte> bytes_of(std::string_view text) {
  return std::as_bytes(std::span(text.data(), text.size()));
}

static int fail(const std::string& what) {
  std::fprintf(stderr, "8933200: %s\n", what.c_str());
  return 1;
}

int main(int count, char** arguments) {
  if (count != 2) return fail("usage: 8933200 DIRECTORY");
  std::function<void(const std::string&)> log = [](const std::string& line) {
    std::printf("node: %s\n", line.c_str());
  };
  Config config{.node_id = NodeId(1),
                .cluster_name = "queue",
                .data_dir = arguments[1],
                .listen = "127.0.0.1:0",
                .peers = {{NodeId(1), "127.0.0.1:1"}},
                .trusted_again = {NodeId(2)},
                .groups = 1,
                .shards = 1,
                .pin = false};
  config.on_notice = log;
  auto engine = Engine::start(config);
  if (!engine) return fail(engine.error());

  // In the process of the node. Until it has elected itself, it refuses.
  Local local;
  auto inside = (*engine)->local_client({}, local);
  if (!inside) return fail(inside.error());
  while (local.last.status != client::Status::kOk) {
    if ((*inside)->append(1, {.group = GroupId(0)}, bytes_of("first")) != Errc::kOk)
      return fail("append");
    (*inside)->flush();
    while ((*inside)->pending() > 0) {
      if ((*inside)->poll() == 0) (*inside)->wait(1000);
    }
  }

  // Over the network, without the cluster's name, as that version allowed.
  int error = 0;
  auto io = io::make_uring_io({}, error);
  if (!io) return fail(std::strerror(error));
  Outcomes outcomes;
  std::string what;
  client::Options options;
  options.nodes = {"127.0.0.1:" + std::to_string((*engine)->port())};
  auto client = client::Client::make(options, **io, outcomes, what);
  if (!client) return fail(what);
  const auto turn = [&] {
    (*client)->flush();
    (*io)->run_once();
  };
  (*client)->append(7, {.producer = ProducerId(5), .sequence = Sequence(1)}, bytes_of("second"));
  while (!outcomes.appended.contains(7)) turn();
  const client::AppendOutcome appended = outcomes.appended[7];
  if (appended.status != client::Status::kOk) return fail(std::string(code_name(appended.code)));
  const auto ask = [&](auto request) {
    outcomes.answered = false;
    request();
    while (!outcomes.answered) turn();
  };
  ask([&] { (*client)->read(8, {.from = appended.index}); });
  if (outcomes.text != "second") return fail("read: " + outcomes.text);
  ask([&] { (*client)->status_at(9, 0, 1000); });
  if (outcomes.entries < 2 || outcomes.written == 0 || outcomes.disk_writes == 0)
    return fail("status");
  std::printf("first stage: %s\n", outcomes.first_stage.c_str());
  ask([&] { (*client)->trim(10, GroupId(0), appended.index, 1000); });
  if (outcomes.code != Errc::kOk) return fail("trim: " + std::string(code_name(outcomes.code)));
  (*client)->close();
  while (!(*client)->closed()) (*io)->run_once();

  Outcomes heard;
  ClientInMemory memory(heard);
  memory.append(1, {}, bytes_of("x"));
  memory.flush();
  if (heard.appended[1].index != Index(1)) return fail("the test double");
  std::puts("ok");
  return 0;
}
