#include "tools/backup/format.h"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <cstring>
#include <iterator>
#include <utility>

#include "segments/base_trailer.h"
#include "tools/cli/json.h"
#include "tools/cli/text.h"
#include "wire/checksum.h"
#include "wire/control.h"
#include "wire/data_count.h"
#include "wire/log_start.h"
#include "wire/pieces.h"

namespace sluice::tools::backup {
namespace {

constexpr std::uint32_t kRecordMagic = 0x4B554C53;  // "SLUK"
constexpr std::size_t kRecordChecksumOffset = 8;
constexpr std::uint32_t kContentBytesMax = 32u << 20;
constexpr std::uint64_t kIndexItemsMax = 1u << 26;  // more fit into no object
constexpr std::uint32_t kFormat = 5;
/// Version 0.5.0 would lose the owners of groups. A cluster with owners cannot go back to it.
constexpr std::uint32_t kFormatWithGroupConfig = 6;

struct RecordHeader {
  std::uint32_t magic;
  Record::Kind kind;
  std::uint64_t checksum;  // of the whole record, with this field zero
  std::uint32_t group, content_bytes;
  std::uint64_t index, term, batch_checksum, number, size_bytes;
};
static_assert(sizeof(RecordHeader) == kRecordHeaderBytes);

RecordHeader header_at(std::span<const std::byte> bytes) {
  RecordHeader header{};
  std::memcpy(&header, bytes.data(), sizeof header);
  return header;
}

bool makes_sense(const Record& record) {
  if (record.kind < Record::Kind::kStart || record.kind > Record::Kind::kPacked) return false;
  if (record.kind == Record::Kind::kPacked &&
      record.size_bytes > kRecordHeaderBytes + kContentBytesMax)
    return false;
  if (record.point.prev_index == Index{} ? record.point != Point{}
                                         : record.point.prev_term == Term{})
    return false;
  if (record.kind == Record::Kind::kPiece)
    return record.bytes.size() == piece_bytes_at(record.size_bytes, record.number);
  for (auto rest = record.bytes; record.kind == Record::Kind::kBatches && !rest.empty();) {
    const auto batch = BatchView::parse_sealed(rest, rest.size());
    if (!batch || batch->group() != record.group) return false;
    rest = rest.subspan(batch->size_bytes());
  }
  return true;
}

std::string checksum_line(std::string_view text) {
  return fmt::format("{:016x}\n", checksum(as_bytes(text)));
}

/// Throws Json::exception for every other type.
std::uint64_t whole(const Json& value) { return value.get_ref<const Json::number_unsigned_t&>(); }
GroupId group_in(const Json& value) { return GroupId(static_cast<std::uint32_t>(whole(value))); }

}  // namespace

void Sums::add(BatchView batch, std::uint64_t time_ns_max) {
  bytes += batch.size_bytes();
  if (counts_as_data(batch)) entries += batch.entry_count();
  if (batch.kind() == BatchKind::kData)
    time_ns = std::max(time_ns, std::min(time_of(batch), time_ns_max));
}

Bytes encode_record(const Record& record) {
  RecordHeader header{kRecordMagic,
                      record.kind,
                      0,
                      record.group.value(),
                      static_cast<std::uint32_t>(record.bytes.size()),
                      record.point.prev_index.value(),
                      record.point.prev_term.value(),
                      record.point.prev_checksum,
                      record.number,
                      record.size_bytes};
  if (record.kind == Record::Kind::kBatches) {
    header.index = record.before.stretch;
    header.term = record.before.entries;
    header.batch_checksum = record.before.time_ns;
    header.size_bytes = record.before.bytes;
  }
  header.checksum =
      header_checksum(std::as_bytes(std::span(&header, 1)), kRecordChecksumOffset, record.bytes);
  Bytes out(sizeof header + record.bytes.size());
  std::memcpy(out.data(), &header, sizeof header);
  std::copy_n(record.bytes.data(), record.bytes.size(), out.data() + sizeof header);
  return out;
}

Result<std::size_t> record_size(std::span<const std::byte> header) {
  if (header.size() < kRecordHeaderBytes) return fail(Errc::kTruncated);
  const RecordHeader fields = header_at(header);
  if (fields.magic != kRecordMagic) return fail(Errc::kBadMagic);
  if (fields.content_bytes > kContentBytesMax) return fail(Errc::kTooLarge);
  return kRecordHeaderBytes + fields.content_bytes;
}

Result<Record> decode_record(std::span<const std::byte> bytes) {
  const auto size = record_size(bytes);
  if (!size) return fail(size.error());
  if (*size != bytes.size()) return fail(Errc::kBadSize);
  const RecordHeader header = header_at(bytes);
  Record record{header.kind,
                GroupId(header.group),
                {Index(header.index), Term(header.term), header.batch_checksum},
                header.number,
                header.size_bytes,
                bytes.subspan(sizeof header)};
  if (record.kind == Record::Kind::kBatches) {
    record.before = {header.index, header.term, header.size_bytes, header.batch_checksum};
    record.point = {};
    record.size_bytes = 0;
  }
  if (header.checksum !=
      header_checksum(bytes.first(sizeof header), kRecordChecksumOffset, record.bytes))
    return fail(Errc::kBadChecksum);
  if (!makes_sense(record)) return fail(Errc::kBadContent);
  return record;
}

void NeededIndex::take(const Record& piece) {
  constexpr std::string_view kMagic = "SLUICE>>";
  std::uint64_t needed = 0;
  if (piece.number == 0) {
    index_ = piece.point.prev_index;
    end_.clear();
    if (piece.bytes.size() >= kMagic.size() + sizeof needed &&
        std::memcmp(piece.bytes.data(), kMagic.data(), kMagic.size()) == 0) {
      std::memcpy(&needed, piece.bytes.data() + kMagic.size(), sizeof needed);
    }
  }
  segments::BaseTrailer trailer;
  for (const std::byte byte : piece.bytes.last(std::min(sizeof trailer, piece.bytes.size())))
    end_.push_back(byte);
  if (end_.size() >= sizeof trailer) {
    end_.erase(end_.begin(), end_.end() - sizeof trailer);
    std::ranges::copy(end_, std::as_writable_bytes(std::span(&trailer, 1)).begin());
    if (ends_base(piece)) needed = std::max(needed, trailer.needed_index());
  }
  index_ = std::max(index_, Index(needed));
}

bool ends_base(const Record& piece) {
  const auto magic = std::as_bytes(std::span(&segments::BaseTrailer::kMagic, 1));
  const std::size_t size = std::min(magic.size(), piece.bytes.size());
  return piece.size_bytes >= sizeof(segments::BaseTrailer) &&
         piece.number + piece.bytes.size() == piece.size_bytes &&
         std::ranges::equal(piece.bytes.last(size), magic.last(size));
}

std::vector<GroupId> missed_groups(const Record& end) {
  std::vector<GroupId> groups;
  for (std::size_t at = 0; at + sizeof(std::uint32_t) <= end.bytes.size();
       at += sizeof(std::uint32_t)) {
    std::uint32_t number = 0;
    std::memcpy(&number, &end.bytes[at], sizeof number);
    groups.emplace_back(number);
  }
  return groups;
}

Record torn_mark(GroupId group, std::uint64_t time_ns) {
  return {.kind = Record::Kind::kBatches, .group = group, .number = time_ns};
}

Record deletion_of(GroupId group, std::uint64_t time_ns, std::optional<Index> last) {
  return {.kind = Record::Kind::kDeleted,
          .group = group,
          .number = time_ns,
          .size_bytes = last ? last->next().value() : 0};
}

std::optional<Gap> gap_of(const Record& deletion, Index saved) {
  const bool is_known = deletion.size_bytes != 0;
  const Index last = is_known ? Index(deletion.size_bytes - 1) : Index{};
  if (is_known && last <= saved) return std::nullopt;
  return Gap{.group = deletion.group, .first = saved.next(), .last = last, .is_deleted = true};
}

std::string Gap::text() const {
  if (last == Index{})
    return fmt::format("it was deleted, and may have had entries from {} on that no backup has",
                       first.value());
  return fmt::format("entries {} to {} were {} before a backup had them", first.value(),
                     last.value(), is_deleted ? "deleted with their log" : "trimmed");
}

bool RunVerdict::take(const Record& record) {
  if (record.kind != Record::Kind::kBatches || !record.bytes.empty()) return false;
  marks_[record.group] = record.number;
  return true;
}

std::optional<std::vector<GroupId>> RunVerdict::take_end(const Record& end) {
  std::vector<GroupId> torn;
  // Other marks are those of a run that was interrupted, or has expired.
  for (const auto& [group, time_ns] : std::exchange(marks_, {})) {
    if (time_ns == end.number) torn.push_back(group);
  }
  if (end.size_bytes != torn.size() + 1) return std::nullopt;
  return torn;
}

bool needs_group_config(const Record& record) {
  if (record.kind == Record::Kind::kStart) {
    std::span<const std::byte> start = record.bytes;
    const auto fields = take_start_fields(start);
    return fields && fields->config.needs_record();
  }
  const auto is_config = [](BatchView batch) {
    return control_as<ConfigRecord>(batch).has_value();
  };
  return record.kind == Record::Kind::kBatches &&
         std::ranges::any_of(batches_in(record.bytes), is_config);
}

std::uint64_t chained(std::uint64_t before, std::span<const std::byte> record) {
  const std::uint64_t both[] = {before, header_at(record).checksum};
  return content_checksum(both);
}

std::string Manifest::Part::name() const {
  return ticket == 0 ? fmt::format("{:08}.part", file)
                     : fmt::format("{:08}-{:016x}.part", file, ticket);
}

std::string IndexFile::name() const { return fmt::format("{:08}-{:016x}.index", file, ticket); }

std::optional<std::uint64_t> file_of_part(std::string_view name) {
  Manifest::Part part;
  const char* const end = std::to_address(name.end());
  const char* const rest = std::from_chars(std::to_address(name.begin()), end, part.file).ptr;
  if (rest != end && *rest == '-') std::from_chars(rest + 1, end, part.ticket, 16);
  const bool is_own = part.name() == name || IndexFile{part.file, part.ticket}.name() == name;
  return is_own ? std::optional(part.file) : std::nullopt;
}

std::uint64_t stored_bytes(const Manifest& manifest) {
  std::uint64_t size_bytes = 0;
  for (const Manifest::Part& part : manifest.parts) size_bytes += part.object_bytes();
  return size_bytes;
}

std::uint64_t size_of_parts(const Manifest& manifest, std::size_t count) {
  std::uint64_t size_bytes = 0;
  for (const Manifest::Part& part : std::span(manifest.parts).first(count))
    size_bytes += part.size_bytes;
  return size_bytes;
}

namespace {

// A million logs would take half a gigabyte as one Json, so they are written and read one by one.
constexpr std::string_view kLogsKey = R"("logs":[)";

std::string logs_text(const Manifest& manifest) {
  std::string text;
  for (const auto& [group, log] : manifest.logs) {
    fmt::format_to(std::back_inserter(text),
                   R"({}{{"group":{},"first":{},"last":{},"term":{},"checksum":{},"time_ns":{},)"
                   R"("snapshot_next":{},"start_has_state":{})",
                   text.empty() ? "" : ",", group.value(), log.first.value(),
                   log.end.prev_index.value(), log.end.prev_term.value(), log.end.prev_checksum,
                   log.time_ns, log.snapshot_next, log.start_has_state);
    if (manifest.archive != 0)
      fmt::format_to(std::back_inserter(text),
                     R"(,"stretch":{},"entries":{},"bytes":{},"data_ns":{})", log.sums.stretch,
                     log.sums.entries, log.sums.bytes, log.sums.time_ns);
    text += '}';
  }
  return text;
}

void take_log(const Json& log, Manifest& manifest) {
  Sums sums;
  if (manifest.archive != 0)
    sums = {whole(log.at("stretch")), whole(log.at("entries")), whole(log.at("bytes")),
            whole(log.at("data_ns"))};
  manifest.logs[group_in(log.at("group"))] = {
      Index(whole(log.at("first"))),
      {Index(whole(log.at("last"))), Term(whole(log.at("term"))), whole(log.at("checksum"))},
      whole(log.at("time_ns")),
      whole(log.at("snapshot_next")),
      log.at("start_has_state").get<bool>(),
      sums};
}

Json part_json(const Manifest::Part& part) {
  Json json = {{"bytes", part.size_bytes}, {"checksum", part.checksum}};
  if (part.ticket != 0) json["ticket"] = part.ticket;
  if (part.run_end_ns) json["run_end_ns"] = *part.run_end_ns;
  if (part.records == 0) return json;
  json["records"] = part.records;
  json["contents"] = part.contents_checksum;
  return json;
}

Manifest::Part part_in(const Json& json, std::uint64_t file) {
  const auto number = [&](const char* key) {
    return json.contains(key) ? std::optional(whole(json.at(key))) : std::nullopt;
  };
  return {.size_bytes = whole(json.at("bytes")),
          .checksum = whole(json.at("checksum")),
          .file = file,
          .ticket = number("ticket").value_or(0),
          .records = number("records").value_or(0),
          .contents_checksum = number("contents").value_or(0),
          .run_end_ns = number("run_end_ns")};
}

bool has_file_numbers(const Manifest& manifest) {
  return manifest.oldest_ns != 0 || manifest.archive != 0;
}

/// Returns the objects of the logs in a manifest's line, or nothing if it is written another way.
std::string_view logs_in(std::string_view line) {
  const std::size_t key = line.find(kLogsKey);
  if (key == std::string_view::npos) return line.substr(0, 0);
  line.remove_prefix(key + kLogsKey.size());
  return line.substr(0, line.find(']'));
}

}  // namespace

std::string encode_manifest(const Manifest& manifest) {
  Json json = {{"format", kFormat},           {"cluster_base64", base64_encode(manifest.cluster)},
               {"origin", manifest.origin},   {"time_ns", manifest.time_ns},
               {"numbers", manifest.numbers}, {"whole_parts", manifest.whole_parts},
               {"only", Json::array()},       {"parts", Json::array()},
               {"logs", Json::array()}};
  if (manifest.offsets_group != GroupId(0)) json["offsets_group"] = manifest.offsets_group.value();
  if (manifest.founding != 0) json["founding"] = manifest.founding;
  if (manifest.is_format_6) json["format"] = kFormatWithGroupConfig;
  if (manifest.ticket != 0) json["ticket"] = manifest.ticket;
  for (const Manifest::Retired& part : manifest.retired)
    json["retired"].push_back(
        {{"name", part.name}, {"time_ns", part.time_ns}, {"last_file", part.last_file}});
  if (manifest.has_packed) json["packed"] = true;
  for (const GroupId group : manifest.missed) json["missed"].push_back(group.value());
  for (const GroupId group : manifest.scratch) json["scratch"].push_back(group.value());
  if (manifest.is_checked) json["checked"] = true;
  for (const GroupId group : manifest.torn) json["torn"].push_back(group.value());
  for (const auto& [setting, value] : manifest.settings) {
    if (const SettingRule* const rule = rule_of(setting))
      json["settings"][std::string(rule->name)] = value;
  }
  for (const GroupId group : manifest.always) json["fsync_always"].push_back(group.value());
  for (const std::uint64_t bound : manifest.age_pauses.bounds())
    json["age_pauses"].push_back(bound);
  if (!manifest.names.empty()) json["names"] = encode_names(manifest.names);
  for (const FormerName& former : manifest.former_names) {
    json["former_names"].push_back(
        {{"group", former.group.value()}, {"name", former.name}, {"time_ns", former.time_ns}});
  }
  for (const Gap& gap : manifest.gaps) {
    json["gaps"].push_back({{"group", gap.group.value()},
                            {"first", gap.first.value()},
                            {"last", gap.last.value()},
                            {"offsets", gap.of_offsets},
                            {"deleted", gap.is_deleted}});
  }
  for (const GroupId group : manifest.only) json["only"].push_back(group.value());
  for (const Manifest::Part& part : manifest.parts) {
    json["parts"].push_back(part_json(part));
    if (has_file_numbers(manifest)) json["parts"].back()["file"] = part.file;
  }
  if (has_file_numbers(manifest)) json["last_file"] = manifest.last_file;
  if (manifest.archive != 0) json["archive"] = manifest.archive;
  for (const IndexFile& index : manifest.indexes) {
    json["indexes"].push_back({{"file", index.file},
                               {"ticket", index.ticket},
                               {"items", index.items},
                               {"checksum", index.checksum}});
  }
  if (manifest.oldest_ns != 0) {
    json["oldest_ns"] = manifest.oldest_ns;
    json["oldest_part"] = manifest.oldest_part;
  }
  // A restore with version 0.5.0 takes the features of etcd's store from these keys.
  json["upgraded_etcd"] = json["etcd_revisions"] = true;
  std::string line = json.dump() + "\n";
  line.insert(line.find(kLogsKey) + kLogsKey.size(), logs_text(manifest));
  return line + checksum_line(line);
}

Result<Manifest> decode_manifest(std::string_view text) try {
  const std::string_view line = text.substr(0, text.find('\n') + 1);
  if (text.substr(line.size()) != checksum_line(line)) return fail(Errc::kBadChecksum);
  std::string_view logs = logs_in(line);
  const auto logs_at = static_cast<std::size_t>(logs.data() - line.data());
  const Json json =
      Json::parse(std::string(line.substr(0, logs_at)).append(line.substr(logs_at + logs.size())));
  const std::uint64_t format = whole(json.at("format"));
  if (format == 0 || format > kFormatWithGroupConfig) return fail(Errc::kBadVersion);
  Manifest manifest;
  manifest.is_format_6 = format == kFormatWithGroupConfig;
  if (json.contains("ticket")) manifest.ticket = whole(json.at("ticket"));
  for (const Json& part : json.value("retired", Json::array()))
    manifest.retired.push_back({part.at("name").get<std::string>(), whole(part.at("time_ns")),
                                whole(part.value("last_file", Json(0u)))});
  manifest.has_packed = json.value("packed", false);
  for (const Json& group : json.value("missed", Json::array()))
    manifest.missed.push_back(group_in(group));
  for (const Json& group : json.value("scratch", Json::array()))
    manifest.scratch.push_back(group_in(group));
  manifest.is_checked = json.value("checked", false);
  for (const Json& group : json.value("torn", Json::array()))
    manifest.torn.push_back(group_in(group));
  const Json settings = json.value("settings", Json::object());
  for (const SettingRule& rule : kSettingRules) {
    if (const auto value = settings.find(std::string(rule.name)); value != settings.end())
      manifest.settings[rule.setting] = whole(*value);
  }
  for (const Json& group : json.value("fsync_always", Json::array()))
    manifest.always.push_back(group_in(group));
  std::vector<std::uint64_t> bounds;
  for (const Json& bound : json.value("age_pauses", Json::array())) bounds.push_back(whole(bound));
  auto pauses = catalogue::AgePauses::of(bounds);
  auto names = decode_names(json.value("names", ""));
  if (!pauses || !names) return fail(Errc::kBadContent);
  manifest.age_pauses = std::move(*pauses);
  manifest.names = std::move(*names);
  for (const Json& former : json.value("former_names", Json::array())) {
    manifest.former_names.push_back({group_in(former.at("group")),
                                     former.at("name").get<std::string>(),
                                     whole(former.at("time_ns"))});
    if (!is_group_name(manifest.former_names.back().name)) return fail(Errc::kBadContent);
  }
  manifest.cluster = base64_decode(json.at("cluster_base64").get<std::string>()).value_or("");
  manifest.origin = whole(json.at("origin"));
  if (json.contains("offsets_group")) manifest.offsets_group = group_in(json.at("offsets_group"));
  if (json.contains("founding")) manifest.founding = whole(json.at("founding"));
  manifest.time_ns = whole(json.at("time_ns"));
  manifest.numbers = group_in(json.at("numbers")).value();
  manifest.whole_parts = whole(json.at("whole_parts"));
  for (const Json& gap : json.value("gaps", Json::array())) {
    manifest.gaps.push_back({group_in(gap.at("group")), Index(whole(gap.at("first"))),
                             Index(whole(gap.at("last"))), gap.at("offsets").get<bool>(),
                             gap.value("deleted", false)});
  }
  for (const Json& group : json.at("only")) manifest.only.push_back(group_in(group));
  if (json.contains("oldest_ns")) {
    manifest.oldest_ns = whole(json.at("oldest_ns"));
    manifest.oldest_part = whole(json.at("oldest_part"));
    if (manifest.oldest_part >= manifest.whole_parts) return fail(Errc::kBadContent);
  }
  if (json.contains("archive")) manifest.archive = whole(json.at("archive"));
  if (has_file_numbers(manifest)) manifest.last_file = whole(json.at("last_file"));
  for (const Json& index : json.value("indexes", Json::array())) {
    manifest.indexes.push_back({whole(index.at("file")), whole(index.at("ticket")),
                                whole(index.at("items")), whole(index.at("checksum"))});
    if (manifest.indexes.back().items > kIndexItemsMax) return fail(Errc::kBadContent);
  }
  for (const Json& part : json.at("parts")) {
    const std::uint64_t file =
        has_file_numbers(manifest) ? whole(part.at("file")) : ++manifest.last_file;
    if (file > manifest.last_file) return fail(Errc::kBadContent);
    manifest.parts.push_back(part_in(part, file));
    if (manifest.parts.back().records > manifest.parts.back().size_bytes / kRecordHeaderBytes)
      return fail(Errc::kBadContent);
  }
  for (const Json& log : json.at("logs")) take_log(log, manifest);
  while (!logs.empty()) {
    const std::size_t size = std::min(logs.find('}'), logs.size() - 1) + 1;
    take_log(Json::parse(logs.substr(0, size)), manifest);
    logs.remove_prefix(std::min(size + 1, logs.size()));
  }
  if (manifest.cluster.empty() || manifest.whole_parts > manifest.parts.size())
    return fail(Errc::kBadContent);
  return manifest;
} catch (const Json::exception&) {
  return fail(Errc::kBadContent);
}

}  // namespace sluice::tools::backup
