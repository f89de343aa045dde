// Ways to use the headers that compiled with a release, for programs that link the inner libraries.
// This file is only compiled.
#include <cstdint>
#include <cstdio>
#include <string>
#include <string_view>

#include "engine/client/client.h"
#include "engine/config.h"

using namespace sluice;

std::uint64_t status_of_8933200(const client::NodeStatus& status) {
  const wire::ShardCounters& counters = status.counters;
  std::uint64_t sum = counters.flushes();
  for (const wire::StageBucket& bucket : status.stages) sum += bucket.count();
  return sum;
}

void notices_of_8933200(Config& config) {
  config.on_notice = [](std::string_view line) {
    std::fwrite(line.data(), 1, line.size(), stderr);
  };
  config.on_notice = [](std::string line) { std::puts(line.append("!").c_str()); };
}

std::size_t status_of_7d180d2(client::StageBucket bucket, const client::StageBucket& other) {
  if (bucket.stage == client::Stage::kDisk) bucket.stage = client::Stage::kQueue;
  bucket.count += other.count;
  return static_cast<std::size_t>(bucket.stage) + static_cast<std::uint8_t>(other.stage);
}
