// The import of a file from `etcdctl snapshot save`.
#include <fcntl.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <chrono>
#include <optional>
#include <string>
#include <system_error>

#include "tools/listeners/etcd/import/destination.h"
#include "tools/listeners/etcd/snapshot/etcd_file.h"

namespace sluice::etcd {
namespace {

class MappedFile {
 public:
  /// Throws bolt::BadFile.
  explicit MappedFile(const std::string& path) {
    const int file = ::open(path.c_str(), O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    if (file < 0) throw unreadable(errno);
    struct stat facts{};
    const bool is_regular = ::fstat(file, &facts) == 0 && S_ISREG(facts.st_mode);
    size_ = static_cast<std::size_t>(facts.st_size);
    if (is_regular) bytes_ = ::mmap(nullptr, size_, PROT_READ, MAP_PRIVATE, file, 0);
    const int error = errno;
    ::close(file);
    if (!is_regular) throw bolt::BadFile("is no regular file");
    if (size_ == 0) throw bolt::BadFile("is empty");
    if (bytes_ == MAP_FAILED) throw unreadable(error);
  }
  ~MappedFile() { ::munmap(bytes_, size_); }
  MappedFile(const MappedFile&) = delete;
  MappedFile& operator=(const MappedFile&) = delete;

  [[nodiscard]] std::string_view bytes() const { return {static_cast<const char*>(bytes_), size_}; }

 private:
  static bolt::BadFile unreadable(int error) {
    return bolt::BadFile("cannot be read: " + std::generic_category().message(error));
  }

  void* bytes_ = MAP_FAILED;
  std::size_t size_ = 0;
};

/// Clients may have seen later revisions, so it follows the rule of a restore. Only a file that is
/// ahead of the short clock shows that they have seen long ones.
Revision raised(const EtcdFile& state, RevisionDigits digits) {
  const std::chrono::nanoseconds time = std::chrono::system_clock::now().time_since_epoch();
  const auto time_ns = static_cast<std::uint64_t>(time.count());
  const std::optional<Revision> short_revision = short_revision_after(state.revision, time_ns);
  if (short_revision && digits != RevisionDigits::k16) return *short_revision;
  if (digits != RevisionDigits::k14) return long_revision_after(state.revision, time_ns);
  throw ImportError(
      "the file's revision " + std::to_string(state.revision) +
      " is too high for --revision-digits 14 at this machine's date. Nothing was imported");
}

ImportedFile send_state(const EtcdFile& state, const ImportOptions& options) {
  Destination destination(options);
  ImportedFile done{{raised(state, options.revision_digits), 0, state.lease_ttls_s.size()},
                    state.revision,
                    state.user_count};
  try {
    destination.begin(done.revision);
    for (const auto& [id, ttl_s] : state.lease_ttls_s) destination.add_lease(id, ttl_s);
    for (const auto& [key, encoded] : state.keys) {
      mvccpb::KeyValue kv;
      if (!kv.ParseFromArray(encoded.data(), static_cast<int>(encoded.size())) || kv.key() != key)
        throw ImportError(options.from_snapshot + " has changed during the import");
      // An etcd that restores the file keeps such a key forever too.
      if (kv.lease() != 0 && !state.lease_ttls_s.contains(kv.lease())) {
        kv.clear_lease();
        if (done.orphan_count++ == 0) done.first_orphan = printable_key(key);
      }
      destination.add_key(std::move(kv));
      if (++done.keys % 256 == 0 && options.on_progress)
        options.on_progress(done.keys, state.keys.size());
    }
    destination.finish();
  } catch (const std::runtime_error& error) {
    throw ImportError(std::string(error.what()).append(destination.aftermath()));
  }
  return done;
}

}  // namespace

ImportedFile import_file(const ImportOptions& options) try {
  const MappedFile file(options.from_snapshot);
  return send_state(read_etcd_file(file.bytes(), !options.skips_hash_check), options);
} catch (const bolt::BadFile& error) {
  throw ImportError(options.from_snapshot + ' ' + error.what() + ". Nothing was imported");
}

}  // namespace sluice::etcd
