// Runs the commands of a trace, and prints the trace with what the nodes do now.
//
// usage: sluice_raft_trace < TRACE
//
// A line that begins with ">" is a command (see kCommands), and one that begins with "#" a comment.
// Indented lines are what the nodes did when the trace was written: they are replaced.
#include <exception>
#include <functional>
#include <iostream>
#include <map>
#include <optional>
#include <sstream>
#include <stdexcept>
#include <string>

#include "tests/raft/traces/talking_cluster.h"

namespace sluice::raft {
namespace {

/// What stands behind the name of a command.
class Arguments {
 public:
  explicit Arguments(std::istringstream words) : words_(std::move(words)) {}

  [[nodiscard]] std::uint32_t number() {
    std::uint32_t value = 0;
    if (!(words_ >> value)) throw std::runtime_error("a number is missing");
    return value;
  }
  [[nodiscard]] std::uint32_t node(const TalkingCluster& cluster) {
    const std::uint32_t id = number();
    if (id == 0 || id > cluster.size()) throw std::runtime_error("no such node");
    return id;
  }
  /// Returns 0 if there is no further word.
  [[nodiscard]] std::uint32_t node_or_all(const TalkingCluster& cluster) {
    return (words_ >> std::ws).eof() ? 0 : node(cluster);
  }
  [[nodiscard]] std::string word() {
    std::string value;
    if (!(words_ >> value)) throw std::runtime_error("a word is missing");
    return value;
  }
  void end() {
    if (!(words_ >> std::ws).eof()) throw std::runtime_error("too many words");
  }

 private:
  std::istringstream words_;
};

using Command = std::function<void(TalkingCluster&, Arguments&)>;

const std::map<std::string, Command, std::less<>> kCommands = {
    {"wait", [](TalkingCluster& c, Arguments& a) { c.wait(a.node_or_all(c)); }},  // [NODE]
    {"deliver",                                                                   // [FROM TO]
     [](TalkingCluster& c, Arguments& a) {
       const std::uint32_t from = a.node_or_all(c);
       c.deliver(from, from == 0 ? 0 : a.node(c));
     }},
    {"write", [](TalkingCluster& c, Arguments& a) { c.write(a.node_or_all(c)); }},  // [NODE]
    {"write-up-to",                                                                 // NODE INDEX
     [](TalkingCluster& c, Arguments& a) {
       const std::uint32_t id = a.node(c);
       c.write_up_to(id, Index(a.number()));
     }},
    {"elect", [](TalkingCluster& c, Arguments&) { c.elect(); }},
    {"settle", [](TalkingCluster& c, Arguments&) { c.settle(); }},
    {"append",  // NODE TEXT
     [](TalkingCluster& c, Arguments& a) {
       const std::uint32_t id = a.node(c);
       c.append(id, a.word());
     }},
    {"read", [](TalkingCluster& c, Arguments& a) { c.read(a.node(c)); }},  // NODE
    {"transfer",                                                           // FROM TO
     [](TalkingCluster& c, Arguments& a) {
       const std::uint32_t from = a.node(c);
       c.transfer(from, a.node(c));
     }},
    {"trim", [](TalkingCluster& c, Arguments& a) { c.trim(Index(a.number())); }},  // FIRST
    {"cut", [](TalkingCluster& c, Arguments& a) { c.cut(a.node(c)); }},            // NODE
    {"mend", [](TalkingCluster& c, Arguments& a) { c.mend(a.node(c)); }},          // NODE
    {"stop", [](TalkingCluster& c, Arguments& a) { c.stop(a.node(c)); }},          // NODE
    {"start", [](TalkingCluster& c, Arguments& a) { c.start(a.node(c)); }},        // NODE
};

/// The first command of a trace is "cluster NODES".
void run(const std::string& line, std::optional<TalkingCluster>& cluster) {
  std::istringstream words(line.substr(1));
  std::string name;
  words >> name;
  Arguments arguments(std::move(words));
  if (name == "cluster") {
    cluster.emplace(arguments.number());
  } else {
    const auto command = kCommands.find(name);
    if (command == kCommands.end()) throw std::runtime_error("no such command");
    if (!cluster) throw std::runtime_error("a trace begins with: > cluster NODES");
    command->second(*cluster, arguments);
  }
  arguments.end();
  for (const std::string& said : cluster->take_lines()) std::cout << "  " << said << '\n';
}

int run_all() {
  std::optional<TalkingCluster> cluster;
  std::string line;
  for (int number = 1; std::getline(std::cin, line); ++number) {
    if (line.starts_with(' ')) continue;
    std::cout << line << '\n';
    if (!line.starts_with('>')) continue;
    try {
      run(line, cluster);
    } catch (const std::exception& problem) {
      std::cerr << "line " << number << ": " << line << ": " << problem.what() << '\n';
      return 1;
    }
  }
  return 0;
}

}  // namespace
}  // namespace sluice::raft

int main() { return sluice::raft::run_all(); }
