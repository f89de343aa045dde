#include "tools/postgres/local_wal.h"

#include <fmt/format.h>

#include <fstream>
#include <iterator>
#include <string>
#include <string_view>
#include <system_error>

#include "tools/cli/errors.h"

namespace sluice::postgres {

LocalWal::LocalWal(const std::filesystem::path& data_directory)
    : directory_(data_directory / "pg_wal"), record_file_(data_directory / "sluice.promotion") {
  std::error_code error;
  for (const auto& entry : std::filesystem::directory_iterator(directory_, error)) {
    // Only the timeline is needed, so any segment size will do.
    const WalFile file = parse_wal_file(entry.path().filename().string(), 1u << 24);
    if (file.kind == WalFile::Kind::kSegment && file.timeline > timeline_ &&
        std::filesystem::exists(history_file(file.timeline), error))
      timeline_ = file.timeline;
  }
}

std::optional<History> LocalWal::history_of(Timeline timeline) const {
  if (timeline > timeline_) return {};
  if (timeline == Timeline(1)) return History();
  std::ifstream file(history_file(timeline_));
  const std::string newest{std::istreambuf_iterator<char>(file), {}};
  const std::optional<std::string_view> text =
      timeline == timeline_ ? std::string_view(newest) : history_text_of(timeline, newest);
  std::optional<History> history = text ? History::parse(timeline, *text) : std::nullopt;
  if (newest.empty() || (text && !history))
    throw tools::Failure(
        fmt::format("{} is unreadable or damaged", history_file(timeline_).string()));
  return history;
}

std::size_t LocalWal::read(const WalPosition& begin, std::uint32_t segment_bytes,
                           std::span<std::byte> out) const {
  std::ifstream file(directory_ / segment_name(begin, segment_bytes), std::ios::binary);
  file.seekg(static_cast<std::streamoff>(begin.lsn.value() % segment_bytes));
  file.read(reinterpret_cast<char*>(out.data()), static_cast<std::streamsize>(out.size()));
  return static_cast<std::size_t>(file.gcount());
}

void LocalWal::remember(const WalPosition& begin, const RecordIdentity& record) const {
  std::ofstream(record_file_) << begin.timeline.value() << ' ' << begin.lsn.value() << ' '
                              << record.previous.value() << ' ' << record.checksum << '\n';
}

std::optional<RecordIdentity> LocalWal::remembered(const WalPosition& begin) const {
  std::ifstream file(record_file_);
  std::uint32_t timeline = 0, checksum = 0;
  std::uint64_t lsn = 0, previous = 0;
  if (!(file >> timeline >> lsn >> previous >> checksum)) return {};
  if (Timeline(timeline) != begin.timeline || Lsn(lsn) != begin.lsn) return {};
  return RecordIdentity{Lsn(previous), checksum};
}

std::filesystem::path LocalWal::history_file(Timeline timeline) const {
  return directory_ / fmt::format("{:08X}.history", timeline.value());
}

}  // namespace sluice::postgres
