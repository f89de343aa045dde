#include "tests/fuzz/etcd_decoders.h"

#include <stdexcept>

#include "tests/etcd/store_driver.h"
#include "tools/listeners/etcd/proto/store.pb.h"
#include "tools/listeners/etcd/store/encoding.h"
#include "wire/check.h"

namespace sluice::fuzz {
namespace {

using etcd::CommandKind;
using etcd::Store;

std::string_view as_script(std::span<const std::byte> bytes) {
  return {reinterpret_cast<const char*>(bytes.data()), bytes.size()};
}

test::Bytes as_seed(std::string_view text) {
  const auto bytes = std::as_bytes(std::span(text));
  return {bytes.begin(), bytes.end()};
}

void run_script(Store& store, std::string_view script) {
  std::string reply;
  for (std::uint64_t index = 1; !script.empty(); ++index) {
    const std::string_view command = script.substr(1, static_cast<unsigned char>(script[0]));
    script.remove_prefix(1 + command.size());
    store.apply(etcd::test::entry_of(command, index, 1 + index / 4, index << 30), reply);
    store.sweep();
  }
}

/// Returns everything that clients can read.
std::string contents_of(const Store& store) {
  std::string out = std::to_string(store.size_bytes());
  const etcd::History& history = store.history();
  for (auto at = history.find(0); at < history.end(); ++at) append_event(out, history[at], true);
  etcdserverpb::RangeRequest all;
  all.set_key(std::string(1, '\0'));
  all.set_range_end(all.key());
  for (const etcd::Revision revision : {store.view().compact_revision, store.revision()}) {
    all.set_revision(revision);
    SLUICE_CHECK(store.view().range(all, out) == etcd::Status::kOk);
    SLUICE_CHECK(store.view().hash_kv(revision, out) == etcd::Status::kOk);
  }
  etcd::append_lease_list(out, store.leases().freeze());
  return out;
}

void expect_round_trip(Store& store) {
  const std::string snapshot = etcd::test::snapshot_of(store);
  Store copy;
  etcd::test::restore(copy, snapshot);
  SLUICE_CHECK(contents_of(copy) == contents_of(store));
  SLUICE_CHECK(etcd::test::snapshot_of(copy) == snapshot);
}

struct Script {
  Script& add(CommandKind kind, const google::protobuf::MessageLite& message) {
    const std::string command = etcd::test::command_of(kind, message);
    text += static_cast<char>(command.size()) + command;
    return *this;
  }
  std::string text;
};

std::string script_of_clients() {
  etcdserverpb::LeaseGrantRequest grant;
  grant.set_id(1);
  etcdserverpb::LeaseRevokeRequest lease;
  lease.set_id(1);
  etcdserverpb::PutRequest put;
  put.set_key("a");
  put.set_value("1");
  put.set_lease(1);
  etcdserverpb::DeleteRangeRequest deletion;
  deletion.set_key("a");
  deletion.set_range_end("b");
  etcdserverpb::TxnRequest txn;
  txn.add_compare()->set_key("c");
  *txn.add_success()->mutable_request_delete_range() = deletion;
  txn.add_success()->mutable_request_txn()->add_success()->mutable_request_put()->set_key("c");
  txn.add_success()->mutable_request_range()->set_key("c");
  etcdserverpb::CompactionRequest compaction;
  compaction.set_revision(3);
  etcd::pb::Guarded guard;
  guard.set_kind(static_cast<std::uint32_t>(CommandKind::kLeaseRevoke));
  guard.set_message(lease.SerializeAsString());
  guard.add_leases(1);
  guard.add_forbidden()->set_key("a");
  return Script()
      .add(CommandKind::kLeaseGrant, grant)
      .add(CommandKind::kPut, put)
      .add(CommandKind::kGuarded, guard)
      .add(CommandKind::kTxn, txn)
      .add(CommandKind::kPut, put)
      .add(CommandKind::kCompact, compaction)
      .add(CommandKind::kLeaseKeepAlive, lease)
      .add(CommandKind::kLeaseTimeToLive, lease)
      .add(CommandKind::kLeaseRevoke, lease)
      .add(CommandKind::kDeleteRange, deletion)
      .add(CommandKind::kLeaseGrant, grant)
      .add(CommandKind::kPut, put)
      .text;
}

std::string script_of_nodes() {
  Script script;
  etcd::pb::Lead lead;
  lead.set_log_id("1/2/a");
  etcdserverpb::Member member;
  member.set_name("n");
  script.add(CommandKind::kLead, lead).add(CommandKind::kAnnounce, member);
  etcd::pb::ImportStep step;
  step.set_id(1);
  step.set_revision(9);
  step.add_leases()->set_id(2);
  mvccpb::KeyValue& kv = *step.add_kvs();
  kv.set_key("a");
  kv.set_create_revision(2);
  kv.set_mod_revision(9);
  kv.set_version(2);
  kv.set_lease(2);
  for (const auto action : {step.BEGIN, step.ADD, step.FINISH}) {
    step.set_action(action);
    script.add(CommandKind::kImport, step);
    step.set_sequence(step.sequence() + 1);
  }
  etcd::pb::Expire expire;
  expire.add_leases()->set_id(2);
  lead.set_recoveries(1);
  return script.add(CommandKind::kExpire, expire).add(CommandKind::kLead, lead).text;
}

}  // namespace

void etcd_commands(std::span<const std::byte> bytes) {
  Store store;
  run_script(store, as_script(bytes));
  expect_round_trip(store);
}

std::vector<test::Bytes> etcd_commands_seeds() {
  return {as_seed(script_of_clients()), as_seed(script_of_nodes())};
}

void etcd_snapshot(std::span<const std::byte> bytes) {
  Store store;
  try {
    etcd::test::restore(store, as_script(bytes));
  } catch (const std::runtime_error&) {
    SLUICE_CHECK(store.size_bytes() == 0);
    return;
  }
  expect_round_trip(store);
  static const std::string script = script_of_clients();
  run_script(store, script);
  (void)contents_of(store);
}

std::vector<test::Bytes> etcd_snapshot_seeds() {
  std::vector<test::Bytes> seeds;
  for (const std::string& script : {script_of_clients(), script_of_nodes()}) {
    Store store;
    run_script(store, script);
    seeds.push_back(as_seed(etcd::test::snapshot_of(store)));
  }
  return seeds;
}

}  // namespace sluice::fuzz
