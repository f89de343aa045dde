#include "tools/backup/parts.h"

#include <fmt/format.h>

#include <algorithm>
#include <ranges>
#include <utility>

#include "tools/backup/part_reader.h"
#include "tools/cli/errors.h"
#include "tools/cli/progress.h"
#include "tools/objects/cipher.h"

namespace sluice::tools::backup {
namespace {

std::string wrong_part_text(const std::string& path) {
  return path + " is not the part that the manifest names";
}

void read_wanted(PartReader& reader, std::span<const RecordPlace> wanted, const OnRecord& visit,
                 const OnDamage& on_damage) {
  for (const RecordPlace& place : wanted) {
    if (const auto record = reader.record_at(place.offset); !record) {
      on_damage(record.error());
    } else if (chained(0, reader.bytes()) != place.checksum) {
      on_damage(wrong_part_text(reader.path()));
    } else {
      visit(place.offset, *record);
    }
  }
}

/// `visit` gets offsets in the part. Returns false if it is another part than the wanted one.
[[nodiscard]] bool read_part(const OpenPart& opened, const Manifest::Part& part,
                             const OnRecord& visit, const OnDamage& on_damage) {
  if (opened.reader == nullptr) {
    on_damage(opened.problem);
    return true;
  }
  PartReader& reader = *opened.reader;
  if (opened.wanted) {
    read_wanted(reader, *opened.wanted, visit, on_damage);
    return true;  // the manifest has the checksum of its contents
  }
  std::uint64_t offset = 0, checksum = 0;
  bool is_damaged = false;
  do {
    if (const auto record = reader.record_at(offset)) {
      visit(offset, *record);
      offset += reader.bytes().size();
      checksum = chained(checksum, reader.bytes());
    } else {
      is_damaged = true;
      on_damage(record.error());
      offset = reader.skip_damage(offset);
    }
  } while (offset < reader.end());
  if (is_damaged && reader.end() < part.size_bytes && reader.end() > 0)
    on_damage(
        fmt::format("{} has {} of its {} bytes", reader.path(), reader.end(), part.size_bytes));
  return is_damaged || (offset == part.size_bytes && checksum == part.checksum);
}

}  // namespace

Manifest read_manifest(Store& store) {
  auto hold = store.hold();
  const std::string path = store.path_of("manifest");
  auto object = unless_damaged([&] { return store.get("manifest"); });
  if (!object && store.is_encrypted())
    throw Failure(object.error() + ": put manifest.copy in its place");
  if (!object || !*object)
    throw Failure(fmt::format(
        "{} is no backup: {}", store.location(),
        object ? fmt::format("cannot read {}: No such file or directory", path) : object.error()));
  if (objects::looks_encrypted((*object)->bytes))
    throw objects::WrongKey(store.location() + " is encrypted: give --archive-key-file");
  Result<Manifest> manifest = decode_manifest((*object)->bytes);
  if (manifest) {
    manifest->hold = std::move(hold);
    manifest->version = std::move((*object)->version);
    return *std::move(manifest);
  }
  throw Failure(path + (manifest.error() == Errc::kBadVersion
                            ? " needs a newer version of Sluice"
                            : " is damaged: put manifest.copy in its place"));
}

std::optional<Manifest> read_manifest_copy(Store& store) {
  const auto object = unless_damaged([&] { return store.get("manifest.copy"); });
  if (!object || !*object) return std::nullopt;
  Result<Manifest> manifest = decode_manifest((*object)->bytes);
  return manifest ? std::optional(*std::move(manifest)) : std::nullopt;
}

void read_records(Store& store, const Manifest& manifest, const PartRange& parts,
                  const OnRecord& visit, const OnDamage& on_damage) {
  ProgressBar bar;
  const std::uint64_t total_bytes = size_of_parts(manifest, parts.end);
  const auto is_chosen = [&](std::size_t i) {
    return parts.some.empty() || parts.some.contains(i);
  };
  std::vector<Manifest::Part> chosen;
  for (std::size_t i = parts.begin; i < parts.end; ++i) {
    if (is_chosen(i)) chosen.push_back(manifest.parts[i]);
  }
  PartQueue queue(store, std::move(chosen), parts.only);
  std::uint64_t first = size_of_parts(manifest, parts.begin) + 1;
  for (std::size_t i = parts.begin; i < parts.end; first += manifest.parts[i++].size_bytes) {
    if (!is_chosen(i)) continue;
    const OpenPart opened = queue.next();
    const std::string path = store.path_of(manifest.parts[i].name());
    const auto numbered = [&](std::uint64_t offset, const Record& record) {
      bar.show("bytes read", first - 1 + offset, total_bytes);
      if (record.kind == Record::Kind::kEnd
              ? i >= manifest.oldest_part
              : parts.only.empty() || parts.only.contains(record.group))
        visit(first + offset, record);
    };
    if (parts.wrong.contains(i)) {
      on_damage(wrong_part_text(path));
      continue;
    }
    try {
      if (read_part(opened, manifest.parts[i], numbered, on_damage)) continue;
    } catch (const StoreFailure&) {
      throw;
    } catch (const Failure&) {
      // The visitor may have refused a record because this is the wrong part.
      const auto ignore = [](const auto&...) {};
      if (read_part(opened, manifest.parts[i], ignore, ignore)) throw;
    }
    throw WrongPart(wrong_part_text(path), i);
  }
}

void read_again(Store& store, const Manifest& manifest, std::span<const std::uint64_t> numbers,
                const OnRecord& visit) {
  constexpr std::ptrdiff_t kSingleReadsMax = 8;
  std::uint64_t first = 1;
  for (const Manifest::Part& part : manifest.parts) {
    const std::uint64_t begin = std::exchange(first, first + part.size_bytes);
    const auto count = std::ranges::lower_bound(numbers, first) - numbers.begin();
    if (count == 0) continue;
    PartReader reader(store, part);
    if (count > kSingleReadsMax) reader.load();
    for (const std::uint64_t number : numbers | std::views::take(count)) {
      const auto record = reader.record_at(number - begin);
      if (!record) throw Failure(record.error());
      visit(number, *record);
    }
    numbers = numbers.subspan(static_cast<std::size_t>(count));
  }
}

std::uint64_t read_run_end(Store& store, const Manifest::Part& part) {
  if (part.run_end_ns) return *part.run_end_ns;
  PartReader reader(store, part);
  reader.load();
  const auto record = reader.record_at(reader.find_last());
  if (!record) throw Failure(record.error());
  return record->kind == Record::Kind::kEnd ? record->number : 0;
}

std::vector<std::string> find_damage_in(Store& store, std::span<const Manifest::Part> parts,
                                        const std::function<void(std::uint64_t)>& progress) {
  std::vector<std::string> found;
  PartQueue queue(store, {parts.begin(), parts.end()});
  std::uint64_t done_bytes = 0;
  for (const Manifest::Part& part : parts) {
    const OpenPart opened = queue.next();
    const std::size_t known = found.size();
    if (!read_part(
            opened, part,
            [&](std::uint64_t offset, const Record&) { progress(done_bytes + offset); },
            [&](const std::string& damage) { found.push_back(damage); }))
      found.push_back(wrong_part_text(opened.reader->path()));
    if (found.size() == known && part.records != 0 && !opened.reader->contents())
      found.push_back(opened.reader->path() + " is damaged in its table of contents");
    done_bytes += part.size_bytes;
  }
  return found;
}

std::vector<std::string> find_damage(Store& store, const Manifest& manifest, std::size_t parts,
                                     const std::function<void()>& check) {
  ProgressBar bar;
  const std::uint64_t total_bytes = size_of_parts(manifest, parts);
  return find_damage_in(store, std::span(manifest.parts).first(parts), [&](std::uint64_t done) {
    bar.show("bytes verified", done, total_bytes);
    check();
  });
}

std::vector<std::string> find_wrong_sizes(Store& store, const Manifest& manifest) {
  std::vector<std::string> found;
  const objects::Listing all = store.list(Store::kAll);
  for (const Manifest::Part& part : manifest.parts) {
    const auto object = all.find(part.name());
    if (object == all.end() || object->second != part.object_bytes())
      found.push_back(store.path_of(part.name()) + " is missing or damaged");
  }
  return found;
}

std::optional<std::string> find_damaged_copy(Store& store) {
  if (read_manifest_copy(store)) return std::nullopt;
  return store.path_of("manifest.copy") + " is missing or damaged: the next run writes it again";
}

}  // namespace sluice::tools::backup
