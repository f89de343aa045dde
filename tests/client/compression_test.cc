// Options::compression, and reads of compressed batches.
#include "engine/codec/compressor.h"
#include "tests/client/fixture.h"
#include "tests/codec/samples.h"

namespace sluice::client {
namespace {

class ClientCompression : public ClientTest {
 protected:
  static std::string text(std::uint64_t number) {
    return std::to_string(number) + std::string(300, 'x');
  }
  static Strings texts(std::uint64_t first, std::uint64_t last) {
    Strings all;
    while (first <= last) all.push_back(text(first++));
    return all;
  }
  void produce_texts(std::uint64_t first, std::uint64_t last) {
    for (; first <= last; ++first) {
      append(first, text(first), {.producer = ProducerId(7), .sequence = Sequence(first)});
    }
  }
  static std::vector<std::byte> compressed(std::uint64_t first, std::uint64_t last) {
    auto batch = sealed_batch("test", GroupId(0), Index(first), Term(1), texts(first, last));
    batch.resize(codec::Compressor().compress(Codec::kLz4, batch).size_bytes());
    return batch;
  }
};

TEST_F(ClientCompression, ItIsOffByDefault) {
  start();
  produce_texts(1, 10);
  flush();
  EXPECT_EQ(a.take().compression, Codec::kNone);
}

TEST_F(ClientCompression, ABatchIsCompressedWholeAndAnsweredByEntries) {
  start({.compression = Codec::kZstd, .uncompressed_groups = {GroupId(3)}});
  produce_texts(1, 10);
  append(11, text(11), {.group = GroupId(3)});
  flush();
  const Received batch = a.take();
  EXPECT_EQ(batch.compression, Codec::kZstd);
  EXPECT_LT(batch.size_bytes, 300u);
  EXPECT_EQ(batch.entries, texts(1, 10));
  EXPECT_EQ(a.take().compression, Codec::kNone);
  a.ok(batch, 21);
  flush();
  EXPECT_EQ(events.outcome(10), "ok 30");
}

TEST_F(ClientCompression, TheRestOfABatchIsCutAndCompressedAgainForTheNextLeader) {
  b.batch_bytes_max = 1024;
  b.dial = FakePeer::Dial::kRefused;
  start({.compression = Codec::kLz4});
  produce_texts(1, 10);
  flush();
  const Received whole = a.take();
  ASSERT_EQ(whole.entries.size(), 10u);
  b.dial = FakePeer::Dial::kAccepted;
  Strings landed;
  b.on_append = [&](const Received& batch) {
    EXPECT_EQ(batch.compression, Codec::kLz4);
    EXPECT_EQ(batch.entries.size(), 3u) << "the limit counts the bytes before compression";
    EXPECT_EQ(batch.first_sequence.value(), 5 + landed.size());
    landed.insert(landed.end(), batch.entries.begin(), batch.entries.end());
    b.ok(batch, batch.first_sequence.value());
  };
  a.on_append = [&](const Received& batch) { a.refuse(batch, Errc::kNotLeader, 2); };
  c.on_append = [&](const Received& batch) { c.refuse(batch, Errc::kNotLeader, 2); };
  a.ok_part(whole, 0, 4, 1);
  a.refuse_part(whole, 4, 6, Errc::kLeadershipLost, 2);
  flush(1000);
  EXPECT_EQ(landed, texts(5, 10));
  EXPECT_EQ(events.outcome(10), "ok 10");
}

TEST_F(ClientCompression, AReadBeginsAndEndsInsideOfBatches) {
  a.on_read = [&](int socket, const wire::ClientRead& read) {
    a.reply_read(socket, read.request_id(), Errc::kOk, 9, 1,
                 {compressed(1, 4), sealed_batch("test", GroupId(0), Index(5), Term(1), {"plain"}),
                  compressed(6, 9)});
  };
  start();
  client->read(1, {.from = Index(4), .count_max = 3});
  flush();
  EXPECT_EQ(events.reads[1].entries, (Strings{"4:" + text(4), "5:plain", "6:" + text(6)}));
}

TEST_F(ClientCompression, ABatchThatDoesNotDecompressEndsAnAnswerAndFailsTheNextRead) {
  auto spoiled = compressed(3, 4);
  test::spoil_stream(spoiled);
  a.on_read = [&](int socket, const wire::ClientRead& read) {
    std::vector batches{compressed(1, 2), spoiled, compressed(5, 6)};
    if (read.from_index() == 3) batches.erase(batches.begin());
    a.reply_read(socket, read.request_id(), Errc::kOk, 6, 1, batches);
  };
  start();
  client->read(1, {.from = Index(1)});
  client->read(2, {.from = Index(3)});
  flush();
  EXPECT_EQ(events.reads[1].entries, (Strings{"1:" + text(1), "2:" + text(2)}));
  EXPECT_EQ(events.reads[2].code, Errc::kBadContent);
  EXPECT_EQ(events.reads[2].entries, Strings{});
}

TEST_F(ClientCompression, AnUnknownCodecIsNoOption) {
  std::string what;
  EXPECT_FALSE(Client::make({.nodes = {"a:1"}, .compression = Codec{3}}, io, events, what));
  EXPECT_EQ(what, "compression: choose none, lz4 or zstd");
}

}  // namespace
}  // namespace sluice::client
