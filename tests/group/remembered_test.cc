// engine/group/remembered: what a log's start says of the entries that are gone.
#include "engine/group/remembered.h"

#include <gtest/gtest.h>

#include <vector>

namespace sluice::group {
namespace {

const raft::Configuration kJoint{.voters = {NodeId(1), NodeId(2), NodeId(4)},
                                 .outgoing = {NodeId(1), NodeId(2), NodeId(3)},
                                 .learners = {NodeId(5)},
                                 .revision = (std::uint64_t{7} << 32) + 3};

TEST(Remembered, AConfigurationIsReadAsItWasWrittenAndInNoShorterForm) {
  const auto bytes = encode(kJoint);
  EXPECT_EQ(decode_configuration(bytes), kJoint);
  for (std::size_t size = 0; size < bytes.size(); ++size) {
    EXPECT_FALSE(decode_configuration(std::span(bytes).first(size)).has_value()) << size;
  }
  auto longer = bytes;
  longer.resize(bytes.size() + 4);
  EXPECT_FALSE(decode_configuration(longer).has_value());
  EXPECT_FALSE(decode_configuration(encode(raft::Configuration{.voters = {}})).has_value());
}

TEST(Remembered, ADemandStandsBeforeTheWishAndOnlyIfThereIsOne) {
  raft::Configuration configuration = kJoint;
  for (const raft::Demand demand : {raft::Demand{true, false}, {false, true}, {true, true}}) {
    configuration.demand = demand;
    configuration.wish.reset();
    EXPECT_EQ(encode(configuration).size(), encode(kJoint).size() + 4);
    EXPECT_EQ(decode_configuration(encode(configuration)), configuration);
    configuration.wish = raft::Wish{.voters = kJoint.voters, .pinned = demand.by_cluster};
    EXPECT_EQ(decode_configuration(encode(configuration)), configuration);
  }
}

TEST(Remembered, MembersStandBesideTheProducers) {
  ProducerTable producers(10);
  producers.add({.producer = {ProducerId(9), ProducerEpoch(1)},
                 .kind = BatchKind::kEpoch,
                 .first_sequence = Sequence(0),
                 .first_index = Index(3),
                 .term = Term(1),
                 .count = 1},
                Index(3));
  const auto catalogue = std::make_shared<const catalogue::Catalogue>(
      catalogue::founded_by(std::vector<PeerAddress>{{NodeId(1), "one:1"}, {NodeId(2), "two:1"}}));
  const DataEnd data_end{Index(2), Term(1)};
  for (const Membership& members :
       {Membership{}, Membership{.deleted = true}, Membership{.configuration = kJoint},
        Membership{.catalogue = catalogue},
        Membership{.config = {.retention = {.bytes = 5, .age_ns = 7}}},
        Membership{.configuration = kJoint, .catalogue = catalogue}}) {
    const auto bytes = encode_remembered(members, producers, Index(10), data_end, 4096);
    ProducerTable read(10);
    const auto found = decode_remembered(bytes, read);
    ASSERT_TRUE(found.has_value());
    EXPECT_EQ(found->members.configuration, members.configuration);
    EXPECT_EQ(found->members.deleted, members.deleted);
    EXPECT_EQ(found->members.config, members.config);
    ASSERT_EQ(found->members.catalogue != nullptr, members.catalogue != nullptr);
    if (members.catalogue) {
      EXPECT_EQ(*found->members.catalogue, *members.catalogue);
    }
    EXPECT_EQ(found->data_end, data_end);
    EXPECT_EQ(read.producer_count(), 1u);
  }
}

/// Version 3 had no retention: the header ended 16 bytes earlier.
TEST(Remembered, WhatVersion3WroteIsRead) {
  const ProducerTable none(10);
  const Membership members{.configuration = kJoint, .deleted = true};
  auto bytes = encode_remembered(members, none, Index(10), {Index(9), Term(2)}, 4096);
  bytes[8] = std::byte{3};
  bytes.erase(bytes.begin() + 32, bytes.begin() + 48);
  ProducerTable read(10);
  const auto found = decode_remembered(bytes, read);
  ASSERT_TRUE(found.has_value());
  EXPECT_EQ(found->members.configuration, kJoint);
  EXPECT_TRUE(found->members.deleted);
  EXPECT_EQ(found->members.config, StoredConfig{});
}

TEST(Remembered, MembersAloneNeedNoProducers) {
  const ProducerTable none(10);
  const Membership members{.configuration = kJoint};
  const auto bytes = encode_remembered(members, none, Index(10), {Index(9), Term(2)}, 4096);
  ProducerTable read(10);
  const auto found = decode_remembered(bytes, read);
  ASSERT_TRUE(found.has_value());
  EXPECT_EQ(found->members.configuration, kJoint);
  EXPECT_FALSE(found->data_end.has_value());
  EXPECT_TRUE(encode_remembered({}, none, Index(10), {Index(9), Term(2)}, 4096).empty());
}

}  // namespace
}  // namespace sluice::group
