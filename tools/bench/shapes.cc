#include "tools/bench/shapes.h"

#include <fmt/format.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <optional>
#include <system_error>
#include <utility>

#include "tools/bench/payload.h"
#include "tools/cli/errors.h"
#include "tools/cli/sizes.h"
#include "tools/cli/text_decoder.h"

namespace sluice::tools {
namespace {

constexpr std::uint64_t kWeightMax = 10'000;
constexpr std::size_t kPayloadsBytesMax = 256u << 20;

/// It reads in pieces, because a pipe or a device has no size.
void append_file(std::string& bytes, const std::string& path) {
  std::ifstream file(path, std::ios::binary);
  std::string piece(64u << 10, '\0');
  while (file && bytes.size() <= kPayloadsBytesMax) {
    file.read(piece.data(), static_cast<std::streamsize>(piece.size()));
    bytes.append(piece, 0, static_cast<std::size_t>(file.gcount()));
  }
  if (bytes.size() > kPayloadsBytesMax) {
    throw UsageError(fmt::format("--payloads: with {} they are more than {}: take a sample", path,
                                 size_text(kPayloadsBytesMax)));
  }
  if (!file.eof())
    throw UsageError(fmt::format("--payloads: cannot read {} ({})", path, std::strerror(errno)));
}

void add_payload(EntryShapes& entries, std::size_t from, std::size_t end, const std::string& path) {
  if (from == end) return;
  const std::size_t size_bytes = BenchPayload::kHeaderBytes + end - from;
  if (size_bytes > kBenchEntryBytesMax) {
    throw UsageError(fmt::format("--payloads: {} has one of {} bytes, and the limit is {}", path,
                                 end - from, kBenchEntryBytesMax - BenchPayload::kHeaderBytes));
  }
  entries.shapes.push_back(
      {static_cast<std::uint32_t>(size_bytes), static_cast<std::uint32_t>(from)});
}

void add_lines(EntryShapes& entries, const std::string& path) {
  append_file(entries.payloads, path);
  std::string& text = entries.payloads;
  if (std::optional<std::string> decoded = text_in(text)) {
    text = *std::move(decoded);
  } else if (text.contains('\0')) {
    throw UsageError(fmt::format(
        "--payloads: {} {}. Unpack an archive first, and put binary entries into a directory", path,
        kNoText));
  }
  for (std::size_t from = 0, end = 0; from < text.size(); from = end + 1) {
    end = std::min(text.find('\n', from), text.size());
    add_payload(entries, from, end - (end > from && text[end - 1] == '\r' ? 1 : 0), path);
  }
}

/// Desktops leave such files in any folder.
bool is_hidden(const std::string& name) {
  return name.starts_with('.') || name == "Thumbs.db" || name == "desktop.ini";
}

void add_files(EntryShapes& entries, const std::string& directory) {
  std::vector<std::string> paths;
  std::error_code error, ignored;
  for (const auto& file : std::filesystem::directory_iterator(directory, error))
    if (file.is_regular_file(ignored) && !is_hidden(file.path().filename()))
      paths.push_back(file.path());
  if (error)
    throw UsageError(fmt::format("--payloads: cannot read {} ({})", directory, error.message()));
  std::ranges::sort(paths);
  for (const std::string& path : paths) {
    const std::size_t from = entries.payloads.size();
    append_file(entries.payloads, path);
    add_payload(entries, from, entries.payloads.size(), path);
  }
}

}  // namespace

std::uint64_t EntryShapes::mean_bytes() const {
  std::uint64_t sum = 0;
  for (const Shape& shape : shapes) sum += shape.size_bytes;
  return (sum + shapes.size() / 2) / shapes.size();
}

std::uint64_t EntryShapes::bytes_max() const {
  return std::ranges::max(shapes, {}, &Shape::size_bytes).size_bytes;
}

EntryShapes mixed_sizes(const std::vector<std::string>& texts) {
  EntryShapes entries;
  for (const std::string& text : texts) {
    const std::size_t colon = text.find(':');
    const auto size = parse_size(text.substr(0, colon));
    const auto weight = parse_number(colon == std::string::npos ? "1" : text.substr(colon + 1));
    if (!size || *size < BenchPayload::kHeaderBytes || *size > kBenchEntryBytesMax || !weight ||
        *weight == 0 || *weight > kWeightMax) {
      throw UsageError(fmt::format(
          "--entry-sizes: \"{}\" is not SIZE or SIZE:WEIGHT, with a size of {} to {} and a weight "
          "of 1 to {}",
          text, BenchPayload::kHeaderBytes, size_text(kBenchEntryBytesMax), kWeightMax));
    }
    entries.shapes.insert(entries.shapes.end(), *weight, {static_cast<std::uint32_t>(*size), 0});
  }
  return entries;
}

EntryShapes read_payloads(const std::string& path) {
  EntryShapes entries;
  std::error_code ignored;
  if (std::filesystem::is_directory(path, ignored)) {
    add_files(entries, path);
  } else {
    add_lines(entries, path);
  }
  if (entries.shapes.empty()) throw UsageError(fmt::format("--payloads: {} has none", path));
  return entries;
}

}  // namespace sluice::tools
