// Lookups of names, with a name server that answers for some of them only when the test says so.
#include "engine/io/name_lookup.h"

#include <gtest/gtest.h>

#include <atomic>
#include <chrono>
#include <cstdint>
#include <string_view>
#include <thread>

namespace sluice::io::lookups {
namespace {

constexpr std::uint64_t kLongNs = 60'000'000'000;

std::atomic<bool> is_hanging;
std::atomic<int> hanging_calls;

Result<Endpoint> resolve(std::string_view address) {
  if (address.starts_with("hangs")) {
    ++hanging_calls;
    is_hanging.wait(true);
  }
  Endpoint endpoint;
  endpoint.size_bytes = 1;
  return endpoint;
}

void hang() {
  hanging_calls = 0;
  is_hanging = true;
}

void answer() {
  is_hanging = false;
  is_hanging.notify_all();
}

TEST(NameLookups, AHangingNameDelaysNoOtherAndHasOneThread) {
  hang();
  NameLookup lookup(resolve, nullptr);
  for (int i = 0; i < 20; ++i) NameLookup(resolve, nullptr).begin(1, "hangs:1");
  lookup.begin(1, "hangs:1");
  lookup.begin(2, "quick:1");
  lookup.await(1, kLongNs);
  EXPECT_EQ(lookup.take_found().at(0).id, 2u);
  answer();
  lookup.await(1, kLongNs);
  EXPECT_EQ(lookup.take_found().at(0).id, 1u);
  EXPECT_EQ(hanging_calls, 1);
}

TEST(NameLookups, ASlowAnswerServesTheNextAttempt) {
  hang();
  NameLookup lookup(resolve, nullptr);
  lookup.begin(1, "hangs:2");
  while (hanging_calls == 0) std::this_thread::yield();
  std::this_thread::sleep_for(std::chrono::milliseconds(300));
  answer();
  lookup.await(1, kLongNs);
  lookup.begin(2, "hangs:2");
  lookup.await(2, kLongNs);
  EXPECT_EQ(lookup.take_found().size(), 2u);
  EXPECT_EQ(hanging_calls, 1);
}

}  // namespace
}  // namespace sluice::io::lookups
