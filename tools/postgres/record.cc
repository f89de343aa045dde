#include "tools/postgres/record.h"

#include <bit>

namespace sluice::postgres {
namespace {

/// True if the record has all fields that every version writes. Readers use them unchecked.
bool is_complete(const LogRecord& record) {
  if (const stored::Mark* const mark = record.mark()) {
    return mark->who() != nullptr && std::has_single_bit(mark->segment_bytes());
  }
  if (const stored::Claim* const claim = record.claim()) return claim->who() != nullptr;
  if (const stored::BackupEnd* const end = record.record().body_as_BackupEnd()) {
    return end->config() != nullptr && end->tablespaces() != nullptr;
  }
  return true;
}

}  // namespace

std::optional<LogRecord> LogRecord::decode(Index index, std::span<const std::byte> data) {
  LogRecord record;
  record.index_ = index;
  record.bytes_.assign(data.begin(), data.end());
  flatbuffers::Verifier verifier(reinterpret_cast<const std::uint8_t*>(record.bytes_.data()),
                                 record.bytes_.size());
  if (!stored::VerifyRecordBuffer(verifier) || !is_complete(record)) return {};
  return record;
}

std::span<const std::byte> LogRecord::wal() const {
  const stored::Wal* const wal = record().body_as_Wal();
  if (wal == nullptr) return {};
  return std::as_bytes(std::span(wal->data()->data(), wal->data()->size()));
}

std::span<const std::byte> RecordWriter::wal(const WalPosition& begin_at,
                                             std::span<const std::byte> data) {
  auto& builder = begin();
  const auto bytes =
      builder.CreateVector(reinterpret_cast<const std::uint8_t*>(data.data()), data.size());
  return finish(begin_at, Index{}, stored::Body::Wal, stored::CreateWal(builder, bytes).Union());
}

std::span<const std::byte> RecordWriter::mark(const WalPosition& at, const MarkContent& mark) {
  auto& builder = begin();
  const auto history = builder.CreateString(mark.history);
  const auto who = builder.CreateString(mark.who);
  return finish(
      at, Index{}, stored::Body::Mark,
      stored::CreateMark(builder, history, mark.segment_bytes, mark.since.timeline.value(),
                         mark.since.lsn.value(), who, mark.server_timeline.value())
          .Union());
}

std::span<const std::byte> RecordWriter::claim(const WalPosition& at, const std::string& who,
                                               bool may_lose, Timeline standby) {
  auto& builder = begin();
  const auto name = builder.CreateString(who);
  return finish(at, Index{}, stored::Body::Claim,
                stored::CreateClaim(builder, name, may_lose, standby.value()).Union());
}

flatbuffers::FlatBufferBuilder& RecordWriter::begin() {
  builder_.Clear();
  return builder_;
}

std::span<const std::byte> RecordWriter::finish(const WalPosition& at, Index previous,
                                                stored::Body type, flatbuffers::Offset<void> body) {
  builder_.Finish(stored::CreateRecord(builder_, system_, at.timeline.value(), at.lsn.value(),
                                       previous.value(), type, body));
  return std::as_bytes(std::span(builder_.GetBufferPointer(), builder_.GetSize()));
}

}  // namespace sluice::postgres
