#include "engine/shard/cluster/certificate_watch.h"

#include <gtest/gtest.h>

#include <string>
#include <vector>

namespace sluice::shard {
namespace {

std::string event_at(CertificateWatch& watch, CertificateWatch::Own own, std::uint64_t now_s) {
  const auto news = watch.look(own, now_s);
  return news ? std::string(news->event) : "";
}

TEST(CertificateWatch, EachStateOfEachCertificateIsToldOnce) {
  CertificateWatch watch;
  const CertificateWatch::Own first{.warns_s = 900, .end_s = 1'000};
  EXPECT_EQ(event_at(watch, first, 899), "");
  EXPECT_EQ(event_at(watch, first, 900), "certificate_expires");
  EXPECT_EQ(event_at(watch, first, 999), "");
  EXPECT_FALSE(watch.has_expired());
  EXPECT_EQ(event_at(watch, first, 1'000), "certificate_expired");
  EXPECT_EQ(event_at(watch, first, 1'001), "");
  EXPECT_TRUE(watch.has_expired());
  EXPECT_EQ(event_at(watch, {.warns_s = 900, .end_s = 1'100}, 1'002), "certificate_expires");
  EXPECT_EQ(event_at(watch, {.warns_s = 900, .end_s = 1'200}, 1'003), "certificate_expires");
  EXPECT_EQ(event_at(watch, {.warns_s = 5'000, .end_s = 6'000}, 1'004), "");
  EXPECT_FALSE(watch.has_expired());
}

TEST(CertificateWatch, OnlyAConnectedVoterWhoseCertificateLastsIsASuccessor) {
  const NodeId expired(2), ends_next(3), silent(4), valid(5);
  CertificateWatch watch;
  watch.hear(expired, 1'000);
  watch.hear(ends_next, 1'001);
  watch.hear(valid, 1'000 + CertificateWatch::kSuccessorValidS);
  (void)watch.look({.warns_s = 900, .end_s = 1'000}, 1'000);
  const auto figures_with = [&](std::vector<NodeId> connected, std::vector<NodeId> voters) {
    Figures figures;
    watch.read(connected, voters, figures);
    return figures;
  };
  const std::vector all{expired, ends_next, silent, valid}, others{expired, ends_next, silent};
  EXPECT_EQ(figures_with(all, all).of(Figure::kValidVoterConnected), 1u);
  EXPECT_EQ(figures_with(others, all).of(Figure::kValidVoterConnected), 0u);
  EXPECT_EQ(figures_with(all, others).of(Figure::kValidVoterConnected), 0u);
  EXPECT_EQ(figures_with(all, all).values(Figure::kPeerExpired), (Figures::Values{{2, 1}}));
}

TEST(CertificateWatch, ANodeWithoutACertificateHasNoSuchFigures) {
  Figures figures;
  CertificateWatch().read({}, {}, figures);
  EXPECT_TRUE(figures.empty());
}

}  // namespace
}  // namespace sluice::shard
