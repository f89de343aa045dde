// Reading whole logs, of nodes that answer with a few entries at a time.
#include "engine/client/cursor.h"

#include "tests/client/fixture.h"

namespace sluice::client {
namespace {

class CursorTest : public ClientTest {
 protected:
  /// The node has entries [first, commit], each in a batch of its own, and answers with one.
  static void serve(FakeNode& node, std::uint64_t commit, std::uint64_t first = 1) {
    node.on_read = [&node, commit, first](int socket, const wire::ClientRead& read) {
      const std::uint64_t from = read.from_index();
      const Errc code = from < first ? Errc::kTrimmed : Errc::kOk;
      std::vector<std::vector<std::byte>> batches;
      if (code == Errc::kOk && from <= commit) {
        batches.push_back(
            sealed_batch("test", GroupId(0), Index(from), Term(1), {std::to_string(from)}));
      }
      node.reply_read(socket, read.request_id(), code, commit, first, batches);
    };
  }

  /// Reads on as long as there is more. Returns the data of all entries.
  Strings read_all(Cursor& cursor) {
    Strings all;
    reader.on_outcome = [&](const ReadOutcome& outcome) {
      for (const Entry& entry : cursor.take(outcome)) {
        all.emplace_back(reinterpret_cast<const char*>(entry.data.data()), entry.data.size());
      }
      if (cursor.state() == Cursor::State::kMore && all.size() < 20) cursor.ask(*client, 1);
    };
    cursor.ask(*client, 1);
    flush(2000);
    return all;
  }
  void start() {
    std::string what;
    client = *Client::make({.nodes = {"a:1", "b:1"}, .cluster_name = ""}, io, reader, what);
  }

