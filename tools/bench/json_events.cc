#include "tools/bench/json_events.h"

#include <fmt/compile.h>
#include <fmt/format.h>

#include <array>
#include <cstring>
#include <random>
#include <string_view>

namespace sluice::tools {

std::vector<std::byte> json_events(std::uint64_t seed, std::size_t size_bytes) {
  using Words = std::array<std::string_view, 4>;
  static constexpr Words kTypes = {"order.created", "order.paid", "order.shipped", "cart.updated"};
  static constexpr Words kRegions = {"eu-west", "eu-north", "us-east", "ap-south"};
  static constexpr Words kDevices = {"android", "ios", "desktop", "tablet"};
  std::mt19937_64 random(seed);
  std::uint64_t time_ms = 1'800'000'000'000;
  fmt::memory_buffer text;
  while (text.size() < size_bytes) {
    const std::uint64_t one = random(), other = random(), id_high = random(), id_low = random();
    time_ms += one % 8;
    fmt::format_to(
        fmt::appender(text),
        FMT_COMPILE(
            R"({{"id":"{:016x}{:016x}","span":"{:012x}","time_ms":{},"type":"{}","customer":{},)"
            R"("region":"{}","device":"{}","item":"sku-{}","quantity":{},)"
            R"("price_cents":{},"currency":"EUR","gift":false,"version":3}})"
            "\n"),
        id_high, id_low, one >> 16, time_ms, kTypes[one >> 4 & 3], other % 100'000,
        kRegions[one >> 6 & 3], kDevices[one >> 8 & 3], (other >> 20) % 1000, 1 + (one >> 10 & 3),
        (other >> 40) % 10'000);
  }
  std::vector<std::byte> bytes(size_bytes);
  std::memcpy(bytes.data(), text.data(), size_bytes);
  return bytes;
}

}  // namespace sluice::tools
