// What version 3 adds besides the envelopes, which messages_test.cc has: pieces of large contents,
// names in certificates, and reserved numbers.
#include <gtest/gtest.h>

#include "tests/wire/version_3_samples.h"
#include "wire/certificate_name.h"
#include "wire/checksum.h"
#include "wire/pieces.h"

namespace sluice::test {
namespace {

// --- large contents ------------------------------------------------------------------------------

TEST(Pieces, CoverAContentWithoutGaps) {
  for (const std::uint64_t size : {std::uint64_t{0}, std::uint64_t{1}, std::uint64_t{kPieceBytes},
                                   std::uint64_t{kPieceBytes} + 1, std::uint64_t{7} << 40}) {
    EXPECT_EQ(piece_count(size), (size + kPieceBytes - 1) / kPieceBytes);
    EXPECT_EQ(piece_bytes_at(size, piece_count(size) * kPieceBytes), 0u);
    if (size == 0) continue;
    const std::uint64_t last = (piece_count(size) - 1) * kPieceBytes;
    EXPECT_EQ(last + piece_bytes_at(size, last), size);
    EXPECT_EQ(piece_bytes_at(size, last + 1), 0u);
  }
}

TEST(Pieces, TheChecksumOfAContentIsThatOfItsPieces) {
  const std::array<std::uint64_t, 2> sums{checksum(bytes_of("abc")), checksum({})};
  EXPECT_EQ(content_checksum(sums), checksum(std::as_bytes(std::span(sums))));
  EXPECT_EQ(content_checksum({}), 0x2d06800538d394c2u);
}

// --- certificates --------------------------------------------------------------------------------

TEST(CertificateNames, RoundTrip) {
  const CertificateName node{0x0123456789abcdef, CertificateName::Role::kNode, "north-1.example"};
  EXPECT_EQ(certificate_uri(node), "sluice://0123456789abcdef/node/north-1.example");
  EXPECT_EQ(parse_certificate_name(certificate_uri(node)), node);
  const CertificateName user{1, CertificateName::Role::kUser, "anna@example"};
  EXPECT_EQ(certificate_uri(user), "sluice://0000000000000001/user/anna@example");
  EXPECT_EQ(parse_certificate_name(certificate_uri(user)), user);
}

TEST(CertificateNames, EachOtherTextIsRefused) {
  const std::string good = "sluice://0123456789abcdef/node/a";
  ASSERT_TRUE(parse_certificate_name(good));
  for (std::size_t length = 0; length < good.size(); ++length) {
    EXPECT_FALSE(parse_certificate_name(good.substr(0, length))) << length;
  }
  for (std::size_t at = 0; at < good.size(); ++at) {
    std::string bad = good;
    bad[at] = '/' == bad[at] ? 'x' : '/';
    EXPECT_FALSE(parse_certificate_name(bad)) << bad;
  }
  EXPECT_FALSE(parse_certificate_name("sluice://0000000000000000/node/a"));
  EXPECT_FALSE(parse_certificate_name("sluice://0123456789ABCDEF/node/a"));
  EXPECT_FALSE(parse_certificate_name(good + std::string(64, 'a')));
  EXPECT_FALSE(parse_certificate_name(good + std::string(1, '\0')));
}

// --- reserved numbers ----------------------------------------------------------------------------

Result<FrameKind> parse_frame_of_kind(int kind) {
  const Bytes envelope = ClientFetchSample::build();
  Bytes bytes(frame_prefix_bytes(envelope.size()));
  write_frame_prefix(bytes, static_cast<FrameKind>(kind), envelope, 0);
  const auto frame = parse_frame(bytes, bytes.size());
  if (!frame) return fail(frame.error());
  return frame->kind;
}

TEST(ReservedNumbers, FramesOfReservedKindsAreRefused) {
  EXPECT_EQ(parse_frame_of_kind(25), kClientFetch);
  for (const int kind : {19, 20, 27, 28, 29}) {
    EXPECT_EQ(parse_frame_of_kind(kind), fail(Errc::kBadContent)) << kind;
  }
}

TEST(ReservedNumbers, NoContentHasAReservedValue) {
  for (const wire::Content content : wire::EnumValuesContent()) {
    EXPECT_NE(static_cast<int>(content), 1);
    EXPECT_NE(static_cast<int>(content), 2);
  }
}

// A frame that a released node accepts must be accepted by all later releases.
TEST(Version3, FramesOfUnassignedKindsAreRefused) {
  for (int kind = 30; kind < 256; ++kind) {
    if (kind == 32 || kind == 33 || kind == 40) continue;  // PeerStates, PeerRepair, AccessCopy
    if (kind >= 41 && kind <= 43) continue;                // Bootstrap, its reply, ClientReadMany
    if (kind == 50 || kind == 51) continue;                // ClientFollow, its reply
    EXPECT_EQ(parse_frame_of_kind(kind), fail(Errc::kBadContent)) << kind;
  }
  EXPECT_EQ(kVersion, 2);
}

}  // namespace
}  // namespace sluice::test
