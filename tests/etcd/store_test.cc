// The rules of the store that the model in store_simulation.cc does not have.
#include <gtest/gtest.h>

#include <limits>
#include <set>
#include <thread>

#include "tests/etcd/store_driver.h"
#include "tests/fuzz/etcd_decoders.h"
#include "tools/listeners/etcd/proto/store.pb.h"
#include "tools/listeners/etcd/store/checks.h"
#include "tools/listeners/etcd/store/encoding.h"
#include "tools/listeners/etcd/store/machine.h"

namespace sluice::etcd::test {
namespace {

using namespace etcdserverpb;
using enum CommandKind;
using Step = pb::ImportStep;

constexpr std::uint64_t kSecond = 1'000'000'000;

PutRequest put_of(const std::string& key, const std::string& value = "v", LeaseId lease = 0) {
  PutRequest request;
  request.set_key(key);
  request.set_value(value);
  request.set_lease(lease);
  return request;
}

DeleteRangeRequest deletion_of(const std::string& key, const std::string& end = {}) {
  DeleteRangeRequest request;
  request.set_key(key);
  request.set_range_end(end);
  return request;
}

TEST(EtcdReserve, ItTakesTheTransactionsWithWhichKubernetesDeletesAndCompacts) {
  const auto may_use = [](const TxnRequest& request) {
    return may_use_reserve(Command{.kind = kTxn, .message = request.SerializeAsString()}.encode());
  };
  TxnRequest request;
  request.add_compare()->set_key("a");
  request.add_failure()->mutable_request_range()->set_key("a");
  *request.add_success()->mutable_request_delete_range() = deletion_of("a");
  EXPECT_TRUE(may_use(request));
  PutRequest& put =
      *request.add_failure()->mutable_request_txn()->add_success()->mutable_request_put();
  put = put_of("compact_rev_key", "12345");
  EXPECT_TRUE(may_use(request));
  put = put_of("compact_rev_key", std::string(100, '1'));
  EXPECT_FALSE(may_use(request));
  put = put_of("a");
  EXPECT_FALSE(may_use(request));
  request.clear_failure();
  request.add_compare()->set_key(std::string(5000, 'a'));
  EXPECT_FALSE(may_use(request));
}

/// A machine with its log. It leads until a test says otherwise.
struct Node : Replies {
  explicit Node(Machine::Options options = {}, const std::string& log_id = "1/5/first")
      : machine(options) {
    machine.save_log_id(log_id);
    machine.on_role(Machine::Role::kLeader, Term(term));
  }

  void set(const LogEntry&, std::string_view given) override { reply = given; }
  LogPosition position() const override { return {}; }

  Status apply(const std::string& command) {
    const LogEntry entry = entry_of(command, ++index, term, now_ns);
    machine.apply({&entry, 1}, *this);
    return Answer::decode(reply).status;
  }
  Status apply(CommandKind kind, const google::protobuf::MessageLite& message) {
    return apply(command_of(kind, message));
  }
  template <class Response>
  Response response() const {
    Response message;
    EXPECT_TRUE(message.ParseFromString(std::string(Answer::decode(reply).fields)));
    return message;
  }
  void tick(std::uint64_t after_ns = 0) {
    now_ns += after_ns;
    for (const std::string& command : machine.tick(now_ns, now_ns)) apply(command);
  }
  void start() {
    tick();
    tick();
  }

  Status compact(Revision revision) {
    CompactionRequest request;
    request.set_revision(revision);
    return apply(kCompact, request);
  }
  Status grant(LeaseId id, std::int64_t ttl_s) {
    LeaseGrantRequest request;
    request.set_id(id);
    request.set_ttl(ttl_s);
    return apply(kLeaseGrant, request);
  }
  Status about_lease(CommandKind kind, LeaseId id) {
    LeaseTimeToLiveRequest request;  // The other requests have its first field.
    request.set_id(id);
    request.set_keys(kind == kLeaseTimeToLive);
    return apply(kind, request);
  }
  std::int64_t ttl_s(LeaseId id) {
    about_lease(kLeaseTimeToLive, id);
    return response<LeaseTimeToLiveResponse>().ttl();
  }
  Status import_step(Step::Action action, std::uint64_t id, std::uint64_t sequence,
                     Step step = {}) {
    step.set_action(action);
    step.set_id(id);
    step.set_sequence(sequence);
    step.set_revision(100);
    return apply(kImport, step);
  }
  const Store& store() const { return machine.store(); }
  bool has(const std::string& key) const { return store().view().get(key) != nullptr; }

