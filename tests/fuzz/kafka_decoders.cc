#include "tests/fuzz/kafka_decoders.h"

#include "tests/fuzz/kafka_samples.h"
#include "tests/kafka/sample_batches.h"
#include "tools/listeners/kafka/protocol/record_reader.h"
#include "tools/listeners/kafka/protocol/request_header.h"
#include "wire/check.h"

namespace sluice::fuzz {
namespace {

test::Bytes kafka_bytes(std::string_view text) {
  const kafka::Slice slice = kafka::slice_of(text);
  return test::Bytes(slice.begin(), slice.end());
}

template <class Request>
void read_kafka_body(const kafka::RequestHeader& header, kafka::Slice body) {
  constexpr kafka::Api kApi = Request::kApi;
  if (header.key != kApi.key || header.version < kApi.version_min ||
      header.version > kApi.version_max || !take_tagged_fields(body, kApi, header.version)) {
    return;
  }
  Request request, again;
  if (!decode(body, header.version, request)) return;
  kafka::Encoded first, second;
  encode(request, header.version, first);
  const std::string bytes = first.joined();
  SLUICE_CHECK(bytes.size() <= body.size());
  SLUICE_CHECK(decode(kafka::slice_of(bytes), header.version, again));
  encode(again, header.version, second);
  SLUICE_CHECK(second.joined() == bytes);
}

template <class Request>
void add_kafka_seeds(std::vector<test::Bytes>& seeds) {
  constexpr kafka::Api kApi = Request::kApi;
  for (std::int16_t version = kApi.version_min; version <= kApi.version_max; ++version) {
    std::string header(version >= kApi.flexible_from ? 11 : 10, '\0');
    header[1] = static_cast<char>(kApi.key);
    header[3] = static_cast<char>(version);
    seeds.push_back(kafka_bytes(header + kafka_sample<Request>(version)));
  }
}

}  // namespace

void kafka_request(std::span<const std::byte> bytes) {
  const std::optional<kafka::RequestHeader> header = kafka::take_header(bytes);
  if (!header) return;
#define READ_BODY(name) read_kafka_body<kafka::name##Request>(*header, bytes);
  SLUICE_KAFKA_APIS(READ_BODY)
}

std::vector<test::Bytes> kafka_request_seeds() {
  std::vector<test::Bytes> seeds;
#define ADD_SEEDS(name) add_kafka_seeds<kafka::name##Request>(seeds);
  SLUICE_KAFKA_APIS(ADD_SEEDS)
  return seeds;
}

void kafka_batch(std::span<const std::byte> bytes) {
  (void)kafka::check_batch(bytes);
  // A stored batch needs no checksum, so the fuzzer reaches its records.
  const auto batch = kafka::stored_batch(bytes, test::kSampleRecords);
  if (!batch) return;
  kafka::RecordReader reader(*batch);
  std::uint32_t count = 0;
  while (reader.next()) ++count;
  SLUICE_CHECK(reader.malformed() != (count == batch->records));
}

std::vector<test::Bytes> kafka_batch_seeds() {
  std::vector<test::Bytes> seeds;
  for (const std::string_view batch : test::kSampleBatches) seeds.push_back(kafka_bytes(batch));
  return seeds;
}

}  // namespace sluice::fuzz
