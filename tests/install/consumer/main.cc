// Starts a node in DIRECTORY, appends a line and a compressed one, and reads them with the client
// library.
#include <sluice/client.h>
#include <sluice/engine.h>
#include <sluice/uring_io.h>

#include <cstdio>
#include <string>
#include <string_view>

sluice::Index append_line(sluice::Engine& engine, std::string_view line);  // docs/library/embed.md

namespace {

struct Reader : sluice::client::Events {
  void on_append(std::uint64_t, const sluice::client::AppendOutcome&) override {}
  void on_read(std::uint64_t, const sluice::client::ReadOutcome& outcome) override {
    answered = true;
    for (const auto& entry : outcome.entries) {
      line.append(reinterpret_cast<const char*>(entry.data.data()), entry.data.size());
    }
  }
  bool answered = false;
  std::string line;
};

int fail(const std::string& reason) {
  std::fprintf(stderr, "consumer: %s\n", reason.c_str());
  return 1;
}

}  // namespace

int main(int, char** arguments) {
  sluice::Config config;
  config.node_id = sluice::NodeId(1);
  config.cluster_name = "consumer";
  config.data_dir = arguments[1];
  config.listen = "127.0.0.1:0";
  config.peers = {{config.node_id, "127.0.0.1:1"}};
  config.shards = 1;
  config.pin = false;
  const auto engine = sluice::Engine::start(config);
  if (!engine) return fail(engine.error());

  // Until the node has elected itself, it refuses appends.
  sluice::Index index;
  while (index == sluice::Index(0)) index = append_line(**engine, "a line");

  int error = 0;
  const auto io = sluice::io::make_uring_io({}, error);
  if (!io) return fail("no io_uring: " + std::to_string(error));
  Reader reader;
  std::string what;
  const auto client =
      sluice::client::Client::make({.nodes = {"127.0.0.1:" + std::to_string((*engine)->port())},
                                    .cluster_name = "consumer",
                                    .compression = sluice::Codec::kZstd},
                                   **io, reader, what);
  if (!client) return fail(what);
  const std::string long_line(1000, 'x');
  (*client)->append(1, {.timeout_ms = 60'000}, std::as_bytes(std::span(long_line)));
  for ((*client)->flush(); (*client)->pending() > 0;) (*io)->run_once();
  (*client)->read(2, {.from = index});
  for ((*client)->flush(); !reader.answered;) (*io)->run_once();
  std::printf("%.6s\n", reader.line.c_str());
  return reader.line == "a line" + long_line ? 0 : 1;
}
