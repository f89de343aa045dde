#include "engine/storage/identity.h"

#include <algorithm>
#include <array>
#include <cerrno>
#include <cinttypes>
#include <cstdio>
#include <cstring>

#include "engine/io/blocking.h"
#include "engine/storage/admission_file.h"
#include "engine/storage/ballast.h"
#include "engine/storage/founder_mark.h"
#include "engine/storage/identity_generated.h"
#include "engine/storage/identity_version_3.h"
#include "engine/storage/manifest_file.h"
#include "engine/storage/reserve_mark.h"
#include "engine/storage/small_file.h"
#include "wire/checksum.h"

namespace sluice::storage {
namespace {

constexpr std::uint32_t kMagic = 0x49554C53;  // "SLUI"
constexpr std::uint8_t kLayoutVersion = 2;
constexpr std::uint8_t kLayoutWithoutManifests = 1;
constexpr std::size_t kChecksumOffset = 8;
static_assert(sizeof(Identity) == 112);

std::string errno_text(int error) { return std::strerror(error < 0 ? -error : error); }

/// Reads a whole identity file. Errors kIo when it is missing, those of decode_identity().
/// Sets `old_layout` if it is one of a store without manifests.
Result<NodeRecord> read_copy(io::Io& io, const std::string& path, int& error, bool& old_layout) {
  std::array<std::byte, kIdentityBytes> block{};
  const std::int32_t got = read_into(io, path, block);
  error = got < 0 ? -got : 0;
  if (got < 0) return fail(Errc::kIo);
  const auto identity = decode_node_record(std::span(block).first(static_cast<std::size_t>(got)));
  constexpr std::size_t kVersionOffset = 4;
  if (identity && block[kVersionOffset] == std::byte{kLayoutWithoutManifests}) old_layout = true;
  return identity;
}

bool lacks_space(std::int32_t result) { return result == -ENOSPC || result == -EDQUOT; }

std::array<std::byte, kIdentityBytes> block_of(const NodeRecord& record) {
  std::array<std::byte, kIdentityBytes> block{};
  encode_node_record(record, block);
  return block;
}

std::string parent_of(const std::string& path) {
  std::string trimmed = path;
  while (trimmed.size() > 1 && trimmed.back() == '/') trimmed.pop_back();
  const auto slash = trimmed.rfind('/');
  if (slash == std::string::npos) return ".";
  return slash == 0 ? "/" : trimmed.substr(0, slash);
}

struct Paths {
  std::string lock, first, second;
  explicit Paths(const std::string& dir)
      : lock(dir + "/LOCK"), first(dir + "/identity.a"), second(dir + "/identity.b") {}
};

struct Copies {
  Result<NodeRecord> first, second;
  bool first_missing = false, second_missing = false;
  bool old_layout = false;  // one of them has it
};

Copies read_copies(io::Io& io, const Paths& paths) {
  int error = 0;
  bool old_layout = false;
  auto first = read_copy(io, paths.first, error, old_layout);
  const bool first_missing = error == ENOENT;
  error = 0;
  auto second = read_copy(io, paths.second, error, old_layout);
  return {std::move(first), std::move(second), first_missing, error == ENOENT, old_layout};
}

std::expected<io::Handle, std::string> lock(io::Io& io, const std::string& data_dir,
                                            const Paths& paths, int& error) {
  auto handle = io.lock_file(paths.lock.c_str(), error);
  if (handle) return *handle;
  if (handle.error() == Errc::kInUse) {
    const std::string process = error > 0 ? "process " + std::to_string(error) : "another process";
    error = 0;
    return std::unexpected("data directory " + data_dir + " is in use by " + process +
                           "; stop that one or name another directory");
  }
  return std::unexpected("cannot lock " + paths.lock + ": " + errno_text(error) +
                         "; name a directory that this user may write");
}

/// Such a directory is not damaged, and this program may not repair, cut or remove anything in it.
bool is_of_newer_program(const Copies& copies) {
  const auto needs_more = [](const Result<NodeRecord>& copy) {
    return copy && !has_all(kFeatures, copy->features.raised);
  };
  const auto is_unknown = [](const Result<NodeRecord>& copy) {
    return !copy && copy.error() == Errc::kBadVersion;
  };
  return needs_more(copies.first) || needs_more(copies.second) ||
         (is_unknown(copies.first) && is_unknown(copies.second));
}

/// Returns the newer copy, or the only readable one. Errors: a line for people.
std::expected<NodeRecord, std::string> agree(const std::string& data_dir, const Copies& copies) {
  if (is_of_newer_program(copies)) {
    return std::unexpected("data directory " + data_dir +
                           " was used by a newer Sluice, whose format this one does not know; "
                           "start the newer one");
  }
  if (auto newer = newer_node_record(copies.first, copies.second)) return std::move(*newer);
  if (copies.first && copies.second) {
    return std::unexpected("data directory " + data_dir +
                           " has two identity files that contradict each other; restore one of "
                           "them from where it came");
  }
  return std::unexpected("data directory " + data_dir +
                         " has no readable identity (identity.a and identity.b are damaged or "
                         "missing beside segments); restore one of them, or start this node "
                         "with an empty directory under a new node id");
}

/// True if the directory holds nothing that a node ever acknowledged.
bool is_new(io::Io& io, const std::string& data_dir, const Copies& copies) {
  if (!copies.first_missing || !copies.second_missing) return false;
  int error = 0;
  auto names = io.list_directory(data_dir.c_str(), error);
  if (!names) return false;
  for (const auto& name : *names) {
    if (!name.starts_with("shard-") || name.find('.') != std::string::npos) continue;
    auto files = io.list_directory((data_dir + "/" + name).c_str(), error);
    if (!files) return false;
    if (std::ranges::any_of(*files, [](const auto& f) { return f.ends_with(".segment"); })) {
      return false;
    }
  }
  return true;
}

std::string mismatch(const std::string& data_dir, const DirectoryIdentity& found,
                     const DirectoryIdentity& wanted) {
  if (found.cluster_name != wanted.cluster_name) {
    return "data directory " + data_dir + " belongs to cluster '" + found.cluster_name +
           "', not to '" + wanted.cluster_name + "'; name another directory or cluster id";
  }
  if (wanted.node != kNoNode && found.node != wanted.node) {
    return "data directory " + data_dir + " belongs to node " + std::to_string(found.node.value()) +
           ", not to node " + std::to_string(wanted.node.value()) +
           "; name another directory or node id. If it is restored and has not served yet, empty "
           "it, and run 'sluice restore' with --node-id " +
           std::to_string(wanted.node.value());
  }
  return {};
}

/// Makes the names of the copies and of the shard directories durable.
std::int32_t sync_with_parent(io::Io& io, const std::string& data_dir) {
  const auto result = sync_directory(io, data_dir);
  return result >= 0 ? sync_directory(io, parent_of(data_dir)) : result;
}

segments::Options options_of(const DirectoryIdentity& identity, ShardId shard) {
  segments::Options options;
  options.directory = identity.directory;
  options.shard = shard;
  return options;
}

/// Unlinks a spare file of a stream that no process has open, if it has one.
void release_spare(io::Io& io, const std::string& directory) {
  int error = 0;
  const auto names = io.list_directory(directory.c_str(), error);
  if (!names) return;
  const auto spare =
      std::ranges::find_if(*names, [](const auto& name) { return name.starts_with("spare-"); });
  if (spare == names->end()) return;
  const std::string path = directory + "/" + *spare;
  (void)io::run_blocking(io, [&](io::Completion& c) { io.unlink(c, path.c_str()); });
}

/// Repeats `write` on a full disk, after one stream after the other has given up a spare file.
std::int32_t write_with_room(io::Io& io, const std::string& data_dir,
                             const DirectoryIdentity& identity,
                             const std::function<std::int32_t()>& write) {
  auto result = write();
  for (const std::string& directory : shard_directories(data_dir, identity)) {
    if (!lacks_space(result)) break;
    if (!Ballast::release_now(io, directory)) release_spare(io, directory);
    // Blocks may be free only after a sync, also those that a killed start has released.
    (void)sync_directory(io, directory);
    result = write();
  }
  return result;
}

/// An older Sluice left no manifests: each shard's first start judges what it finds, and writes
/// one. What can be told without: every shard of a node that has taken part has segments.
std::string adopt_shards(io::Io& io, const std::string& data_dir,
                         const DirectoryIdentity& identity) {
  int error = 0;
  const bool took_part = io.file_size((data_dir + "/members").c_str(), error).has_value();
  for (std::uint32_t i = 0; i < identity.shards; ++i) {
    const std::string directory = shard_directory(data_dir, ShardId(i));
    const auto files = io.list_directory(directory.c_str(), error);
    const bool has_log = files && std::ranges::any_of(*files, [](const std::string& name) {
                           return name.ends_with(".segment");
                         });
    if (took_part && !has_log) {
      return "the log in " + directory + " is missing; " + way_out_of_loss(/*salvage=*/false);
    }
    const auto result = write_with_room(io, data_dir, identity, [&] {
      return make_manifest(io, directory, options_of(identity, ShardId(i)), segments::Manifest{});
    });
    if (result < 0) {
      return "cannot write the manifest of " + directory + ": " + errno_text(result) +
             (lacks_space(result) ? "; free some space on that disk" : "");
    }
  }
  return {};
}

/// Writes both copies. One of them is whole at any time.
std::int32_t write_copies(io::Io& io, const std::string& data_dir, const Paths& paths,
                          const NodeRecord& record) {
  auto result = remove_temporaries(io, data_dir);
  if (result >= 0) result = sync_with_parent(io, data_dir);
  if (result >= 0) result = replace_file(io, paths.first, block_of(record));
  if (result >= 0) result = replace_file(io, paths.second, block_of(record));
  return result >= 0 ? sync_directory(io, data_dir) : result;
}

/// Makes the shards' directories and manifests durable, then both copies. A crash leaves a
/// directory that still counts as new, or a good copy and all shard directories, so the next start
/// can go on. In the other order a power failure could keep a copy and lose a shard directory, and
/// the next start would miss a log that never existed (S34).
std::int32_t create(io::Io& io, const std::string& data_dir, const Paths& paths,
                    const NodeRecord& record) {
  const DirectoryIdentity& identity = record.identity;
  int error = 0;
  if (!io.make_directory(kReserveOfFour.path(data_dir).c_str(), error)) return -error;
  for (std::uint32_t i = 0; i < identity.shards; ++i) {
    const std::string directory = shard_directory(data_dir, ShardId(i));
    if (!io.make_directory(directory.c_str(), error)) return -error;
    const auto result =
        make_manifest(io, directory, options_of(identity, ShardId(i)), {.counter = 1});
    if (result < 0) return result;
  }
  return write_copies(io, data_dir, paths, record);
}

NodeRecord raised_to_floor(NodeRecord record) {
  if (has_all(record.features.active, kFloor)) return record;
  ++record.counter;
  record.features.raised |= kFloor;
  record.features.active |= kFloor;
  return record;
}

/// Needs no new block. A crash can tear the copy that is being written, so a bad one goes first.
std::int32_t overwrite_copies(io::Io& io, const Paths& paths, const Copies& found,
                              const NodeRecord& record) {
  const auto block = block_of(record);
  const auto result = overwrite_file(io, found.second ? paths.first : paths.second, block);
  if (result < 0) return result;
  return overwrite_file(io, found.second ? paths.second : paths.first, block);
}

/// Gives both copies the content `record`. A full disk must not stop a start, so `record` may get
/// the features of the older copy instead: nothing depends on what only one copy has.
std::int32_t update_copies(io::Io& io, const std::string& data_dir, const Copies& found,
                           NodeRecord& record) {
  const Paths paths(data_dir);
  const auto result = write_copies(io, data_dir, paths, record);
  if (!lacks_space(result)) return result;
  const Result<NodeRecord>& older = found.first == record ? found.second : found.first;
  if (older && older->identity == record.identity && has_all(older->features.active, kFloor)) {
    record.features = older->features;
    return 0;
  }
  return write_with_room(io, data_dir, record.identity,
                         [&] { return overwrite_copies(io, paths, found, record); });
}

}  // namespace

std::string to_hex(DirectoryId id) {
  std::array<char, 33> text{};
  std::snprintf(text.data(), text.size(), "%016" PRIx64 "%016" PRIx64, id.high, id.low);
  return text.data();
}

void encode_identity(const DirectoryIdentity& identity, std::span<std::byte> out) {
  SLUICE_CHECK(out.size() == kIdentityBytes);
  SLUICE_CHECK(identity.cluster_name.size() <= kClusterNameBytesMax);
  std::ranges::fill(out, std::byte{0});
  std::array<std::uint8_t, kClusterNameBytesMax> name{};
  std::ranges::copy(identity.cluster_name, name.begin());
  Identity header(kMagic, kLayoutVersion, 0, 0, 0, identity.directory.high, identity.directory.low,
                  cluster_id_of(identity.cluster_name).value(), identity.node.value(),
                  identity.shards, flatbuffers::make_span(name));
  const auto raw = std::as_bytes(std::span(&header, 1));
  header.mutate_checksum(header_checksum(raw, kChecksumOffset));
  std::memcpy(out.data(), &header, sizeof(header));
}

Result<DirectoryIdentity> decode_identity(std::span<const std::byte> bytes) {
  if (bytes.size() < sizeof(Identity)) return fail(Errc::kTruncated);
  Identity header;
  std::memcpy(&header, bytes.data(), sizeof(header));
  if (header.magic() != kMagic) return fail(Errc::kBadMagic);
  if (header.version() != kLayoutVersion && header.version() != kLayoutWithoutManifests) {
    return fail(Errc::kBadVersion);
  }
  if (header.checksum() != header_checksum(bytes.first(sizeof(Identity)), kChecksumOffset)) {
    return fail(Errc::kBadChecksum);
  }
  DirectoryIdentity identity;
  identity.directory = {header.directory_high(), header.directory_low()};
  identity.node = NodeId(header.node_id());
  identity.shards = header.shards();
  for (const auto c : *header.cluster_name()) {
    if (c == 0) break;
    identity.cluster_name.push_back(static_cast<char>(c));
  }
  if (identity.node == kNoNode || identity.shards == 0 ||
      cluster_id_of(identity.cluster_name).value() != header.cluster()) {
    return fail(Errc::kBadContent);
  }
  return identity;
}

std::string shard_directory(const std::string& data_dir, ShardId stream) {
  return data_dir + "/shard-" + std::to_string(stream.value());
}

std::vector<std::string> shard_directories(const std::string& data_dir,
                                           const DirectoryIdentity& identity) {
  std::vector<std::string> folders;
  for (std::uint32_t shard = 0; shard < identity.shards; ++shard)
    folders.push_back(shard_directory(data_dir, identity.stream_of(ShardId(shard))));
  return folders;
}

std::expected<io::Handle, std::string> lock_directory(io::Io& io, const std::string& directory) {
  int error = 0;
  return lock(io, directory, Paths(directory), error);
}

std::int32_t write_identity(io::Io& io, const std::string& data_dir, const NodeRecord& record) {
  return write_copies(io, data_dir, Paths(data_dir), record);
}

std::expected<OpenDirectory, std::string> open_directory(io::Io& io, const std::string& data_dir,
                                                         const DirectoryIdentity& wanted,
                                                         std::uint32_t shards_default, bool founds,
                                                         const BeforeRaise& before_raise) {
  int error = 0;
  if (!io.make_directory(data_dir.c_str(), error)) {
    return std::unexpected("cannot make data directory " + data_dir + ": " + errno_text(error) +
                           "; name a place that this user may write");
  }
  const Paths paths(data_dir);
  auto held = lock(io, data_dir, paths, error);
  if (!held) return std::unexpected(held.error());
  auto give_up = [&](std::string why) {
    io.close(*held);
    return std::unexpected(std::move(why));
  };

  auto copies = read_copies(io, paths);
  if (is_new(io, data_dir, copies)) {
    if (wanted.node == kNoNode) {
      return give_up("data directory " + data_dir +
                     " is new: found a cluster with --node-id and --peer, or join one with --join");
    }
    DirectoryIdentity identity = wanted;
    identity.directory = {io.random(), io.random()};
    if (identity.shards == 0) identity.shards = shards_default;
    if (!founds) kUnfounded.remove(io, data_dir);  // of a start that was killed here
    auto result = founds ? kUnfounded.set(io, data_dir) : 0;
    if (result >= 0) result = remove_temporaries(io, data_dir);
    if (result >= 0) {
      result =
          write_admission(io, data_dir, {.founded_ms = founds ? wall_ms(io) : 0, .founds = founds});
    }
    const NodeRecord record = raised_to_floor({.identity = identity});
    if (result >= 0) result = create(io, data_dir, paths, record);
    if (result < 0) {
      return give_up("cannot write the identity of " + data_dir + ": " + errno_text(result));
    }
    return OpenDirectory{identity, *held, true, record.features, record.counter};
  }

  auto found = agree(data_dir, copies);
  if (!found) return give_up(found.error());
  std::string why = mismatch(data_dir, found->identity, wanted);
  if (why.empty() && before_raise && !has_all(found->features.active, kFloor))
    why = before_raise(found->identity);
  if (!why.empty()) return give_up(std::move(why));
  // A killed process may have a rename under way, of an identity that names other streams.
  // Without its temporary file it has happened by now, or never will.
  if (const auto result = remove_temporaries(io, data_dir); result < 0) {
    return give_up("cannot tidy " + data_dir + ": " + errno_text(result));
  }
  copies = read_copies(io, paths);
  found = agree(data_dir, copies);
  if (!found) return give_up(found.error());
  // Whoever made the files may have ended before their names were durable. Other nodes are about to
  // remember this directory (S33).
  if (const auto result = sync_directory(io, data_dir); result < 0) {
    return give_up("cannot sync " + data_dir + ": " + errno_text(result));
  }
  if (copies.old_layout) why = adopt_shards(io, data_dir, found->identity);
  if (!why.empty()) return give_up(std::move(why));
  // The old identity is the only sign that manifests are missing, so it stays until they exist.
  *found = raised_to_floor(*found);
  if (copies.first != *found || copies.second != *found) {
    if (const auto result = update_copies(io, data_dir, copies, *found); result < 0) {
      return give_up("cannot write the identity of " + data_dir + ": " + errno_text(result));
    }
  }
  // If a process was killed while it made the directory, its names may not be durable yet. A power
  // failure would then remove them, and everything written below them from now on (S33).
  if (const auto result = sync_directory(io, data_dir); result < 0) {
    return give_up("cannot sync " + data_dir + ": " + errno_text(result));
  }
  return OpenDirectory{found->identity, *held, true, found->features, found->counter};
}

std::expected<OpenDirectory, std::string> open_directory_read_only(io::Io& io,
                                                                   const std::string& data_dir) {
  const Paths paths(data_dir);
  const auto copies = read_copies(io, paths);
  if (copies.first_missing && copies.second_missing) {
    return std::unexpected("no data directory of a node: " + data_dir +
                           " has neither identity.a nor identity.b");
  }
  int error = 0;
  auto held = lock(io, data_dir, paths, error);
  // Nobody changes what lies on a filesystem that is mounted read-only.
  if (!held && error != EROFS) return std::unexpected(held.error());
  const io::Handle handle = held ? *held : io::Handle::kNone;
  auto found = agree(data_dir, copies);
  if (!found) {
    if (held) io.close(handle);
    return std::unexpected(found.error());
  }
  return OpenDirectory{found->identity, handle, !copies.old_layout, found->features,
                       found->counter};
}

}  // namespace sluice::storage
