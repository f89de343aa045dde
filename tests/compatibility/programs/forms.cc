// Ways to use the headers that compiled with a release, for programs that link the inner libraries.
// This file is only compiled.
#include <cstdint>
#include <cstdio>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "engine/client/client.h"
#include "engine/config.h"
#include "engine/storage/stage_times.h"  // in a host project, files of the engine get the forms too

using namespace sluice;

std::uint64_t status_of_0_1_0(const client::NodeStatus& status) {
  const wire::ShardCounters& counters = status.counters;
  std::uint64_t sum = counters.flushes();
  for (const wire::StageBucket& bucket : status.stages) sum += bucket.count();
  return sum;
}

std::uint64_t stages_of_0_1_0(const client::NodeStatus& status) {
  const std::span<const wire::StageBucket> buckets = status.stages;
  const std::vector<wire::StageBucket>& all = status.stages;
  const wire::ShardCounters* const counters = &status.counters;
  return buckets.front().count() + all.back().bucket() + counters->flushes();
}

void test_double_of_0_1_0(client::NodeStatus& status) {
  status.counters = wire::ShardCounters(1, 2, 3, 4, 5, 6);
  status.stages.push_back(wire::StageBucket(7, 8, wire::Stage::Disk, 0, 0));
}

void notices_of_0_1_0(Config& config) {
  config.on_notice = [](std::string_view line) {
    std::fwrite(line.data(), 1, line.size(), stderr);
  };
  config.on_notice = [](std::string line) { std::puts(line.append("!").c_str()); };
}

std::size_t status_of_0_1_1(client::StageBucket bucket, const client::StageBucket& other) {
  if (bucket.stage == client::Stage::kDisk) bucket.stage = client::Stage::kQueue;
  bucket.count += other.count;
  return static_cast<std::size_t>(bucket.stage) + static_cast<std::uint8_t>(other.stage);
}
