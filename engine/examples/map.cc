// A replicated map: map NODE DIRECTORY ADDRESS...   It reads lines: KEY=VALUE sets, KEY gets.
#include <sluice/log_writer.h>
#include <sluice/replica.h>

#include <iostream>
#include <map>

struct Map : sluice::StateMachine {
  using Lines = std::vector<std::string_view>;  // an atomic append has several
  std::map<std::string, std::string> values;
  void apply(std::span<const Entry> batch, Replies& replies) override {
    for (const Entry& entry : batch)
      for (const auto line : sluice::client::records_of(entry).value_or(Lines{})) {
        const std::string key(line.substr(0, line.find('=')));
        replies.set(entry, std::exchange(values[key], line.substr(line.find('=') + 1)));
      }
  }
  std::unique_ptr<Snapshot> freeze() override {
    return Snapshot::of([copy = values](SnapshotWriter& out) {
      for (const auto& [key, value] : copy) out.put(key), out.put(value);
    });
  }
  void restore(SnapshotReader& in) override {
    values.clear();
    while (const auto key = in.get()) values[*key] = in.get().value();
  }
};

int main(int argc, char** argv) {
  if (argc < 4) return std::cerr << "usage: map NODE DIRECTORY ADDRESS...\n", 2;
  sluice::Config config;
  config.cluster_name = "map", config.data_dir = argv[2];
  for (unsigned node = 1; argv[2 + node] != nullptr; ++node) {
    const auto& peer = config.peers.emplace_back(sluice::NodeId(node), argv[2 + node]);
    if (std::to_string(node) == argv[1]) config.node_id = peer.node, config.listen = peer.address;
  }
  const auto engine = sluice::Engine::start(config);
  if (!engine) return std::cerr << engine.error() << '\n', 1;
  const auto map = (*engine)->replicate<Map>(sluice::GroupId(0)).value();
  for (std::string line; std::getline(std::cin, line); std::cout << std::endl) {
    if (line.contains('=')) {
      const auto reply = map->propose(line).get();  // on any node
      std::cout << (reply ? "was " + reply->data : sluice::code_name(reply.error()));
    } else {
      const auto get = [&](const Map& m) { return m.values.count(line) ? m.values.at(line) : ""; };
      const auto value = map->read(get).get();  // linearizable
      std::cout << (value ? "is " + *value : sluice::code_name(value.error()));
    }
  }
}
