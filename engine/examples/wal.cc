// wal HOST:PORT: a key-value store whose write-ahead log is in Sluice. Each line of the input is
// KEY=VALUE or KEY.
#include <sluice/session.h>

#include <exception>
#include <iostream>
#include <map>
#include <string>
#include <string_view>

namespace {

void serve(const std::string& node) {
  std::map<std::string, std::string> store;
  const auto apply = [&](std::string_view record) {
    const auto equals = record.find('=');
    store[std::string(record.substr(0, equals))] = record.substr(equals + 1);
  };
  const auto session = sluice::client::Session::open({.client = {.nodes = {node}}}).value();
  const auto log = session.open_group("store-wal").get().value();  // the first run creates it
  const auto writer = session.writer(log).get().value();           // fences the previous primary
  for (auto batch = session.replay(log, {}).get().value(); !batch.entries.empty();
       batch = session.replay(log, batch.entries.back().checkpoint()).get().value()) {
    for (const auto& entry : batch.entries)
      for (const std::string_view record : records_of(entry).value()) apply(record);
  }
  for (std::string line; std::getline(std::cin, line);) {
    const std::string key = line.substr(0, line.find('='));
    if (key != line) {
      writer.append(line).get().value();  // returns when a majority has it on disk
      apply(line);
    } else {
      writer.check_owner().get().value();  // throws after a takeover, so no read is stale
    }
    std::cout << key << '=' << store[key] << '\n' << std::flush;
  }
}

}  // namespace

int main(int count, char** arguments) try {
  serve(count == 2 ? arguments[1] : "127.0.0.1:7001");
} catch (const std::exception& error) {
  std::cerr << "wal: " << error.what() << '\n';
  return 1;
}
