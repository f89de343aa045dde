// Measures the validation of the records in Kafka's batches. Rates count bytes after decompression.
#include <benchmark/benchmark.h>

#include <array>
#include <random>

#include "bench/kafka_batches.h"
#include "tools/listeners/kafka/protocol/record_validator.h"

namespace sluice::bench {
namespace {

/// Fields with random numbers, like JSON. It compresses to between a quarter and a half.
std::string json_like(std::mt19937& random, std::size_t size_bytes) {
  constexpr std::array kNames{"customer", "order_id", "quantity", "price", "warehouse", "status"};
  std::string text;
  for (std::size_t i = 0; text.size() < size_bytes; ++i)
    text += '"' + std::string(kNames[i % kNames.size()]) +
            "\":" + std::to_string(random() % 100'000) + ',';
  return text.substr(0, size_bytes);
}

void KafkaValidation(benchmark::State& state) {
  constexpr std::array kNames{"none", "gzip", "snappy", "lz4", "zstd"};
  constexpr std::uint32_t kRecords = 256;
  const auto compression = static_cast<kafka::Compression>(state.range(0));
  std::mt19937 random(1);
  std::string plain;
  for (std::uint32_t i = 0; i < kRecords; ++i)
    plain += kafka_record(i, json_like(random, static_cast<std::size_t>(state.range(1))), i / 64);
  const KafkaBatch owner(compression, kRecords, compressed(compression, plain));
  const kafka::RecordBatch batch = owner.view();
  kafka::Decompressor decompressor;
  for (auto _ : state) {
    const kafka::Validation result =
        compression == kafka::Compression::kNone
            ? validate_records(batch, {})
            : *validate_records(batch, {}, decompressor, plain.size(), [] { return true; });
    SLUICE_CHECK(result.refusal.code == kafka::ErrorCode::kNone);
  }
  state.SetLabel(kNames[static_cast<std::size_t>(compression)]);
  state.SetItemsProcessed(state.iterations() * kRecords);
  state.SetBytesProcessed(state.iterations() * std::ssize(plain));
  state.counters["share"] =
      static_cast<double>(batch.body().size()) / static_cast<double>(plain.size());
}
BENCHMARK(KafkaValidation)
    ->ArgNames({"compression", "value_bytes"})
    ->ArgsProduct({{0, 1, 2, 3, 4}, {256, 1024}});

}  // namespace
}  // namespace sluice::bench