  Machine machine;
  std::uint64_t index = 0, term = 1, now_ns = 1'800'000'000 * kSecond;
  std::string reply;
};

// --- checks --------------------------------------------------------------------------------------

TxnRequest nested(int depth) {
  TxnRequest request;
  TxnRequest* inner = &request;
  for (int level = 1; level < depth; ++level) inner = inner->add_success()->mutable_request_txn();
  *inner->add_success()->mutable_request_put() = put_of("k");
  return request;
}

TEST(EtcdChecks, NestedTransactionsShareTheLimitOfOperations) {
  Node node;
  EXPECT_EQ(node.apply(kTxn, nested(128)), Status::kOk);
  EXPECT_EQ(node.apply(kTxn, nested(129)), Status::kTooManyOps);
  std::string deep;
  for (int level = 0; level < 20'000; ++level) {
    wrap_as_field(deep, 0, RequestOp::kRequestTxnFieldNumber);
    wrap_as_field(deep, 0, TxnRequest::kSuccessFieldNumber);
  }
  EXPECT_EQ(node.apply(Command{.kind = kTxn, .message = deep}.encode()), Status::kTooManyOps);

  TxnRequest wide;
  for (int i = 0; i < 128; ++i)
    *wide.add_failure()->mutable_request_put() = put_of(std::to_string(i));
  EXPECT_EQ(check(wide), Status::kOk);
  *wide.add_success()->mutable_request_txn() = nested(1);
  EXPECT_EQ(check(wide), Status::kTooManyOps);
}

TEST(EtcdChecks, EmptyOperationsAreCountedBeforeTheyAreParsed) {
  std::string bytes;
  while (bytes.size() < kRequestBytesMax) append_length(bytes, 2, 0);
  TxnRequest request;
  EXPECT_EQ(parse(bytes, request), Status::kTooManyOps);
  EXPECT_EQ(request.success_size(), 0);
  EXPECT_EQ(parse(bytes + "xx", request), Status::kRequestTooLarge);
}

TEST(EtcdChecks, OneBranchWritesAKeyOnce) {
  TxnRequest request = nested(1);
  *request.add_failure()->mutable_request_put() = put_of("k");
  EXPECT_EQ(check(request), Status::kOk);
  TxnRequest outer;
  *outer.add_success()->mutable_request_txn() = request;
  EXPECT_EQ(check(outer), Status::kOk);

  const auto check_with = [&](const auto& add) {
    TxnRequest copy = outer;
    add(*copy.add_success());
    return check(copy);
  };
  const auto deletes = [](const std::string& key, const std::string& end) {
    return [=](RequestOp& op) { *op.mutable_request_delete_range() = deletion_of(key, end); };
  };
  EXPECT_EQ(check_with([](RequestOp& op) { *op.mutable_request_put() = put_of("k"); }),
            Status::kDuplicateKey);
  EXPECT_EQ(check_with([&](RequestOp& op) { *op.mutable_request_txn() = request; }),
            Status::kDuplicateKey);
  EXPECT_EQ(check_with(deletes("k", "")), Status::kDuplicateKey);
  EXPECT_EQ(check_with(deletes("a", "l")), Status::kDuplicateKey);
  EXPECT_EQ(check_with(deletes("a", "k")), Status::kOk);
  EXPECT_EQ(check_with([](RequestOp&) {}), Status::kKeyNotFound);
}

TEST(EtcdChecks, ForeignEntriesChangeNothing) {
  Node node;
  for (const std::string& bytes :
       {std::string(), std::string("hello, world"), Command{.kind = CommandKind(99)}.encode(),
        Command{.kind = kPut, .message = "\xff"}.encode()})
    EXPECT_EQ(node.apply(bytes), Status::kMalformed);
  EXPECT_EQ(node.store().revision(), 1);
}

// --- formats -------------------------------------------------------------------------------------

TEST(EtcdFormats, CommandsRepliesAndSnapshotsKeepTheirBytes) {
  const auto text_of = [](std::string_view hex) {
    const sluice::test::Bytes bytes = sluice::test::from_hex(hex);
    return std::string(reinterpret_cast<const char*>(bytes.data()), bytes.size());
  };
  const std::string command = text_of("01 01 07000000 0a016b 120176");
  EXPECT_EQ((Command{kPut, 7, put_of("k").SerializeAsString()}.encode()), command);
  Store store;
  std::string reply;
  store.apply(entry_of(command, 3, 4, 5), reply);
  EXPECT_EQ(reply, text_of("00 0200000000000000"));
  EXPECT_EQ(snapshot_of(store), text_of(R"(
    0100000000000000
    0000008000000000 0000000000000000 0000000000000000 0400000000000000 0300000000000000
    0500000000000000 0000000000000000 0000000000000000 0000000000000000 0000000000000000
    0000000000000000 0000000000000000
    0200000000000000 ffffffffffffffff 0100000000000000
    0000000000000000 0100000000000000
    0200000000000000 0200000000000000 0100000000000000 0000000000000000 0100000000000000
    01000000 01000000 6b 76)"));
}

// Today's leaders mark the store, so only an older log leads to format 2.
TEST(EtcdFormats, TheLimitsInAnOlderLogOutliveASnapshot) {
  Node old;
  pb::Lead unmarked;
  unmarked.set_log_id("1/5/first");
  unmarked.set_request_bytes_max(2048);
  unmarked.set_txn_ops_max(7);
  ASSERT_EQ(old.apply(kLead, unmarked), Status::kOk);
  const std::string snapshot = snapshot_of(old.machine);
  EXPECT_EQ(snapshot.substr(0, 16), std::string("\2\0\0\0\0\0\0\0\0\x08\0\0\7\0\0\0", 16));

  Node restarted;
  restore(restarted.machine, snapshot);
  EXPECT_EQ(restarted.store().limits(), (RequestLimits{2048, 7}));
  EXPECT_EQ(restarted.apply(kPut, put_of("k", std::string(2048, 'v'))), Status::kRequestTooLarge);
}

TEST(EtcdFormats, ASnapshotOfALaterFormatIsRefused) {
  Store store;
  std::string snapshot = snapshot_of(store);
  restore(store, snapshot);
  ++snapshot[0];
  EXPECT_THROW(restore(store, snapshot), std::runtime_error);
}

TEST(EtcdFormats, DecodersSurviveEachCutAndEachChangedByte) {
  const auto mutate = [](auto decoder, const std::vector<sluice::test::Bytes>& seeds) {
    for (sluice::test::Bytes seed : seeds) {
      decoder(seed);
      for (std::size_t at = 0; at < seed.size(); ++at) {
        decoder(std::span(seed).first(at));
        for (const std::byte flip : {std::byte{1}, std::byte{0x80}}) {
          seed[at] ^= flip;
          decoder(seed);
          seed[at] ^= flip;
        }
      }
    }
  };
  mutate(fuzz::etcd_commands, fuzz::etcd_commands_seeds());
  mutate(fuzz::etcd_snapshot, fuzz::etcd_snapshot_seeds());
}

// --- memory and threads --------------------------------------------------------------------------

std::int64_t indexed_keys(const Store& store) {
  std::int64_t count = 0;
  store.view().keys.scan(KeyRange::all(), [&](const Record&) { return ++count > 0; });
  return count;
}

TEST(EtcdStore, KeysOfEachLengthAreInTheOrderOfTheirBytes) {
  std::set<std::string> keys;
  std::vector<Record::Owner> records;
  KeyIndex index;
  for (std::size_t size = 1; size <= 70; ++size) {
    for (std::size_t at = 0; at < size; ++at) {
      for (const char letter : {'\xFF', '\0', 'a'}) {
        const std::string key = std::string(size, 'a').replace(at, 1, 1, letter);
        records.push_back(Record::make(key, {}));
        ASSERT_EQ(index.put(*records.back()) == nullptr, keys.insert(key).second);
      }
    }
  }
  std::vector<std::string> scanned;
  index.scan(KeyRange::all(), [&](const Record& record) {
    scanned.emplace_back(record.key());
    return true;
  });
  EXPECT_EQ(scanned, std::vector(keys.begin(), keys.end()));
}

TEST(EtcdStore, ACompactionFreesInStepsWhileAnotherThreadWritesASnapshot) {
  constexpr int kKeys = 12'000;  // an index of three levels
  const auto key = [](int number) { return std::to_string(100'000 + number * 7919 % kKeys); };
  Node node;
  node.start();
  for (int i = 0; i < kKeys; ++i) node.apply(kPut, put_of(key(i)));
  const std::string before = snapshot_of(node.machine);
  std::string meanwhile;
  std::jthread writer([&, frozen = node.machine.freeze()]() mutable {
    meanwhile = bytes_of(*frozen);
    frozen.reset();
  });

  std::set<std::string> kept;
  for (int i = 0; i < kKeys; ++i) {
    if (i % 50 == 0) kept.insert(key(i));
    if (i % 50 != 0) node.apply(kDeleteRange, deletion_of(key(i)));
  }
  EXPECT_EQ(node.store().view().keys.count({"103000", "109000"}, kKeys + 1), 6000);
  ASSERT_EQ(node.compact(node.store().revision()), Status::kOk);
  EXPECT_EQ(node.store().size_bytes(), kept.size() * (Record::kOverheadBytes + 7));
  EXPECT_EQ(indexed_keys(node.store()), kKeys);
  const std::string unswept = snapshot_of(node.machine);

  for (int i = 0; i < 3; ++i) node.tick();
  EXPECT_LE(indexed_keys(node.store()), std::ssize(kept) + 1024);
  EXPECT_EQ(node.store().key_count(), std::ssize(kept));
  for (int i = 0; i < kKeys; ++i) ASSERT_EQ(node.has(key(i)), kept.contains(key(i)));
  EXPECT_TRUE(snapshot_of(node.machine) == unswept);
  writer.join();
  EXPECT_TRUE(meanwhile == before);
}

TEST(EtcdStore, AWatchAtTheCompactionHasPreviousValuesAlsoAfterARestore) {
  Node node;
  node.apply(kPut, put_of("k", "old"));
  node.apply(kDeleteRange, deletion_of("k"));
  node.compact(3);
  restore(node.machine, snapshot_of(node.machine));
  const History history = node.store().history();
  node.machine.clear();
  ASSERT_EQ(history.first_revision(), 3);
  ASSERT_EQ(history.end() - history.find(3), 1u);
  EXPECT_EQ(history[history.find(3)].replaced()->value(), "old");
}

TEST(EtcdStore, DeletedValuesStayUntilALaterRevisionIsCompacted) {
  constexpr std::size_t kValueBytes = 100'000;
  Node node;
  node.apply(kPut, put_of("k", std::string(kValueBytes, 'v')));
  node.apply(kDeleteRange, deletion_of("k"));
  node.compact(node.store().revision());
  EXPECT_EQ(node.store().size_bytes(), 0u);
  EXPECT_GT(snapshot_of(node.machine).size(), kValueBytes);
  node.apply(kPut, put_of("other"));
  node.compact(node.store().revision());
  EXPECT_LT(snapshot_of(node.machine).size(), kValueBytes);
}

TEST(EtcdStore, TheLimitOfAReplyBoundsItsMemoryAndLeavesTheStateAlone) {
  TxnRequest request;
  *request.add_success()->mutable_request_put() = put_of("a");
  RangeRequest& range = *request.add_success()->mutable_request_range();
  range.set_key("k");
  range.set_range_end("l");
  DeleteRangeRequest& deletion = *request.add_success()->mutable_request_delete_range();
  deletion = deletion_of("k", "l");
  deletion.set_prev_kv(true);
  *request.add_success()->mutable_request_put() = put_of("z");

  std::set<std::string> states;
  for (const std::size_t bytes_max :
       {kNoReply, std::size_t{5000}, std::size_t{150'000}, kResponseBytesMax}) {
    Store store;
    std::string reply;
    std::uint64_t index = 0;
    const auto apply = [&](const std::string& command) {
      store.apply(entry_of(command, ++index), reply, bytes_max);
    };
    for (char digit = '0'; digit <= '9'; ++digit)
      apply(command_of(kPut, put_of({'k', digit}, std::string(10'000, 'v'))));
    apply(command_of(kTxn, request));
    const bool is_whole = bytes_max == kResponseBytesMax;
    EXPECT_EQ(Answer::decode(reply).status,
              is_whole || bytes_max == kNoReply ? Status::kOk : Status::kResponseTooLarge);
    EXPECT_EQ(reply.size() > 200'000, is_whole);
    EXPECT_LT(reply.capacity(), 2 * bytes_max + 100);
    EXPECT_EQ(store.key_count(), 2);
    states.insert(snapshot_of(store));
  }
  EXPECT_EQ(states.size(), 1u);
}

TEST(EtcdStore, OnlyTheOriginBuildsALargeResponse) {
  Node node({.node = 2});
  node.apply(kPut, put_of("k"));
  PutRequest request = put_of("k");
  request.set_prev_kv(true);
  for (const std::uint32_t origin : {1u, 2u}) {
    node.apply(Command{kPut, origin, request.SerializeAsString()}.encode());
    EXPECT_EQ(node.response<PutResponse>().has_prev_kv(), origin == 2);
  }
}

TEST(EtcdStore, TheHashOfARevisionStaysWhileWritesGoOn) {
  const auto hash = [](const Node& node, Revision revision) {
    std::string fields;
    EXPECT_EQ(node.store().view().hash_kv(revision, fields), Status::kOk);
    return fields;
  };
  Node node, other;
  node.apply(kPut, put_of("k", "a"));
  other.apply(kPut, put_of("k", "b"));
  const std::string at_2 = hash(node, 0);
  EXPECT_NE(hash(other, 0), at_2);
  node.apply(kDeleteRange, deletion_of("k"));
  EXPECT_EQ(hash(node, 2), at_2);
}

// --- the quota -----------------------------------------------------------------------------------

TEST(EtcdQuota, AFullStoreTakesWhatLeadsOutOfIt) {
  Node node({.quota_bytes = 10'000});
  node.start();
  node.grant(1, 5);
  node.apply(kPut, put_of("leased", "v", 1));
  int count = 0;
  while (node.apply(kPut, put_of("k" + std::to_string(count))) == Status::kOk) ++count;
  EXPECT_EQ(Answer::decode(node.reply).status, Status::kNoSpace);
  EXPECT_TRUE(node.store().is_full());
  EXPECT_EQ(node.grant(2, 5), Status::kNoSpace);

  TxnRequest deletes;
  *deletes.add_success()->mutable_request_delete_range() = deletion_of("k", "l");
  *deletes.add_failure()->mutable_request_put() = put_of("k");
  EXPECT_EQ(node.apply(kTxn, deletes), Status::kOk);
  EXPECT_EQ(node.apply(kPut, put_of("compact_rev_key", "42")), Status::kOk);
  EXPECT_EQ(node.about_lease(kLeaseKeepAlive, 1), Status::kOk);
  node.tick();
  node.tick(5 * kSecond);
  EXPECT_FALSE(node.has("leased"));
  EXPECT_EQ(node.apply(kPut, put_of("k")), Status::kNoSpace);

  EXPECT_EQ(node.compact(node.store().revision()), Status::kOk);
  EXPECT_FALSE(node.store().is_full());
  EXPECT_EQ(node.apply(kPut, put_of("k")), Status::kOk);
}

TEST(EtcdQuota, TheExemptKeyCannotFillTheMemory) {
  Node node({.quota_bytes = 1});
  node.start();
  const PutRequest large = put_of("compact_rev_key", std::string(600'000, 'x'));
  EXPECT_EQ(node.apply(kPut, large), Status::kOk);
  EXPECT_EQ(node.apply(kPut, large), Status::kNoSpace);
  node.compact(2);
  EXPECT_EQ(node.apply(kPut, large), Status::kOk);
}

// --- leases --------------------------------------------------------------------------------------

TEST(EtcdLeases, ALeaseExpiresAfterItsTimeAndNotBefore) {
  Node node;
  node.start();
  ASSERT_EQ(node.grant(0, 10), Status::kOk);
  const LeaseId id = node.response<LeaseGrantResponse>().id();
  EXPECT_GT(id, 0);
  node.apply(kPut, put_of("k", "v", id));
  node.tick();
  node.tick(7 * kSecond);
  EXPECT_EQ(node.ttl_s(id), 3);
  EXPECT_EQ(node.response<LeaseTimeToLiveResponse>().keys(0), "k");
  node.about_lease(kLeaseKeepAlive, id);
  node.tick();
  node.tick(10 * kSecond - 1);
  EXPECT_TRUE(node.has("k"));
  node.tick(1);
  EXPECT_FALSE(node.has("k"));
  EXPECT_EQ(node.ttl_s(id), -1);
  EXPECT_EQ(node.grant(0, kLeaseTtlSecondsMax + 1), Status::kLeaseTtlTooLarge);
}

TEST(EtcdLeases, ALateExpiryLosesToARenewalAndALostOneIsRepeated) {
  Node node;
  node.start();
  node.grant(1, 2);
  node.tick();
  const std::vector<std::string> late = node.machine.tick(node.now_ns += 2 * kSecond, 0);
  ASSERT_EQ(late.size(), 1u);
  EXPECT_EQ(node.machine.tick(node.now_ns += kSecond, 0), late);
  node.about_lease(kLeaseKeepAlive, 1);
  node.apply(late[0]);
  EXPECT_EQ(node.ttl_s(1), 2);
}

TEST(EtcdLeases, ANewLeaderRestartsTheTimersAndAFollowerHasNone) {
  Node node;
  node.start();
  node.grant(1, 10);
  node.tick();
  node.machine.on_role(Machine::Role::kFollower, Term(2));
  EXPECT_TRUE(node.machine.tick(node.now_ns += 60 * kSecond, 0).empty());
  node.machine.on_role(Machine::Role::kLeader, Term(node.term = 3));
  node.start();
  node.tick(9 * kSecond);
  EXPECT_EQ(node.ttl_s(1), 1);
  node.tick();  // Like a renewal, the answer reaches the timers at the next tick.
  node.tick(kSecond);
  EXPECT_EQ(node.ttl_s(1), -1);
}

// --- backups -------------------------------------------------------------------------------------

TEST(EtcdRestore, EachRestoreOfOneBackupPassesTheRevisionsOfTheOneBefore) {
  Node first;
  EXPECT_EQ(first.machine.availability(), Status::kStarting);
  first.start();
  first.apply(kPut, put_of("k"));
  EXPECT_EQ(first.store().revision(), 2);
  const std::string backup = snapshot_of(first.machine);

  Revision seen = 1'000'000'000;
  std::uint64_t now_ns = first.now_ns;
  const auto expect_jump = [&](Machine::Options options, const std::string& log_id) {
    Node node(options, log_id);
    node.now_ns = now_ns += kSecond;
    restore(node.machine, backup);
    EXPECT_EQ(node.machine.availability(), Status::kStarting);
    node.start();
    const Revision revision = node.store().revision();
    EXPECT_GT(revision, seen);
    EXPECT_EQ(node.store().view().compact_revision, revision);
    EXPECT_EQ(node.store().view().get("k")->mod_revision, 2);
    node.machine.on_role(Machine::Role::kLeader, Term(++node.term));
    node.start();
    EXPECT_EQ(node.store().revision(), revision);
    seen = revision + 99'999;  // short revisions rise by 100,000 a second
  };
  expect_jump({}, "1/6/second");
  expect_jump({}, "1/7/second");
  expect_jump({}, "1/8/first");
  expect_jump({.members_revision = 65'536}, "1/5/first");  // sluice recover

  for (const char* log_id : {"1/5/first", "1/0/first"}) {
    Node member({.members_revision = 9}, log_id);
    restore(member.machine, backup);
    EXPECT_EQ(member.machine.availability(), Status::kOk);
  }
}

/// Its clock shows `time_s` since 1970.
struct RestoredNode : Node {
  RestoredNode(const std::string& snapshot, std::uint64_t time_s, Machine::Options options = {})
      : Node(options, "1/" + std::to_string(time_s) + "/restored") {
    now_ns = time_s * kSecond;
    if (!snapshot.empty()) restore(machine, snapshot);
    start();
  }
  std::string backup() { return snapshot_of(machine); }
};

constexpr std::uint64_t kYear2027 = 1'798'761'600, kYear2056 = 2'713'910'400;

TEST(EtcdRestore, ABackupGetsShortRevisions) {
  RestoredNode first({}, kYear2027 - 60);
  EXPECT_EQ(first.store().revision(), 1);
  const std::string backup = snapshot_of(first.machine);
  EXPECT_EQ(backup[0], 3);

  RestoredNode second(backup, kYear2027);
  const Revision revision = second.store().revision();
  EXPECT_EQ(revision, 6'307'200'000'000);
  EXPECT_EQ(second.store().view().compact_revision, revision);

  const std::string later = snapshot_of(second.machine);
  EXPECT_EQ(RestoredNode(later, kYear2027 + 1).store().revision(), revision + 100'000);
  EXPECT_EQ(RestoredNode(backup, kYear2027 + 2).store().revision(), revision + 200'000);
  EXPECT_LT(RestoredNode(later, kYear2056).store().revision(), kShortRevisionsEnd);
  // This clock is behind the store.
  EXPECT_EQ(RestoredNode(later, kYear2027 - 1).store().revision(), (kYear2027 - 1) * 1'000'000);
}

TEST(EtcdRestore, AnOlderBackupKeepsLongRevisionsUnlessTheOperatorChooses) {
  using enum RevisionDigits;
  constexpr Revision kLong = kYear2027 * 1'000'000;
  Node old;
  pb::Lead unmarked;
  unmarked.set_log_id("1/5/first");
  old.apply(kLead, unmarked);
  const std::string backup = snapshot_of(old.machine);
  EXPECT_EQ(backup[0], 1);
  RestoredNode restored(backup, kYear2027);
  EXPECT_EQ(restored.store().revision(), kLong);
  EXPECT_LT(RestoredNode(backup, kYear2027, {.revision_digits = k14}).store().revision(),
            kShortRevisionsEnd);

  const std::string later = snapshot_of(restored.machine);
  for (const std::uint64_t days : {1u, 2u}) {
    EXPECT_EQ(RestoredNode(later, kYear2027 + days * 86'400).store().revision(),
              kLong + days * 86'400'000'000);
  }
  const std::string marked = RestoredNode({}, kYear2027 - 1).backup();
  EXPECT_EQ(RestoredNode(marked, kYear2027, {.revision_digits = k16}).store().revision(), kLong);
}

TEST(EtcdRestore, TheRevisionOfACommandNeverLowersOrOverflowsThatOfTheStore) {
  Node node;
  node.start();
  pb::Lead lead;
  lead.set_log_id("1/6/second");
  lead.set_revision(std::numeric_limits<Revision>::max());
  EXPECT_EQ(node.apply(kLead, lead), Status::kMalformed);
  lead.set_revision(1);
  EXPECT_EQ(node.apply(kLead, lead), Status::kOk);
  EXPECT_EQ(node.store().revision(), static_cast<Revision>(node.now_ns / 1000));
}

// --- imports -------------------------------------------------------------------------------------

Step step_with(const std::string& key, LeaseId lease = 0) {
  Step step;
  if (lease != 0) step.add_leases()->set_id(lease);
  mvccpb::KeyValue& kv = *step.add_kvs();
  kv.set_key(key);
  kv.set_create_revision(7);
  kv.set_mod_revision(100);
  kv.set_version(3);
  kv.set_lease(lease);
  return step;
}

TEST(EtcdImport, TheStoreServesNothingUntilTheLastStep) {
  Node node;
  node.start();
  ASSERT_EQ(node.import_step(Step::BEGIN, 1, 0), Status::kOk);
  for (int i = 0; i < 2; ++i)
    ASSERT_EQ(node.import_step(Step::ADD, 1, 1, step_with("k", 9)), Status::kOk);
  restore(node.machine, snapshot_of(node.machine));
  EXPECT_EQ(node.machine.availability(), Status::kImporting);
  EXPECT_EQ(node.apply(kPut, put_of("k")), Status::kImporting);
  node.tick();
  node.tick(60 * kSecond);
  EXPECT_EQ(node.import_step(Step::FINISH, 1, 3), Status::kImportReplaced);
  ASSERT_EQ(node.import_step(Step::FINISH, 1, 2), Status::kOk);

  EXPECT_EQ(node.ttl_s(9), 2);
  EXPECT_EQ(node.store().view().compact_revision, 100);
  EXPECT_EQ(node.store().history().first_revision(), 101);
  node.apply(kPut, put_of("k"));
  const Record& record = *node.store().view().get("k");
  EXPECT_EQ(std::tuple(record.create_revision, record.mod_revision, record.version),
            std::tuple(7, 101, 4));
  EXPECT_EQ(node.import_step(Step::BEGIN, 2, 0), Status::kAlreadyWritten);
  EXPECT_EQ(node.import_step(Step::ABORT, 1, 3), Status::kAlreadyWritten);
}

TEST(EtcdImport, ASecondImportReplacesAnUnfinishedOne) {
  Node node;
  node.import_step(Step::BEGIN, 1, 0);
  node.import_step(Step::ADD, 1, 1, step_with("old"));
  ASSERT_EQ(node.import_step(Step::BEGIN, 2, 0), Status::kOk);
  EXPECT_EQ(node.import_step(Step::FINISH, 1, 2), Status::kImportReplaced);
  EXPECT_FALSE(node.has("old"));
  node.import_step(Step::ADD, 2, 1, step_with("new"));
  EXPECT_EQ(node.import_step(Step::ADD, 2, 2, step_with("new")), Status::kDuplicateKey);
  for (int i = 0; i < 2; ++i) EXPECT_EQ(node.import_step(Step::ABORT, 2, 2), Status::kOk);
  EXPECT_EQ(node.store().size_bytes(), 0u);
  node.apply(kPut, put_of("k"));
  EXPECT_EQ(node.store().revision(), 2);
}

TEST(EtcdImport, AnExpiryInTheSourceTakesItsRevision) {
  Node node;
  node.import_step(Step::BEGIN, 1, 0);
  Step step = step_with("k", 9);
  step.add_expired(9);
  node.import_step(Step::ADD, 1, 1, step);
  node.import_step(Step::FINISH, 1, 2);
  EXPECT_EQ(node.store().revision(), 101);
  EXPECT_EQ(node.store().history().first_revision(), 102);
  EXPECT_EQ(node.store().size_bytes(), 0u);
}

}  // namespace
}  // namespace sluice::etcd::test
