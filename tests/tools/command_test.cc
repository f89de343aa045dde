// The command as a user meets it: help, exit status, one line for each mistake.
#include <fmt/format.h>
#include <gtest/gtest.h>
#include <stdlib.h>

#include <algorithm>
#include <filesystem>
#include <fstream>
#include <nlohmann/json.hpp>
#include <string>
#include <vector>

#include "tests/tools/run_command.h"
#include "tools/cli/version.h"

namespace sluice::tools {
namespace {

using Json = nlohmann::json;

/// Nothing listens on port 1 of loopback.
constexpr const char* kNobody = "127.0.0.1:1";

std::vector<std::string> serve_arguments() {
  return {"serve",
          "--node-id",
          "1",
          "--cluster-id",
          "c",
          "--data-dir",
          "/proc/nonexistent",  // nobody can make it
          "--listen",
          "127.0.0.1:0",
          "--peer",
          "1=127.0.0.1:7001",
          "--peer",
          "2=127.0.0.1:7002",
          "--peer",
          "3=127.0.0.1:7003"};
}

void expect_one_line(const Ran& ran, const std::string& named) {
  EXPECT_EQ(std::ranges::count(ran.err, '\n'), 1) << ran.err;
  EXPECT_NE(ran.err.find(named), std::string::npos) << ran.err;
  EXPECT_TRUE(ran.err.starts_with("sluice")) << ran.err;
}

void expect_usage_error(std::vector<std::string> arguments, const std::string& named) {
  const Ran ran = run_sluice(arguments);
  EXPECT_EQ(ran.status, 2) << fmt::format("{}", named) << ": " << ran.err;
  EXPECT_EQ(ran.out, "");
  expect_one_line(ran, named);
}

TEST(Command, HelpOfEachSubcommandNamesEachOption) {
  const std::pair<const char*, std::vector<const char*>> all[] = {
      {"serve",
       {"--node-id",
        "--cluster-id",
        "--data-dir",
        "--listen",
        "--peer",
        "--groups",
        "--shards",
        "--fsync",
        "--batch-bytes-max",
        "--config",
        "--segment-bytes",
        "--no-pin",
        "--busy-poll-us",
        "--tick-ms",
        "--election-timeout-ms",
        "--heartbeat-ms",
        "--no-spread-leaders",
        "--scrub-period",
        "--writes-inflight-max",
        "--tail-bytes",
        "--producers-max",
        "--send-queue-bytes-max",
        "--connections-max",
        "--inflight-bytes-max",
        "--catch-up-bytes-per-s-min",
        "--uncommitted-bytes-max",
        "--first-core"}},
      {"append", {"--cluster", "--cluster-id", "--group", "--timeout-ms", "--config", "FILE"}},
      {"read", {"--cluster", "--group", "--from", "--count", "--follow", "--format", "--config"}},
      {"status", {"--cluster", "--cluster-id", "--json", "--config"}},
      {"pipe", {"--cluster", "--cluster-id", "--timeout-ms", "--config"}},
      {"bench",
       {"--cluster",
        "--nodes",
        "--groups",
        "--entry-bytes",
        "--outstanding",
        "--batch-bytes-max",
        "--rate",
        "--seconds",
        "--fsync",
        "--data-dir",
        "--json",
        "--warmup-seconds",
        "--producer",
        "--keep",
        "--config",
        "--plot",
        "--compare",
        "--writes-inflight-max",
        "--inflight-bytes-max",
        "--busy-poll-us"}},
      {"tune",
       {"--data-dir", "--p99", "--throughput", "--entry-bytes", "--seconds", "--out", "--force",
        "--plot", "--json", "--nodes"}},
      {"acquire", {"--group", "--owner", "--lease", "--wait", "--force"}},
      {"trim", {"--cluster", "--group", "--first", "--config"}},
      {"leader", {"transfer", "--cluster", "--cluster-id", "--group", "--from", "--to"}},
      {"inspect", {"DIR", "--json", "--config"}},
  };
  for (const auto& [command, options] : all) {
    const Ran ran = run_sluice({command, "--help"});
    EXPECT_EQ(ran.status, 0) << command;
    EXPECT_EQ(ran.err, "");
    for (const char* option : options)
      EXPECT_NE(ran.out.find(option), std::string::npos) << command << " " << option;
    EXPECT_EQ(ran.out.find("die-with-parent"), std::string::npos);
  }
  const Ran ran = run_sluice({"--help"});
  EXPECT_EQ(ran.status, 0);
  for (const auto& [command, options] : all)
    EXPECT_NE(ran.out.find(command), std::string::npos) << command;
}

TEST(Command, HelpOfFsyncSaysWhatEachPolicyCanLose) {
  for (const char* command : {"serve", "bench"}) {
    std::string help = run_sluice({command, "--help"}).out;
    std::erase_if(help, [](char c) { return c == '\n' || c == ' '; });
    for (const char* phrase :
         {"always:amajorityhasitonstablestorage;nothingcanbelost", "interval=DURATION",
          "thelastDURATIONcanbelost", "never:amajorityhasitinmemory"})
      EXPECT_NE(help.find(phrase), std::string::npos) << phrase;
  }
}

TEST(Command, BadUsageExitsWith2AndOneLine) {
  expect_usage_error({"frobnicate"}, "--help");
  expect_usage_error({"serve", "--frobnicate"}, "--frobnicate");
  expect_usage_error({"status"}, "--cluster is missing");
  expect_usage_error({"append", "--cluster", kNobody, "--cluster-id", "test", "--group", "1x"},
                     "--group");
  expect_usage_error({"read", "--cluster", kNobody, "--format", "xml"}, "raw, json");
  expect_usage_error({"status", "--cluster", "no-port-here"}, "no-port-here");
  expect_usage_error({"trim", "--cluster", kNobody, "--cluster-id", "test", "--group=0"},
                     "--first or --before");
  expect_usage_error({"trim", "--cluster", kNobody, "--cluster-id", "test", "--first=2"},
                     "--group");
  expect_usage_error({"inspect"}, "DIR is missing");
  const std::vector<std::string> leader{"leader", "--cluster", kNobody, "--cluster-id", "test"};
  const auto leader_with = [&](std::vector<std::string> more) {
    more.insert(more.begin(), leader.begin(), leader.end());
    return more;
  };
  expect_usage_error(leader_with({"--group=1"}), "sluice leader transfer");
  expect_usage_error(leader_with({"transfer"}), "--from");
  expect_usage_error(leader_with({"transfer", "--from=1", "--group=1"}), "--from");
  expect_usage_error(leader_with({"transfer", "--from=1", "--to=1"}), "the same node");
  expect_usage_error({"bench", "--fsync", "sometimes"}, "interval=10ms");
  expect_usage_error({"bench", "--entry-bytes", "2MiB"}, "--batch-bytes-max");
  expect_usage_error({"bench", "--nodes", "8"}, "1 to 7");
  expect_usage_error({"bench", "--groups", "16386"}, "use more --shards");
  expect_usage_error({"bench", "--outstanding", "100000", "--entry-bytes", "64KiB"}, "4GiB");
}

/// Each of these did something else than what stands there.
TEST(Command, AValueThatMeansSomethingElseIsRefused) {
  const auto refuses = [](std::vector<std::string> more, const std::string& what) {
    more.insert(more.begin() + 1, {"--cluster", kNobody});
    expect_usage_error(more, what);
  };
  refuses({"trim", "--group=0", "--cluster-id", "test", "--before", ""},
          "--before: the value is empty");
  refuses({"trim", "--group=0", "--cluster-id", "test", "--before", "2026-02-31"},
          "no time that exists");
  refuses({"read", "--since", ""}, "--since: the value is empty");
  refuses({"read", "--since", "yesterday"}, "2026-12-19T08:30:00+01:00");
  refuses({"status", "--cluster-id", ""}, "--cluster-id: the value is empty");
  refuses({"append", "--cluster-id", "test", ""}, "FILE: the value is empty");
}

TEST(Command, VersionNamesTheCommit) {
  const Ran ran = run_sluice({"--version"});
  EXPECT_EQ(ran.status, 0);
  EXPECT_EQ(ran.out, "sluice " + build_text() + "\n");
  EXPECT_TRUE(ran.out.starts_with("sluice 0.6.0")) << ran.out;
}

TEST(Command, S71_MemoryThatTheMachineLacksIsAMessage) {
  char directory[] = "/tmp/sluice-memory-XXXXXX";
  ASSERT_NE(::mkdtemp(directory), nullptr);
  const Ran ran = run_sluice({"serve", "--node-id=1", "--cluster-id=c", "--listen=127.0.0.1:0",
                              "--peer=1=127.0.0.1:0", "--tail-bytes=1TiB",
                              std::string("--data-dir=") + directory});
  EXPECT_EQ(ran.status, 1);
  expect_one_line(ran, "choose a smaller --tail-bytes");
  std::filesystem::remove_all(directory);
}

TEST(Command, HelpIsACommandToo) {
  EXPECT_EQ(run_sluice({"help"}).out, run_sluice({"--help"}).out);
  EXPECT_EQ(run_sluice({"help", "read"}).out, run_sluice({"read", "--help"}).out);
  expect_usage_error({"help", "raed"}, "did you mean read?");
  EXPECT_EQ(run_sluice({"help", "postgres"}).out, run_sluice({"postgres", "--help"}).out);
  const Ran alone = run_sluice({});
  EXPECT_EQ(alone.status, 2);
  EXPECT_EQ(alone.out, "");
  EXPECT_EQ(alone.err, run_sluice({"--help"}).out);
}

TEST(Command, AMisspeltNameIsAnsweredWithTheRightOne) {
  expect_usage_error({"stats"}, "did you mean status?");
  expect_usage_error({"quux"}, "\"quux\" is no command");
  expect_usage_error({"--cluster", kNobody, "status"}, "--cluster stands where a command");
  expect_usage_error({"status", "--clutser", kNobody}, "did you mean --cluster?");
}

TEST(Command, ServeChecksItsConfigurationBeforeAnythingElse) {
  expect_usage_error({"serve"}, "--cluster-id, --data-dir, --listen are missing");
  const auto with = [](std::vector<std::string> more) {
    std::vector<std::string> all = serve_arguments();
    all.insert(all.end(), more.begin(), more.end());
    return all;
  };
  expect_usage_error(with({"--fsync", "maybe"}), "--fsync");
  expect_usage_error(with({"--fsync", "interval=1us"}), "1ms to 60s");
  expect_usage_error(with({"--scrub-period", "often"}), "such as 14d, nor off");
  expect_usage_error(with({"--scrub-period", "400d"}), "scrub_period");
  for (const char* never : {"0", "off"})
    EXPECT_EQ(run_sluice(with({"--scrub-period", never})).status, 1);  // as far as the directory
  expect_usage_error(with({"--peer", "nonsense"}), "ID=HOST:PORT");
  expect_usage_error(with({"--peer", "2=127.0.0.1:7009"}), "twice");
  expect_usage_error(with({"--segment-bytes", "1MiB"}), "segment_bytes");
  // Both at once. What is not given grows with the batch: this gets as far as the directory.
  expect_usage_error(with({"--batch-bytes-max", "16M", "--segment-bytes", "32MiB",
                           "--inflight-bytes-max", "1MiB"}),
                     "inflight_bytes_max at least 16777216");
  EXPECT_EQ(run_sluice(with({"--batch-bytes-max", "16M"})).status, 1);
  expect_usage_error(with({"--groups", "50000", "--shards", "2"}),
                     "32768 fit; use more --shards, 4");
  std::vector<std::string> foreign = serve_arguments();
  foreign[2] = "4";
  expect_usage_error(foreign, "do not name this node (4)");
}

TEST(Command, AConfigFileWithAnUnknownKeyIsRefusedWithItsLine) {
  char directory[] = "/tmp/sluice-config-XXXXXX";
  ASSERT_NE(::mkdtemp(directory), nullptr);
  const std::string path = std::string(directory) + "/node.toml";
  std::ofstream(path) << "node_id = 1\nbatch_byte_max = 4096\n";
  expect_usage_error({"serve", "--config", path}, "did you mean batch-bytes-max?");
  expect_usage_error({"status", "--config", path}, "line 2: batch-byte-max");
  std::ofstream(path) << "cluster = [\"127.0.0.1:1\"]\ntimeout_ms = 200\n";
  const Ran ran = run_sluice({"status", "--config", path, "--json"});
  EXPECT_EQ(ran.status, 1) << ran.err;
  EXPECT_EQ(Json::parse(ran.out).size(), 1u);
  std::filesystem::remove_all(directory);
}

TEST(Command, StatusOfNobodyExitsWith1AndStillPrintsTheArray) {
  const Ran ran = run_sluice(
      {"status", "--cluster", "127.0.0.1:1,127.0.0.1:2", "--json", "--timeout-ms", "300"});
  EXPECT_EQ(ran.status, 1);
  const Json nodes = Json::parse(ran.out);
  ASSERT_EQ(nodes.size(), 2u);
  EXPECT_EQ(nodes[0]["reachable"], false);
  EXPECT_EQ(nodes[1]["address"], "127.0.0.1:2");
  expect_one_line(ran, "no node can be reached");
}

TEST(Command, AppendToNobodyReportsAllLines) {
  const Ran ran = run_sluice(
      {"append", "--cluster", kNobody, "--cluster-id", "test", "--timeout-ms", "300"}, "a\n\nlast");
  EXPECT_EQ(ran.status, 1);
  EXPECT_NE(ran.err.find("lines 1 to 3: refused"), std::string::npos) << ran.err;
  EXPECT_NE(ran.out.find("acknowledged 0 entries"), std::string::npos) << ran.out;
}

TEST(Command, AWriterWithoutAClusterToNameChangesNothing) {
  for (std::vector<std::string> line :
       {std::vector<std::string>{"append"}, {"trim", "--group=0", "--first", "5"}, {"bench"}}) {
    line.insert(line.end(), {"--cluster", kNobody});
    if (line[0] != "bench") line.insert(line.end(), {"--timeout-ms", "300"});
    const Ran ran = run_sluice(line, "x\n");
    EXPECT_EQ(ran.status, 1);
    if (line[0] == "append") {
      EXPECT_EQ(ran.out, "acknowledged 0 entries, last index 0\n");
      EXPECT_TRUE(ran.err.starts_with("line 1: refused (unreachable)")) << ran.err;
    } else {
      expect_one_line(ran, "no node can be reached");
    }
  }
}

TEST(Command, AppendOfNothingIsFine) {
  const Ran ran = run_sluice({"append", "--cluster", kNobody, "--cluster-id", "test"}, "");
  EXPECT_EQ(ran.status, 0) << ran.err;
  EXPECT_EQ(ran.out, "acknowledged 0 entries, last index 0\n");
}

TEST(Command, AppendOfAFileThatIsNotThere) {
  const Ran ran =
      run_sluice({"append", "--cluster", kNobody, "--cluster-id", "test", "/no/such/file"});
  EXPECT_EQ(ran.status, 1);
  expect_one_line(ran, "/no/such/file");
}

TEST(Command, ReadAndTrimOfNobodyExitWith1) {
  const Ran read = run_sluice({"read", "--cluster", kNobody, "--timeout-ms", "300"});
  EXPECT_EQ(read.status, 1);
  expect_one_line(read, "no node can be reached");
  const Ran trim = run_sluice({"trim", "--group=0", "--cluster", kNobody, "--cluster-id", "test",
                               "--first", "5", "--timeout-ms", "300"});
  EXPECT_EQ(trim.status, 1);
  EXPECT_EQ(std::ranges::count(trim.err, '\n'), 1) << trim.err;
}

TEST(Command, PipeAnswersEveryLineThenEnds) {
  const Ran ran =
      run_sluice({"pipe", "--cluster", kNobody, "--cluster-id", "test", "--timeout-ms", "300"},
                 "{\"id\":1,\"op\":\"append\",\"data\":\"x\"}\n"
                 "not json\n"
                 "\n"
                 "{\"id\":[2],\"op\":\"append\"}\n"
                 "{\"id\":3,\"op\":\"status\",\"node\":2}\n"
                 "{\"id\":4,\"op\":\"read\",\"node\":1}");
  EXPECT_EQ(ran.status, 0) << ran.err;
  EXPECT_EQ(ran.err, "");
  std::vector<Json> answers;
  for (std::size_t at = 0; at < ran.out.size();) {
    const std::size_t end = ran.out.find('\n', at);
    answers.push_back(Json::parse(ran.out.substr(at, end - at)));
    at = end + 1;
  }
  ASSERT_EQ(answers.size(), 5u) << ran.out;
  const auto answer = [&](const Json& id) {
    for (const Json& one : answers)
      if (one["id"] == id) return one;
    return Json();
  };
  EXPECT_EQ(answer(1)["ok"], false);
  EXPECT_EQ(answer(1)["error"], "refused");
  EXPECT_EQ(answer(1)["code"], "unreachable");
  EXPECT_EQ(answer(nullptr)["code"], "invalid_request");
  EXPECT_EQ(answer(Json::array({2}))["code"], "invalid_request");
  EXPECT_EQ(answer(3)["ok"], true);
  EXPECT_EQ(answer(3)["reachable"], false);
  EXPECT_EQ(answer(3)["node_id"], 2);
  EXPECT_EQ(answer(4)["error"], "unreachable");
}

TEST(Command, InspectOfAnythingElseThanANodesDirectoryExitsWith1) {
  char directory[] = "/tmp/sluice-inspect-XXXXXX";
  ASSERT_NE(::mkdtemp(directory), nullptr);
  const Ran ran = run_sluice({"inspect", directory});
  EXPECT_EQ(ran.status, 1);
  expect_one_line(ran, "sluice inspect: ");
  EXPECT_TRUE(std::filesystem::is_empty(directory));  // and nothing was made in it
  std::filesystem::remove_all(directory);
}

}  // namespace
}  // namespace sluice::tools
