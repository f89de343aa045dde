// The parts of tools/listeners/common that need no node.
#include <gtest/gtest.h>

#include <cerrno>
#include <memory>
#include <string>
#include <thread>
#include <vector>

#include "tools/listeners/common/mailbox.h"
#include "tools/listeners/common/metrics_text.h"
#include "tools/listeners/common/refusal_log.h"
#include "tools/listeners/common/sockets.h"

namespace sluice::listeners {
namespace {

struct CountingWaker final : io::Waker {
  void wake() override { ++count; }
  int count = 0;
};

std::vector<int> items_of(Inbox<int>& inbox) {
  std::vector<int> items;
  inbox.empty_into([&](int item) { items.push_back(item); });
  return items;
}

TEST(ListenersMailbox, TwoInboxesWithOneBellWakeOnceInARound) {
  CountingWaker waker;
  Bell bell(waker);
  Inbox<int> one(bell), other(bell);
  one.post(1);
  one.post(2);
  other.post(3);
  EXPECT_EQ(waker.count, 1);

  bell.reset();
  EXPECT_EQ(items_of(one), (std::vector{1, 2}));
  one.post(4);
  EXPECT_EQ(waker.count, 2);
}

TEST(ListenersMailbox, OnlyOtherThreadsWakeALoopThatSkipsItsOwnWakes) {
  CountingWaker waker;
  Inbox<int> inbox(waker);
  inbox.skip_own_wakes();
  inbox.post(1);
  EXPECT_EQ(waker.count, 0);
  EXPECT_EQ(items_of(inbox), std::vector{1});
  std::jthread([&] { inbox.post(2); }).join();
  EXPECT_EQ(waker.count, 1);
}

TEST(ListenersMailbox, AClosedOneDropsJobsThatPostWhenTheyAreDestroyed) {
  CountingWaker waker;
  Mailbox mailbox(waker);
  int dropped = 0;
  const auto job = [&] {
    return [guard = std::shared_ptr<void>(nullptr, [&](void*) {
              ++dropped;
              mailbox.post([] {});
            })] {};
  };
  mailbox.post(job());
  mailbox.close();
  mailbox.post(job());
  EXPECT_EQ(dropped, 2);
  EXPECT_FALSE(mailbox.empty_into([](Job&) {}));
}

TEST(ListenersRefusalLog, AFloodGivesTenLinesInTenSecondsAndTheNumberOfTheOthers) {
  std::vector<std::string> lines;
  RefusalLog log("refused", "refuses", [&](const Notice& notice) { lines.push_back(notice.text); });
  for (std::uint64_t ms = 0; ms <= 10'000; ms += 100) log.note(ms * 1'000'000, "a:1", "why");
  ASSERT_EQ(lines.size(), 11u);
  EXPECT_EQ(lines.front(), "refuses a:1: why");
  EXPECT_EQ(lines.back(), "refuses a:1: why (90 more were not logged)");
}

TEST(ListenersSockets, SkipsAnAddressThatTheMachineLacksAndWaitsForAPortInUse) {
  const std::vector errors{EADDRNOTAVAIL, EADDRINUSE, 0};
  std::vector<std::size_t> tried;
  const int error = listen_at_first(3, [&](std::size_t address) {
    tried.push_back(address);
    return errors.at(tried.size() - 1);
  });
  EXPECT_EQ(error, 0);
  EXPECT_EQ(tried, (std::vector<std::size_t>{0, 1, 1}));
}

TEST(ListenersMetricsText, HasTheFormatOfPrometheus) {
  MetricsText out("a_");
  out.gauge("up", true, "Help.");
  out.family("b_total", "counter", "More.");
  out.sample("{c=\"d\"}", -2);
  EXPECT_EQ(out.take(),
            "# HELP a_up Help.\n# TYPE a_up gauge\na_up 1\n"
            "# HELP a_b_total More.\n# TYPE a_b_total counter\na_b_total{c=\"d\"} -2\n");
}

}  // namespace
}  // namespace sluice::listeners
