#include "engine/group/producer_checkpoint.h"

#include <cstdint>
#include <cstring>
#include <utility>

#include "wire/checksum.h"

namespace sluice::group {
namespace {

struct CheckpointHeader {
  std::uint32_t magic, version;
  std::uint64_t checksum;  // of the whole file with this field zero
  std::uint64_t directory_high, directory_low;
  std::uint64_t shard;
};
struct CheckpointGroup {
  std::uint64_t index, term;
  std::uint32_t group, size_bytes;
};
static_assert(sizeof(CheckpointHeader) == 40 && sizeof(CheckpointGroup) == 24);

constexpr std::size_t kCheckpointTableBytesMax = 64u << 20;

CheckpointHeader header_for(std::span<const std::byte> file, const segments::Options& options) {
  constexpr std::uint32_t kMagic = 0x50554C53;  // "SLUP"
  CheckpointHeader header{
      kMagic, 1, 0, options.directory.high, options.directory.low, options.shard.value()};
  header.checksum =
      header_checksum(std::as_bytes(std::span(&header, 1)), offsetof(CheckpointHeader, checksum),
                      file.subspan(sizeof header));
  return header;
}

}  // namespace

ProducerCheckpointWriter::ProducerCheckpointWriter() : file_(sizeof(CheckpointHeader)) {}

void ProducerCheckpointWriter::add(GroupId group, Index index, Term term,
                                   const ProducerTable& table) {
  const auto bytes =
      table.encode_below(index.next(), {}, kCheckpointTableBytesMax, table.has_idempotent());
  const CheckpointGroup head{index.value(), term.value(), group.value(),
                             static_cast<std::uint32_t>(bytes.size())};
  file_.resize(file_.size() + sizeof head);
  std::memcpy(file_.data() + file_.size() - sizeof head, &head, sizeof head);
  file_.insert(file_.end(), bytes.begin(), bytes.end());
}

std::vector<std::byte> ProducerCheckpointWriter::finish(const segments::Options& options) && {
  const CheckpointHeader header = header_for(file_, options);
  std::memcpy(file_.data(), &header, sizeof header);
  return std::move(file_);
}

std::map<GroupId, ProducersAt> read_producer_checkpoint(std::span<const std::byte> file,
                                                        const segments::Options& options) {
  if (file.size() < sizeof(CheckpointHeader)) return {};
  const CheckpointHeader expected = header_for(file, options);
  if (std::memcmp(file.data(), &expected, sizeof expected) != 0) return {};
  std::map<GroupId, ProducersAt> tables;
  for (auto rest = file.subspan(sizeof expected); !rest.empty();) {
    CheckpointGroup head;
    if (rest.size() < sizeof head) return {};
    std::memcpy(&head, rest.data(), sizeof head);
    rest = rest.subspan(sizeof head);
    if (rest.size() < head.size_bytes) return {};
    tables[GroupId(head.group)] = {Index(head.index), Term(head.term), rest.first(head.size_bytes)};
    rest = rest.subspan(head.size_bytes);
  }
  return tables;
}

}  // namespace sluice::group
