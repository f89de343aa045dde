#include "engine/storage/disk_traits.h"

#include "engine/io/blocking.h"
#include "segments/names.h"
#include "segments/segment_log.h"

namespace sluice::storage {
namespace {

/// Of the files that the log will write to. Those of the first start do not exist yet.
io::FileTraits traits_of_files(io::Io& io, const std::string& directory,
                               const std::vector<std::string>& names) {
  io::FileTraits all;
  bool any = false;
  for (const std::string& name : names) {
    if (!segments::parse_spare_name(name)) continue;
    const io::FileTraits traits = io.file_traits((directory + "/" + name).c_str());
    all.direct_bytes = traits.direct_bytes;
    all.copies_on_write |= traits.copies_on_write;
    any = true;
  }
  if (any) return all;
  const std::string path = directory + "/probe";
  const auto handle =
      io::run_blocking(io, [&](io::Completion& c) { io.open(c, path.c_str(), {.create = true}); });
  if (handle < 0) return all;
  io.close(static_cast<io::Handle>(handle));
  all = io.file_traits(path.c_str());
  (void)io::run_blocking(io, [&](io::Completion& c) { io.unlink(c, path.c_str()); });
  return all;
}

}  // namespace

DiskTraits look_at_disk(io::Io& io, const std::string& shard_directory,
                        const std::vector<std::string>& names) {
  const io::FileTraits traits = traits_of_files(io, shard_directory, names);
  DiskTraits disk{.direct = traits.direct_bytes != 0};
  if (traits.direct_bytes > segments::kBlockBytes) {
    disk.direct = false;
    disk.warning = "the disk of " + shard_directory + " takes direct writes of " +
                   std::to_string(traits.direct_bytes) + " bytes, and the log has blocks of " +
                   std::to_string(segments::kBlockBytes) +
                   ": it goes through the page cache, which is slower";
  }
  if (traits.copies_on_write) {
    disk.warning = "files in " + shard_directory +
                   " are copied on write (ZFS, or a snapshot of them): the space that the node "
                   "reserves does not help it, and a full disk ends it; keep free space there";
  }
  return disk;
}

}  // namespace sluice::storage
