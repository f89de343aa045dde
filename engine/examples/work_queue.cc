// A work queue on a cluster with five groups: four for jobs, and one for the workers' offsets.
//
//   work_queue HOST:PORT put     appends each line of its input as a job
//   work_queue HOST:PORT work    does jobs; start several, and kill some
#include <sluice/session.h>

#include <cstdlib>
#include <deque>
#include <iostream>
#include <string>
#include <vector>

using namespace sluice;

const std::vector<GroupId> kLogs{GroupId(0), GroupId(1), GroupId(2), GroupId(3)};
constexpr GroupId kOffsets(4);

int report(const client::Error& error) {
  std::cerr << "work_queue: " << error.message << '\n';
  return EXIT_FAILURE;
}

/// Keeps many jobs in flight. Each enters its log once, also if a leader dies.
int put(const client::Session& session) {
  std::deque<Future<client::Outcome<Index>>> sent;
  std::size_t count = 0;
  for (std::string job; std::cin;) {
    if (std::getline(std::cin, job)) {
      sent.push_back(session.append(kLogs[count++ % kLogs.size()], job));
    }
    for (; sent.size() > (std::cin ? 200 : 0); sent.pop_front()) {
      if (const auto index = sent.front().get(); !index) return report(index.error());
    }
  }
  return EXIT_SUCCESS;
}

/// The workers share the logs. If one dies, another one continues at its last commit.
int work(const client::Session& session) {
  const auto worker =
      session.shared_consumer(kLogs, {.name = "workers", .count_max = 100, .lease_ms = 2000});
  for (;;) {
    const auto batch = worker.next().get();
    if (!batch) {
      report(batch.error());
      if (batch.error().is_temporary()) continue;
      return EXIT_FAILURE;
    }
    for (const client::Entry& entry : batch->entries) {
      const auto jobs = client::records_of(entry);  // an atomic append has several
      if (!jobs) return report(jobs.error());
      for (const std::string_view job : *jobs) std::cout << "done " << job << '\n';
    }
    if (!std::cout.flush()) return EXIT_FAILURE;
    // If the commit fails, the next owner of the log may do these jobs again.
    if (const auto stored = worker.commit(batch->offset).get(); !stored) report(stored.error());
  }
}

int main(int count, char** arguments) {
  const std::string verb = count == 3 ? arguments[2] : "";
  if (verb != "put" && verb != "work") {
    std::cerr << "usage: work_queue HOST:PORT put|work\n";
    return 2;
  }
  const auto session = client::Session::open(
      {.client = {.nodes = {arguments[1]}}, .offsets_group = kOffsets, .timeout_ms = 30'000});
  if (!session) return report(session.error());
  return verb == "put" ? put(*session) : work(*session);
}
