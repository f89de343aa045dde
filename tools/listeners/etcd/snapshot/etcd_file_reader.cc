#include <openssl/sha.h>

#include <algorithm>
#include <limits>

#include "tools/listeners/etcd/proto/store.pb.h"
#include "tools/listeners/etcd/snapshot/etcd_file.h"
#include "tools/listeners/etcd/store/keyspace.h"

namespace sluice::etcd {
namespace {

constexpr std::size_t kRevisionBytes = 17;
/// It leaves room to raise the revision.
constexpr Revision kFileRevisionMax = kRevisionMax / 4;

void expect_valid(bool condition, const char* part) {
  if (!condition) throw bolt::BadFile(std::string("is damaged: it has an invalid ") + part);
}

bool decode(std::string_view bytes, google::protobuf::MessageLite& message) {
  return bytes.size() <= std::numeric_limits<int>::max() &&
         message.ParseFromArray(bytes.data(), static_cast<int>(bytes.size()));
}

std::int64_t number_in(std::string_view bytes) {
  std::uint64_t number = 0;
  for (const char byte : bytes.substr(0, 8)) number = number << 8 | static_cast<std::uint8_t>(byte);
  return static_cast<std::int64_t>(number);
}

Revision revision_in(std::string_view bytes) {
  const Revision revision = number_in(bytes);
  expect_valid(bytes.size() == kRevisionBytes && bytes[8] == '_' && revision >= 0 &&
                   revision <= kFileRevisionMax,
               "revision");
  return revision;
}

void check_hash(std::string_view file) {
  if (file.size() % bolt::read_meta(file).page_bytes != kFileHashBytes) {
    throw bolt::BadFile(
        "does not end with a checksum. If it is member/snap/db of a stopped etcd, add "
        "--skip-hash-check");
  }
  unsigned char sum[kFileHashBytes]{};
  SHA256(reinterpret_cast<const unsigned char*>(file.data()), file.size() - sizeof sum, sum);
  if (!file.ends_with(bolt::bytes_of(sum))) throw bolt::BadFile("is damaged: its SHA-256 is wrong");
}

void read_fact(std::string_view name, std::string_view value, EtcdFile& state) {
  if (name == "scheduledCompactRev" || name == "finishedCompactRev")
    state.revision = std::max(state.revision, revision_in(value));
  if (name != "storageVersion" || value.empty()) return;
  // etcd 3.7 has changed nothing in these buckets.
  if (value != "3.5.0" && value != "3.6.0" && value != "3.7.0") {
    throw bolt::BadFile(
        "is from a newer etcd than this version knows: restore it there, and import with --from");
  }
}

void read_version(std::string_view key, std::string_view value, EtcdFile& state) {
  const bool is_deletion = key.size() == kRevisionBytes + 1 && key.back() == 't';
  const Revision revision = revision_in(is_deletion ? key.substr(0, kRevisionBytes) : key);
  state.revision = std::max(state.revision, revision);
  if (value.empty()) return;  // It only marks a revision, as after `--bump-revision`.
  mvccpb::KeyValue kv;
  expect_valid(decode(value, kv) && !kv.key().empty(), "key");
  if (is_deletion) return (void)state.keys.erase(kv.key());
  expect_valid(kv.mod_revision() == revision && kv.create_revision() >= 1 &&
                   kv.create_revision() <= revision && kv.version() >= 1 &&
                   kv.version() <= kFileRevisionMax,
               "version of a key");
  state.keys[kv.key()] = value;
}

void read_lease(std::string_view key, std::string_view value, EtcdFile& state) {
  pb::ImportStep::Lease lease;  // It has the same two fields.
  expect_valid(decode(value, lease) && lease.id() != 0 && key.size() == sizeof(LeaseId) &&
                   lease.id() == number_in(key) && lease.ttl_s() <= kLeaseTtlSecondsMax,
               "lease");
  state.lease_ttls_s[lease.id()] = lease.ttl_s();
}

}  // namespace

EtcdFile read_etcd_file(std::string_view file, bool checks_hash) {
  if (checks_hash) check_hash(file);
  const bolt::Reader reader(file);
  EtcdFile state;
  const auto scan = [&](const std::string& bucket, auto read) {
    if (!reader.scan(bucket, [&](auto key, auto value) { read(key, value, state); }))
      throw bolt::BadFile("is no snapshot of etcd: it lacks the bucket '" + bucket + "'");
  };
  scan("meta", read_fact);
  scan("key", read_version);
  scan("lease", read_lease);
  reader.scan("authUsers", [&](auto, auto) { ++state.user_count; });
  return state;
}

}  // namespace sluice::etcd
