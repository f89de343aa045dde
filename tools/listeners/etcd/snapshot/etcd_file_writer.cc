#include <openssl/evp.h>

#include <algorithm>
#include <bit>
#include <memory>
#include <utility>
#include <vector>

#include "tools/listeners/etcd/snapshot/etcd_file.h"
#include "tools/listeners/etcd/store/encoding.h"

namespace sluice::etcd {
namespace {

std::string big_endian(std::int64_t number) {
  return std::string(bolt::bytes_of(std::byteswap(number)));
}

std::string revision_key(Revision revision, std::int64_t place = 0) {
  return big_endian(revision) + '_' + big_endian(place);
}

/// The bucket `key`.
class Versions {
 public:
  /// The history is in the order of the file already. Only the versions before it need sorting.
  explicit Versions(const View& view) : history_(view.history) {
    const Revision before = history_.first_revision() - 1;
    older_.reserve(static_cast<std::size_t>(view.keys.count(KeyRange::all(), before)));
    view.keys.scan(KeyRange::all(), [&](const Record& newest) {
      if (const Record* record = newest.at(before))
        older_.push_back({record->mod_revision, record});
      return true;
    });
    std::ranges::sort(older_, [](const Version& a, const Version& b) {
      return a.revision != b.revision ? a.revision < b.revision : a.record->key() < b.record->key();
    });
  }

  void fill(const bolt::Put& put) const {
    Revision last = 1;
    std::int64_t place = 0;
    std::string value;
    const auto add = [&](const Record& record) {
      place = std::exchange(last, record.mod_revision) == record.mod_revision ? place + 1 : 0;
      encode(record, value);
      put(revision_key(last, place) + (record.is_deletion() ? "t" : ""), value);
    };
    for (const Version& version : older_) add(*version.record);
    for (auto at = history_.find(1); at < history_.end(); ++at) add(history_[at]);
    // A restore or an import leaves a revision without a version. etcdutl takes the revision for
    // `status` and `--bump-revision` from the last pair. No client sees a deletion without a key.
    if (last < history_.revision()) put(revision_key(history_.revision()) + 't', {});
  }

 private:
  struct Version {
    Revision revision;
    const Record* record;
  };

  static void encode(const Record& record, std::string& out) {
    out.clear();
    append_bytes(out, 1, record.key());
    if (record.is_deletion()) return;
    append_number(out, 2, record.create_revision);
    append_number(out, 3, record.mod_revision);
    append_number(out, 4, record.version);
    if (record.value_bytes > 0) append_bytes(out, 5, record.value());
    append_number(out, 6, record.lease);
  }

  const History& history_;
  std::vector<Version> older_;
};

void fill_leases(const Leases::Frozen& frozen, const bolt::Put& put) {
  std::vector<Lease> leases = Leases::list(frozen);
  // As bytes, the negative ids come last.
  std::ranges::rotate(leases, std::ranges::lower_bound(leases, 0, {}, &Lease::id));
  for (const Lease& lease : leases) {
    std::string value;
    append_number(value, 1, lease.id);
    append_number(value, 2, lease.ttl_s);
    put(big_endian(lease.id), value);
  }
}

/// It names no version of the storage, so each etcd takes the file as one of its own.
void fill_meta(Revision compact_revision, const bolt::Put& put) {
  if (compact_revision < 0) return;
  put("finishedCompactRev", revision_key(compact_revision));
  put("scheduledCompactRev", revision_key(compact_revision));
}

}  // namespace

void write_etcd_file(const View& view, const Leases::Frozen& leases, const bolt::Output& output) {
  const Versions versions(view);
  const std::vector<bolt::Bucket> buckets{
      {"alarm"},
      {"auth"},
      {"authRoles"},
      {"authUsers"},
      {"cluster"},
      {"key", [&](const bolt::Put& put) { versions.fill(put); }},
      {"lease", [&](const bolt::Put& put) { fill_leases(leases, put); }},
      {"members"},
      {"members_removed"},
      {"meta", [&](const bolt::Put& put) { fill_meta(view.compact_revision, put); }}};

  const auto expect_hashed = [](int result) {
    if (result != 1) throw std::runtime_error("OpenSSL cannot compute SHA-256");
  };
  const std::unique_ptr<EVP_MD_CTX, void (*)(EVP_MD_CTX*)> hash(EVP_MD_CTX_new(), EVP_MD_CTX_free);
  expect_hashed(hash ? EVP_DigestInit(hash.get(), EVP_sha256()) : 0);
  bolt::write_file(buckets, [&](std::string_view bytes, std::uint64_t remaining_bytes) {
    expect_hashed(EVP_DigestUpdate(hash.get(), bytes.data(), bytes.size()));
    output(bytes, remaining_bytes);
  });
  unsigned char sum[kFileHashBytes];
  expect_hashed(EVP_DigestFinal(hash.get(), sum, nullptr));
  output(bolt::bytes_of(sum), 0);
}

}  // namespace sluice::etcd
