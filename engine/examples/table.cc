// A table whose log is compacted: table CLUSTER DIRECTORY ADDRESS
// It reads lines: KEY=VALUE sets a row, KEY= deletes it, "compact" waits for a pass, and "drop"
// deletes the base. Any other line prints the table as a database would recover it: from the base,
// and the log after it.
#include <sluice/compaction.h>
#include <sluice/log_writer.h>

#include <iostream>
#include <map>
#include <sstream>
#include <stdexcept>
#include <utility>

using Rows = std::map<std::string, std::string>;
constexpr sluice::GroupId kLog(1);

std::string text_of(std::span<const std::byte> bytes) {
  return {reinterpret_cast<const char*>(bytes.data()), bytes.size()};
}

/// An atomic append has several records. Throws if they have an encoding of their own.
std::string lines_of(const auto& entry) {
  const auto records = sluice::client::records_of(entry);
  if (!records) throw std::runtime_error(records.error().message);
  std::string lines;
  for (const std::string_view record : *records) lines += record;
  return lines;
}

/// The base has the same lines as the log.
void redo(Rows& rows, const std::string& lines) {
  std::istringstream in(lines);
  for (std::string key, value; std::getline(in, key, '=') && std::getline(in, value);) {
    if (value.empty())
      rows.erase(key);
    else
      rows[key] = value;
  }
}

/// A large table would keep only the changed rows in memory, and merge them with the sorted base.
struct LastRows : sluice::Compactor {
  sluice::PassResult compact(sluice::CompactionPass& pass) override {
    Rows rows;
    std::string base(pass.info().old_base.size_bytes, '\0');
    (void)pass.read_base(0, std::as_writable_bytes(std::span(base)));
    redo(rows, base);
    for (auto entries = pass.next_entries(); !entries.empty(); entries = pass.next_entries()) {
      for (const sluice::LogEntry& entry : entries) redo(rows, lines_of(entry));
    }
    for (const auto& [key, value] : rows) {
      const std::string line = key + '=' + value + '\n';
      pass.write(std::as_bytes(std::span(line)));
    }
    return {};
  }
};

class Table : sluice::LocalEvents {
 public:
  explicit Table(sluice::Engine& engine)
      : client_(engine.local_client({.watch_groups = true}, *this).value()) {}

  sluice::GroupView await(auto holds) {
    while (!client_->view(kLog) || !holds(*client_->view(kLog))) step();
    return *client_->view(kLog);
  }

  sluice::Errc append(const std::string& line) {
    code_ = client_->append(0, {kLog}, std::as_bytes(std::span(line)));
    while (client_->pending() > 0) step();
    return code_;
  }

  /// Returns nothing if a pass has replaced the base meanwhile, or a repair is under way.
  std::optional<Rows> recover() {
    step();
    const auto view = await([](const auto& log) { return !log.lacks_base; });
    std::string lines;
    while (lines.size() < view.base.size_bytes) {
      if (!read({.group = kLog, .base = sluice::BaseRead{view.base.checksum, lines.size()}}))
        return {};
      lines += text_of(read_.bytes());
    }
    for (auto next = std::max(view.base.index.next(), view.first_index);;
         next = read_.entries.back().next()) {
      if (!read({.group = kLog, .from = next})) return {};
      if (read_.entries.empty()) break;
      for (const sluice::LocalEntry& entry : read_.entries) lines += lines_of(entry);
    }
    Rows rows;
    redo(rows, lines);
    return rows;
  }

 private:
  void on_append(std::uint64_t, const sluice::client::AppendOutcome& outcome) override {
    code_ = outcome.code;
  }
  void on_read(std::uint64_t, sluice::LocalReadOutcome&& outcome) override {
    read_ = std::move(outcome);
  }
  void step() { client_->flush(), client_->wait(/*timeout_ms=*/10), client_->poll(); }
  bool read(const sluice::LocalRead& what) {
    read_.code = client_->read(0, what);
    while (client_->pending() > 0) step();
    return read_.code == sluice::Errc::kOk;
  }

  sluice::Errc code_{};
  sluice::LocalReadOutcome read_;
  std::unique_ptr<sluice::LocalClient> client_;
};

int main(int argc, char** argv) {
  if (argc != 4) return std::cerr << "usage: table CLUSTER DIRECTORY ADDRESS\n", 2;
  sluice::Config config;
  config.node_id = sluice::NodeId(1);
  config.cluster_name = argv[1], config.data_dir = argv[2], config.listen = argv[3];
  config.peers = {{config.node_id, config.listen}};
  config.groups = 2, config.shards = 1, config.segment_bytes = 8u << 20;
  const auto engine = sluice::Engine::start(config);
  if (!engine) return std::cerr << engine.error() << '\n', 1;
  const auto compaction =
      sluice::Compaction::start(**engine, kLog, {}, std::make_shared<LastRows>()).value();
  Table table(**engine);
  table.await([](const auto& log) { return log.leads && log.compacted; });
  for (std::string line; std::getline(std::cin, line); std::cout << std::endl) {
    if (line.contains('=')) {
      std::cout << sluice::code_name(table.append(line + '\n'));
    } else if (line == "compact") {
      const auto end = table.await([](const auto&) { return true; }).commit_index;
      compaction->request_pass();
      std::cout << table.await([&](const auto& log) { return log.first_index > end.next(); })
                       .base.size_bytes
                << " bytes";
    } else if (line == "drop") {
      compaction->set_options({.mode = sluice::CompactionOptions::Mode::kDropBase});
      table.await([](const auto& log) { return !log.compacted; });
    } else {
      std::optional<Rows> rows;
      while (!rows) rows = table.recover();
      for (const auto& [key, value] : *rows) std::cout << key << '=' << value << ' ';
    }
  }
}
