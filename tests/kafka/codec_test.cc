#include "tools/listeners/kafka/protocol/codec.h"

#include <gtest/gtest.h>

#include "tests/fuzz/kafka_decoders.h"
#include "tests/fuzz/kafka_samples.h"
#include "tools/listeners/kafka/protocol/request_header.h"

namespace sluice::kafka {
namespace {

using namespace std::string_literals;

template <class Message>
std::string bytes_of(const Message& message, std::int16_t version) {
  Encoded encoded;
  encode(message, version, encoded);
  return encoded.joined();
}

TEST(KafkaCodec, OldVersionsHaveFixedLengths) {
  const HeartbeatRequest request{"g", 7, "me", "ignored before version 3"};
  EXPECT_EQ(bytes_of(request, 0), "\0\1g\0\0\0\7\0\2me"s);
  EXPECT_EQ(bytes_of(HeartbeatRequest{"g", -1, ""}, 3), "\0\1g\xff\xff\xff\xff\0\0\xff\xff"s);
}

TEST(KafkaCodec, FlexibleVersionsHaveCompactLengthsAndTaggedFields) {
  EXPECT_EQ(bytes_of(HeartbeatRequest{"g", 7, "me"}, 4), "\2g\0\0\0\7\3me\0\0"s);
  EXPECT_EQ(bytes_of(HeartbeatRequest{std::string(200, 'g')}, 4).substr(0, 3), "\xc9\1g");
}

TEST(KafkaCodec, UnknownTaggedFieldsAreSkipped) {
  MetadataRequest request;
  ASSERT_TRUE(decode(slice_of("\2\2t\2\5\3abc\x81\1\0\0\0\1\0"s), 9, request));
  EXPECT_EQ(request.topics->at(0).name, "t");
  EXPECT_FALSE(request.allow_auto_topic_creation);
  EXPECT_TRUE(request.include_topic_authorized_operations);
}

TEST(KafkaCodec, ATaggedFieldIsWrittenUnlessItHasItsDefault) {
  ApiVersionsResponse response;
  const std::string head = "\0\0\1\0\0\0\0"s;
  EXPECT_EQ(bytes_of(response, 4), head + '\0');
  response.finalized_features_epoch = 3;
  response.finalized_features = {{"t", 2, 1}};
  const std::string fields = "\1\10\0\0\0\0\0\0\0\3\2\10\2\2t\0\2\0\1\0"s;
  EXPECT_EQ(bytes_of(response, 4), head + '\2' + fields);

  ApiVersionsResponse read;
  ASSERT_TRUE(decode(slice_of(head + '\3' + fields + "\3\1\1"), 4, read));
  EXPECT_EQ(read.finalized_features_epoch, 3);
  EXPECT_EQ(read.finalized_features, response.finalized_features);
  EXPECT_FALSE(decode(slice_of(head + "\1\1\2\0\0\0\0\0\0\0\0"s), 4, read))
      << "longer than its size";
}

TEST(KafkaCodec, NullIsWrittenAsEmptyBeforeTheVersionThatAllowsIt) {
  EXPECT_EQ(bytes_of(MetadataRequest{}, 0), "\0\0\0\0"s);
  EXPECT_EQ(bytes_of(MetadataRequest{}, 1), "\xff\xff\xff\xff");
}

TEST(KafkaCodec, AnArrayIsNeverLongerThanItsBytesOrTheLimit) {
  MetadataRequest request;
  EXPECT_FALSE(decode(slice_of("\x7f\xff\xff\xff\0\0"s), 1, request));
  EXPECT_FALSE(decode(slice_of("\x80\0\0\0"s), 1, request));
  EXPECT_FALSE(decode(slice_of("\xff\xff\xff\xff\x0f\1\0"s), 9, request));
  EXPECT_FALSE(decode(slice_of("\x81\x80\x80\x80\x10\0\0\0\0"s), 9, request));  // 2^32 + 1

  DeleteGroupsRequest many{std::vector<std::string>(Codec::kElementsMax)}, read;
  EXPECT_TRUE(decode(slice_of(bytes_of(many, 2)), 2, read));
  many.groups_names.emplace_back();
  EXPECT_FALSE(decode(slice_of(bytes_of(many, 2)), 2, read));
}

TEST(KafkaCodec, LargeRecordsAreNotCopied) {
  const std::string large(4096, 'r');
  ProduceRequest request{.topics = {{"t", {{0, {{slice_of("small"), slice_of(large)}}}}}}};
  Encoded encoded;
  encode(request, 7, encoded);
  ASSERT_EQ(encoded.inserts.size(), 1u);
  EXPECT_EQ(text_of(encoded.inserts[0].slice).data(), large.data());

  const std::string bytes = encoded.joined();
  ASSERT_TRUE(decode(slice_of(bytes), 7, request));
  const Slice records = request.topics.at(0).partitions.at(0).records.slices.at(0);
  EXPECT_EQ(text_of(records), "small" + large);
  EXPECT_EQ(text_of(records).data(), bytes.data() + bytes.size() - records.size());
}

template <class Message>
void check_all_versions() {
  for (std::int16_t version = Message::kApi.version_min; version <= Message::kApi.version_max;
       ++version) {
    SCOPED_TRACE(std::string(Message::kApi.name) + " " + std::to_string(version));
    const std::string bytes = fuzz::kafka_sample<Message>(version);
    Message whole;
    ASSERT_TRUE(decode(slice_of(bytes), version, whole));
    EXPECT_EQ(bytes_of(whole, version), bytes);
    for (std::size_t size = 0; size < bytes.size(); ++size) {
      Message cut, flipped;
      EXPECT_FALSE(decode(slice_of(bytes).first(size), version, cut)) << size;
      std::string changed = bytes;
      changed[size] = static_cast<char>(~changed[size]);
      if (!decode(slice_of(changed), version, flipped)) continue;
      EXPECT_LE(bytes_of(flipped, version).size(), bytes.size()) << size;
    }
  }
}

TEST(KafkaCodec, EachMessageMakesARoundTripAndIsRefusedIfItIsCut){
#define CHECK_API(name) check_all_versions<name##Request>(), check_all_versions<name##Response>();
    SLUICE_KAFKA_APIS(CHECK_API)}

TEST(KafkaCodec, TheChecksOfTheFuzzersHoldForEachChangedByteOfTheirSeeds) {
  for (const auto& [check, seeds] : {std::pair(&fuzz::kafka_request, fuzz::kafka_request_seeds()),
                                     std::pair(&fuzz::kafka_batch, fuzz::kafka_batch_seeds())}) {
    ASSERT_FALSE(seeds.empty());
    for (test::Bytes seed : seeds) {
      for (std::byte& byte : seed) {
        for (const int bits : {0x01, 0x80, 0x7E, 0xFF}) {  // the last one restores the byte
          byte ^= std::byte(bits);
          check(seed);
        }
      }
    }
  }
}

TEST(KafkaCodec, TheHeaderHasAFixedLengthForTheClientInEachVersion) {
  const std::string bytes = "\0\3\0\x09\0\0\1\0\0\2id\1\0\1xbody"s;
  Slice request = slice_of(bytes);
  const std::optional<RequestHeader> header = take_header(request);
  ASSERT_TRUE(header);
  EXPECT_EQ(header->key, 3);
  EXPECT_EQ(header->correlation_id, 256);
  EXPECT_EQ(header->client_id, "id");
  ASSERT_TRUE(take_tagged_fields(request, MetadataRequest::kApi, header->version));
  EXPECT_EQ(text_of(request), "body");
}

}  // namespace
}  // namespace sluice::kafka