  struct Reader : Events {
    void on_append(std::uint64_t, const AppendOutcome&) override {}
    void on_read(std::uint64_t, const ReadOutcome& outcome) override { on_outcome(outcome); }
    std::function<void(const ReadOutcome&)> on_outcome;
  } reader;
};

TEST_F(CursorTest, ShortAnswersAreReadOnUntilTheEnd) {
  serve(a, 5);
  serve(b, 5);
  start();
  Cursor cursor({.group = GroupId(0)});
  EXPECT_EQ(read_all(cursor), (Strings{"1", "2", "3", "4", "5"}));
  EXPECT_EQ(cursor.state(), Cursor::State::kEnd);
  EXPECT_EQ(cursor.next(), Index(6));
}

TEST_F(CursorTest, TheEndIsFixedWhileTheLogGrows) {
  std::uint64_t commit = 3;
  a.on_read = b.on_read = [&](int socket, const wire::ClientRead& read) {
    const auto batch = sealed_batch("test", GroupId(0), Index(read.from_index()), Term(1),
                                    {std::to_string(read.from_index())});
    a.reply_read(socket, read.request_id(), Errc::kOk, commit++, 1, {batch});
  };
  start();
  Cursor cursor({.group = GroupId(0)});
  EXPECT_EQ(read_all(cursor), (Strings{"1", "2", "3"}));
  EXPECT_EQ(cursor.state(), Cursor::State::kEnd);
  Cursor until({.group = GroupId(0), .from = Index(2), .end = Index(4)});
  EXPECT_EQ(read_all(until), (Strings{"2", "3", "4"}));
  EXPECT_EQ(Cursor({.from = Index(5), .end = Index(4)}).state(), Cursor::State::kEnd);
}

TEST_F(CursorTest, GoesOnAtAnotherNodeWhenOneFails) {
  serve(a, 5);
  serve(b, 5);
  start();
  Cursor cursor({.group = GroupId(0), .end = Index(5)});
  Strings all;
  reader.on_outcome = [&](const ReadOutcome& outcome) {
    for (const Entry& entry : cursor.take(outcome))
      all.push_back(std::to_string(entry.index.value()));
    if (all.size() == 2) {
      a.dial = FakePeer::Dial::kRefused;
      a.hang_up();
    }
    if (cursor.state() == Cursor::State::kMore) cursor.ask(*client, 1);
  };
  cursor.ask(*client, 1);
  flush(1000);
  EXPECT_EQ(all, (Strings{"1", "2", "3", "4", "5"}));
  EXPECT_EQ(cursor.state(), Cursor::State::kEnd);
}

TEST_F(CursorTest, TrimmedIsSaidUnlessItBeginsWithWhatIsKept) {
  serve(a, 9, 7);
  serve(b, 9, 7);
  start();
  Cursor first({.group = GroupId(0)});
  EXPECT_EQ(read_all(first), (Strings{"7", "8", "9"}));
  Cursor named({.group = GroupId(0), .from = Index(3)});
  EXPECT_EQ(read_all(named), Strings{});
  EXPECT_EQ(named.state(), Cursor::State::kTrimmed);
  EXPECT_EQ(named.next(), Index(3));
  EXPECT_EQ(named.first_index(), Index(7));
  EXPECT_EQ(read_all(named), (Strings{"7", "8", "9"}));  // whoever asks on skips the gap
}

TEST_F(CursorTest, WhoMustHaveEveryEntrySkipsNoneThatWasTrimmed) {
  serve(a, 9, 7);
  serve(b, 9, 7);
  start();
  Cursor cursor({.group = GroupId(0), .from = Index(3), .fail_if_trimmed = true});
  for (int i = 0; i < 3; ++i) {
    EXPECT_EQ(read_all(cursor), Strings{});
    EXPECT_EQ(cursor.state(), Cursor::State::kFailed);
    EXPECT_EQ(cursor.code(), Errc::kTrimmed);
    EXPECT_EQ(cursor.next(), Index(3));
  }
  Cursor first({.group = GroupId(0), .fail_if_trimmed = true});
  EXPECT_EQ(read_all(first), (Strings{"7", "8", "9"})) << "it began with whatever is kept";
}

/// Entries 3 to 5 would never be returned once the log has grown.
TEST_F(CursorTest, APositionBeyondTheEndIsRefused) {
  std::vector<std::uint32_t> waits_ms;
  serve(a, 2);
  a.on_read = [&, plain = a.on_read](int socket, const wire::ClientRead& read) {
    waits_ms.push_back(read.wait_ms());
    plain(socket, read);
  };
  b.on_read = a.on_read;
  start();
  for (const bool follow : {false, true}) {
    Cursor cursor(
        {.group = GroupId(0), .from = Index(6), .follow = follow, .level = ReadLevel::kCommitted});
    EXPECT_EQ(read_all(cursor), Strings{});
    EXPECT_EQ(cursor.state(), Cursor::State::kFailed);
    EXPECT_EQ(cursor.code(), Errc::kConflict);
    EXPECT_EQ(cursor.last_index(), Index(2));
    serve(a, 9);
    serve(b, 9);
    EXPECT_EQ(read_all(cursor), Strings{}) << "it does not go on by itself";
    EXPECT_EQ(cursor.code(), Errc::kConflict);
    serve(a, 2);
    serve(b, 2);
    start();
  }
  EXPECT_EQ(waits_ms, (std::vector<std::uint32_t>{0, 0})) << "a node that waits would skip them";
  Cursor next({.group = GroupId(0), .from = Index(3)});
  EXPECT_EQ(read_all(next), Strings{});
  EXPECT_EQ(next.state(), Cursor::State::kEnd) << "everything was read";
}

TEST_F(CursorTest, APositionBeyondTheEndIsTakenFromWhoAllowsIt) {
  serve(a, 2);
  serve(b, 2);
  start();
  Cursor cursor({.group = GroupId(0), .from = Index(6), .beyond_end = true});
  EXPECT_EQ(read_all(cursor), Strings{});
  EXPECT_EQ(cursor.state(), Cursor::State::kEnd);
}

TEST_F(CursorTest, FollowingWaitsForMoreAndAFailureIsToldWithItsPlace) {
  serve(a, 2);
  serve(b, 2);
  start();
  Cursor cursor({.group = GroupId(0), .follow = true, .timeout_ms = 300});
  Strings all;
  int empty = 0;
  reader.on_outcome = [&](const ReadOutcome& outcome) {
    const auto entries = cursor.take(outcome);
    for (const Entry& entry : entries) all.push_back(std::to_string(entry.index.value()));
    if (entries.empty() && cursor.state() == Cursor::State::kMore && ++empty == 3) {
      serve(a, 3);
      serve(b, 3);
    }
    if (all.size() == 3) {
      for (FakeNode* node : {&a, &b}) {
        node->dial = FakePeer::Dial::kRefused;
        node->hang_up();
      }
    }
    if (cursor.state() == Cursor::State::kMore) cursor.ask(*client, 1);
  };
  cursor.ask(*client, 1);
  flush(2000);
  EXPECT_EQ(all, (Strings{"1", "2", "3"}));
  EXPECT_EQ(cursor.state(), Cursor::State::kFailed);
  EXPECT_EQ(cursor.code(), Errc::kUnreachable);
  EXPECT_EQ(cursor.next(), Index(4));
}

TEST_F(CursorTest, OnlyTheFirstAnswerOfALinearizableCursorNeedsAMajority) {
  std::vector<wire::ReadLevel> asked;
  serve(a, 3);
  a.on_read = [&, plain = a.on_read](int socket, const wire::ClientRead& read) {
    asked.push_back(read.level());
    plain(socket, read);
  };
  start();
  Cursor cursor({.group = GroupId(0)});
  EXPECT_EQ(read_all(cursor), (Strings{"1", "2", "3"}));
  EXPECT_EQ(cursor.state(), Cursor::State::kEnd);
  using enum wire::ReadLevel;
  EXPECT_EQ(asked, (std::vector{Linearizable, Committed, Committed}));
}

}  // namespace
}  // namespace sluice::client
