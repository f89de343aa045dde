#include <gtest/gtest.h>

#include "tools/listeners/kafka/net/input_buffer.h"
#include "tools/listeners/kafka/net/output_queue.h"

namespace sluice::kafka {
namespace {

std::string framed(const std::string& request) {
  Encoded size;
  Codec(size, 0, false).integer(request.size(), kSizeBytes);
  return size.bytes + request;
}

/// Receives as a connection does, at most `step` bytes at a time.
std::vector<std::string> receive(InputBuffer& input, std::string_view stream, std::size_t step) {
  std::vector<std::string> requests;
  while (!stream.empty()) {
    if (input.is_full() || input.should_grow()) input.grow();
    const std::span<std::byte> room = input.room();
    const std::size_t size = std::min({room.size(), stream.size(), step});
    std::memcpy(room.data(), stream.data(), size);
    input.received(size);
    stream.remove_prefix(size);
    while (const std::optional<Slice> request = input.request()) {
      requests.emplace_back(text_of(*request));
      input.consume(kSizeBytes + request->size());
    }
  }
  return requests;
}

TEST(KafkaInput, RequestsComeWholeHoweverTheyAreCut) {
  std::vector<std::string> requests;
  std::string stream;
  for (const std::size_t size : {0u, 4092u, 1u, 300'000u, 4093u, 131'068u, 17u}) {
    requests.emplace_back(size, static_cast<char>('a' + requests.size()));
    stream += framed(requests.back());
  }
  for (const std::size_t step : {7u, 4096u, 5000u, 1u << 30}) {
    InputBuffer input;
    EXPECT_TRUE(receive(input, stream, step) == requests) << step;
  }
}

TEST(KafkaInput, AnAnnouncedSizeTakesNoMemory) {
  InputBuffer input;
  receive(input, std::string("\1\0\0\0", 4) + std::string(10'000, 'x'), 1000);
  EXPECT_LE(input.capacity_bytes(), 4 * 10'004u);
}

TEST(KafkaInput, WithTlsItGrowsAlthoughNoReceiveReachesItsEnd) {
  InputBuffer input;
  const auto receive_request = [&](std::size_t size_bytes) {
    const std::string request = framed(std::string(size_bytes, 'x'));
    std::memcpy(input.room().data(), request.data(), request.size());
    input.received(request.size());
    input.consume(request.size());
  };
  receive_request(100);
  EXPECT_FALSE(input.should_grow(/*has_tls=*/true));
  receive_request(InputBuffer::kSmallBytes - 100);
  EXPECT_TRUE(input.should_grow(/*has_tls=*/true));
  EXPECT_FALSE(input.should_grow(/*has_tls=*/false));
}

TEST(KafkaOutput, ShortSendsKeepTheOrderAndTheOwners) {
  for (const std::size_t step : {1u, 700u, 1u << 30}) {
    OutputQueue output;
    auto records = std::make_shared<const std::string>(2000, 'r');
    const std::weak_ptr<const std::string> watch = records;
    const std::string expected = "head<" + *records + ">" + *records + "late";
    const Encoded message{"<>", {{1, slice_of(*records)}, {2, slice_of(*records)}}, 4000};
    output.add("head");
    output.add(message, std::move(records));
    std::string sent;
    while (!output.empty()) {
      const iovec first = output.slices().front();
      if (sent.empty()) output.add("late");
      EXPECT_EQ(watch.expired(), sent.size() >= expected.size() - 4);
      const std::size_t size = std::min(first.iov_len, step);
      sent.append(static_cast<const char*>(first.iov_base), size);
      output.sent(size);
    }
    EXPECT_EQ(sent, expected);
    EXPECT_EQ(output.own_bytes(), 0u);
  }
}

}  // namespace
}  // namespace sluice::kafka
