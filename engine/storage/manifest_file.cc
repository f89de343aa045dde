#include "engine/storage/manifest_file.h"

#include <array>
#include <cerrno>
#include <cstring>

#include "engine/io/blocking.h"
#include "engine/storage/small_file.h"

namespace sluice::storage {
namespace {

/// Errors: kIo if the file cannot be read (errno in `error`), those of segments::read_manifest().
Result<segments::Manifest> read_copy(io::Io& io, const std::string& path,
                                     const segments::Options& options, int& error) {
  alignas(8) std::array<std::byte, segments::kBlockBytes> block{};
  const std::int32_t got = read_into(io, path, block);
  error = got < 0 ? -got : 0;
  if (got < 0) return fail(Errc::kIo);
  return segments::read_manifest(std::span(block).first(static_cast<std::size_t>(got)), options);
}

}  // namespace

std::string manifest_path(const std::string& shard_directory, std::string_view copy) {
  return (shard_directory + ".").append(copy);
}

std::int32_t make_manifest(io::Io& io, const std::string& shard_directory,
                           const segments::Options& options, const segments::Manifest& manifest) {
  std::array<std::byte, segments::kBlockBytes> block{};
  segments::write_manifest(block, options, manifest);
  for (const std::string_view copy : segments::kManifestNames) {
    const auto result = replace_file(io, manifest_path(shard_directory, copy), block);
    if (result < 0) return result;
  }
  return 0;
}

std::expected<std::optional<segments::Manifest>, std::string> read_manifest(
    io::Io& io, const std::string& shard_directory, const segments::Options& options) {
  std::array<int, 2> errors{};
  const auto path = [&](std::size_t i) {
    return manifest_path(shard_directory, segments::kManifestNames[i]);
  };
  const auto a = read_copy(io, path(0), options, errors[0]);
  const auto b = read_copy(io, path(1), options, errors[1]);
  const auto newer = segments::newer_manifest(a, b);
  if (!newer) {
    const std::string why =
        errors[0] != 0 ? std::strerror(errors[0]) : std::string(code_name(newer.error()));
    return std::unexpected("which segments the log in " + shard_directory +
                           " has is not known: both " + path(0) + " and its copy .b are damaged (" +
                           why + "); " + way_out_of_loss(/*salvage=*/true));
  }
  if (newer->counter == 0) return std::nullopt;
  return *newer;
}

std::expected<bool, std::string> manifest_is_lost(io::Io& io, const std::string& shard_directory,
                                                  const segments::Options& options) {
  std::string unreadable;
  for (int reading = 0; reading < 2; ++reading) {
    for (const std::string_view copy : segments::kManifestNames) {
      const std::string path = manifest_path(shard_directory, copy);
      int error = 0;
      if (read_copy(io, path, options, error)) return false;
      if (error != 0 && error != ENOENT) unreadable = path + ": " + std::strerror(error);
    }
  }
  if (unreadable.empty()) return true;
  return std::unexpected("cannot read " + unreadable +
                         ". If that cannot be mended, move the file away and try again");
}

std::int32_t repair_manifest(io::Io& io, const std::string& shard_directory,
                             const segments::Options& options) {
  for (const std::string_view name : segments::kManifestNames) {
    const auto result =
        io::sync_file(io, manifest_path(shard_directory, name), {.read_only = true});
    if (result < 0 && result != -ENOENT) return result;
  }
  int error = 0;
  const auto copy = [&](std::size_t i) {
    return read_copy(io, manifest_path(shard_directory, segments::kManifestNames[i]), options,
                     error);
  };
  const auto a = copy(0);
  const auto b = copy(1);
  if (a.has_value() == b.has_value()) return 0;
  const auto result = make_manifest(io, shard_directory, options, a ? *a : *b);
  const std::string parent = shard_directory.substr(0, shard_directory.rfind('/'));
  return result < 0 ? result : sync_directory(io, parent);
}

std::string way_out_of_loss(bool salvage) {
  return "bring the files back (is a disk not mounted?), or replace this node: start a new one "
         "with 'sluice serve --join', then 'sluice member replace'. If it is the only voter, " +
         std::string(salvage ? "run 'sluice salvage'" : "restore a backup");
}

}  // namespace sluice::storage
