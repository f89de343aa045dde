// Which acknowledgements the checker lets a leader count although the follower lacks the entry.
#include "tests/sim/acknowledgements.h"

#include <gtest/gtest.h>

namespace sluice::sim {
namespace {

TEST(Acknowledgements, ALossExcusesWhatTheSameLeaderHeardBeforeIt) {
  Acknowledgements sent;
  sent.on_sent(Term(3), Index(10));
  EXPECT_FALSE(sent.precede_a_loss(Term(3), Index(10)));
  sent.on_loss();
  EXPECT_TRUE(sent.precede_a_loss(Term(3), Index(10)));
  EXPECT_FALSE(sent.precede_a_loss(Term(2), Index(10)));
}

TEST(Acknowledgements, ALossExcusesAnAnswerThatReachesAnOlderLeaderLate) {
  Acknowledgements sent;
  sent.on_sent(Term(3), Index(10));
  sent.on_sent(Term(4), Index(12));
  sent.on_loss();
  EXPECT_TRUE(sent.precede_a_loss(Term(3), Index(10)));
}

TEST(Acknowledgements, ALossExcusesNoLaterAcknowledgement) {
  Acknowledgements sent;
  sent.on_sent(Term(3), Index(10));
  sent.on_loss();
  sent.on_sent(Term(3), Index(11));
  EXPECT_FALSE(sent.precede_a_loss(Term(3), Index(11)));
  sent.on_sent(Term(4), Index(8));
  EXPECT_FALSE(sent.precede_a_loss(Term(4), Index(8)));
  sent.on_loss();
  EXPECT_TRUE(sent.precede_a_loss(Term(4), Index(8)));
  EXPECT_FALSE(sent.precede_a_loss(Term(4), Index(9)));
  EXPECT_TRUE(sent.precede_a_loss(Term(3), Index(10)));
}

}  // namespace
}  // namespace sluice::sim
