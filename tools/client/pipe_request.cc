#include "tools/client/pipe_request.h"

#include <fmt/format.h>

#include <algorithm>
#include <initializer_list>
#include <limits>
#include <utility>

#include "tools/cli/errors.h"
#include "tools/cli/json.h"
#include "tools/cli/text.h"
#include "tools/client/pipe_id.h"
#include "wire/batch.h"

namespace sluice::tools {
namespace {

constexpr std::uint64_t kU32Max = std::numeric_limits<std::uint32_t>::max();
constexpr std::uint64_t kU64Max = std::numeric_limits<std::uint64_t>::max();
constexpr std::uint64_t kEpochMax = std::numeric_limits<std::uint16_t>::max();
constexpr std::uint64_t kTimeoutMsMax = 3'600'000;

/// The fields of one object. Its own mistakes are thrown and caught in parse_pipe_request().
class Fields {
 public:
  explicit Fields(const InputJson& object) : object_(object) {}

  [[nodiscard]] bool has(const char* name) const { return object_.contains(name); }

  std::uint64_t number(const char* name, std::uint64_t otherwise, std::uint64_t min,
                       std::uint64_t max) const {
    const auto found = object_.find(name);
    if (found == object_.end()) return otherwise;
    if (!found->is_number_unsigned())
      throw UsageError(fmt::format("\"{}\" must be a whole number from {}", name, min));
    const auto value = found->get<std::uint64_t>();
    if (value < min || value > max)
      throw UsageError(fmt::format("\"{}\" is {}: choose {} to {}", name, value, min, max));
    return value;
  }
  std::uint32_t number32(const char* name, std::uint64_t otherwise, std::uint64_t min,
                         std::uint64_t max = kU32Max) const {
    return static_cast<std::uint32_t>(number(name, otherwise, min, max));
  }
  /// False if it is not there.
  bool flag(const char* name) const {
    const auto found = object_.find(name);
    if (found == object_.end()) return false;
    if (!found->is_boolean()) throw UsageError(fmt::format("\"{}\" must be true or false", name));
    return found->get<bool>();
  }
  const std::string& text(const char* name) const {
    const auto found = object_.find(name);
    if (found == object_.end() || !found->is_string())
      throw UsageError(fmt::format("\"{}\" must be a string", name));
    return found->get_ref<const std::string&>();
  }
  void only(std::initializer_list<std::string_view> known) const {
    for (const auto& [name, value] : object_.items())
      if (std::ranges::find(known, name) == known.end())
        throw UsageError(fmt::format("\"{}\" is not a field of this operation", name));
  }

 private:
  const InputJson& object_;
};

std::string data_of(const Fields& fields) {
  if (fields.has("data") == fields.has("data_base64"))
    throw UsageError("an append needs either \"data\" or \"data_base64\"");
  if (fields.has("data")) return fields.text("data");
  std::optional<std::string> bytes = base64_decode(fields.text("data_base64"));
  if (!bytes) throw UsageError("\"data_base64\" is not base64 (RFC 4648, with padding)");
  return *std::move(bytes);
}

/// "if_last": {"index": I, "term": T}, or "mine".
client::Condition condition_of(const InputJson& value) {
  using Kind = client::Condition::Kind;
  if (value == "mine") return {.kind = Kind::kLastIsMine};
  if (!value.is_object())
    throw UsageError("\"if_last\" must be \"mine\", or an object with \"index\" and \"term\"");
  const Fields fields(value);
  fields.only({"index", "term"});
  if (!fields.has("index") || !fields.has("term"))
    throw UsageError("\"if_last\" needs \"index\" and \"term\": both 0 if there is no entry yet");
  return {.kind = Kind::kLastIs,
          .index = Index(fields.number("index", 0, 0, kU64Max)),
          .term = Term(fields.number("term", 0, 0, kU64Max))};
}

Codec codec_of(const Fields& fields) {
  if (!fields.has("codec")) return Codec::kNone;
  const std::string& name = fields.text("codec");
  if (name == "none") return Codec::kNone;
  if (name == "lz4") return Codec::kLz4;
  if (name == "zstd") return Codec::kZstd;
  throw UsageError(fmt::format("\"codec\" is \"{}\": choose none, lz4 or zstd", name));
}

PipeAppend parse_append(const Fields& fields, const InputJson& object, std::uint32_t timeout_ms) {
  fields.only({"id", "op", "group", "data", "data_base64", "producer", "sequence", "epoch",
               "if_last", "records", "codec", "timeout_ms", "node"});
  const bool has_epoch = fields.has("epoch");
  for (const char* name : {"if_last", "records", "codec"})
    if (fields.has(name) && !has_epoch)
      throw UsageError(fmt::format("\"{}\" needs a producer with an \"epoch\"", name));
  if (fields.has("producer") != fields.has("sequence"))
    throw UsageError("\"producer\" and \"sequence\" belong together: give both or none");
  if (has_epoch && !fields.has("producer")) throw UsageError("\"epoch\" needs a \"producer\"");
  PipeAppend append;
  append.options.group = GroupId(fields.number32("group", 0, 0));
  append.options.producer = ProducerId(fields.number("producer", 0, 1, kU64Max));
  append.options.sequence = Sequence(fields.number("sequence", 0, has_epoch ? 0 : 1, kU64Max));
  append.options.epoch =
      ProducerEpoch(static_cast<std::uint16_t>(fields.number("epoch", 0, 1, kEpochMax)));
  if (fields.has("if_last")) append.options.condition = condition_of(object["if_last"]);
  append.records = fields.number32("records", 0, 1, kAtomicEntriesMax);
  append.codec = codec_of(fields);
  if (append.records == 0 && append.codec != Codec::kNone)
    throw UsageError("\"codec\" needs \"records\"");
  append.options.timeout_ms = fields.number32("timeout_ms", timeout_ms, 1, kTimeoutMsMax);
  append.options.node = NodeId(fields.number32("node", 0, 1));
  append.data = data_of(fields);
  return append;
}

/// An entry as entry_json() prints it. Its new log gives it another index, term and time.
PipeEntry parse_entry(const Fields& fields) {
  fields.only({"index", "term", "data", "data_base64", "records", "codec", "time", "time_ms"});
  PipeEntry entry;
  entry.records = fields.number32("records", 0, 1, kAtomicEntriesMax);
  entry.codec = codec_of(fields);
  entry.data = data_of(fields);
  if (entry.records == 0 && fields.has("codec")) throw UsageError("\"codec\" needs \"records\"");
  return entry;
}

PipeEpoch parse_epoch(const Fields& fields, std::uint32_t timeout_ms) {
  fields.only({"id", "op", "group", "producer", "epoch", "first", "fence", "timeout_ms"});
  if (!fields.has("producer") || !fields.has("epoch"))
    throw UsageError("an epoch needs \"producer\" and \"epoch\"");
  PipeEpoch epoch;
  epoch.options.group = GroupId(fields.number32("group", 0, 0));
  epoch.options.producer = ProducerId(fields.number("producer", 0, 1, kProducerIdMax));
  epoch.options.epoch =
      ProducerEpoch(static_cast<std::uint16_t>(fields.number("epoch", 0, 1, kEpochMax)));
  epoch.options.first = Sequence(fields.number("first", 0, 0, kU64Max - 1));
  epoch.options.fence = fields.flag("fence");
  epoch.options.timeout_ms = fields.number32("timeout_ms", timeout_ms, 1, kTimeoutMsMax);
  return epoch;
}

PipeEnd parse_end(const Fields& fields, std::uint32_t timeout_ms) {
  fields.only({"id", "op", "group", "producer", "with_epochs", "timeout_ms"});
  PipeEnd end;
  end.options.group = GroupId(fields.number32("group", 0, 0));
  end.options.producer = ProducerId(fields.number("producer", 0, 1, kU64Max));
  end.options.with_epochs = fields.flag("with_epochs");
  if (end.options.with_epochs && !fields.has("producer"))
    throw UsageError("\"with_epochs\" needs a \"producer\"");
  end.options.timeout_ms = fields.number32("timeout_ms", timeout_ms, 1, kTimeoutMsMax);
  return end;
}

client::ReadLevel level_of(const Fields& fields) {
  if (!fields.has("level")) return client::ReadLevel::kLinearizable;
  const std::string& name = fields.text("level");
  if (name == "committed") return client::ReadLevel::kCommitted;
  if (name == "linearizable") return client::ReadLevel::kLinearizable;
  throw UsageError(fmt::format("\"level\" is \"{}\": choose committed or linearizable", name));
}

PipeRead parse_read(const Fields& fields, std::uint32_t timeout_ms) {
  fields.only({"id", "op", "group", "from", "count", "wait_ms", "level", "timeout_ms", "node",
               "beyond_end"});
  PipeRead read;
  read.options.group = GroupId(fields.number32("group", 0, 0));
  read.options.from = Index(fields.number("from", 1, 0, kU64Max));
  read.options.count_max = fields.number32("count", 1000, 1);
  read.options.wait_ms = fields.number32("wait_ms", 0, 0, kTimeoutMsMax);
  read.options.level = level_of(fields);
  read.beyond_end = fields.flag("beyond_end");
  read.options.timeout_ms = fields.number32("timeout_ms", timeout_ms, 1, kTimeoutMsMax);
  read.options.node = NodeId(fields.number32("node", 0, 1));
  return read;
}

PipeTrim parse_trim(const Fields& fields, std::uint32_t timeout_ms) {
  fields.only({"id", "op", "group", "first", "timeout_ms"});
  if (!fields.has("first")) throw UsageError("a trim needs \"first\": the first index to keep");
  PipeTrim trim;
  trim.group = GroupId(fields.number32("group", 0, 0));
  trim.first = Index(fields.number("first", 1, 1, kU64Max));
  trim.timeout_ms = fields.number32("timeout_ms", timeout_ms, 1, kTimeoutMsMax);
  return trim;
}

PipeStatus parse_status(const Fields& fields, std::uint32_t timeout_ms) {
  fields.only({"id", "op", "node", "timeout_ms"});
  if (!fields.has("node")) throw UsageError("a status needs \"node\": the id of the one to ask");
  PipeStatus status;
  status.node = NodeId(fields.number32("node", 0, 1));
  status.timeout_ms = fields.number32("timeout_ms", timeout_ms, 1, kTimeoutMsMax);
  return status;
}

}  // namespace

std::expected<PipeRequest, PipeMistake> parse_pipe_request(std::string_view line,
                                                           std::uint32_t timeout_ms_default) {
  PipeRequest request;
  request.id = raw_id_of(line);
  const InputJson object = InputJson::parse(line, nullptr, /*allow_exceptions=*/false);
  if (object.is_discarded()) {
    return std::unexpected(PipeMistake{request.id, "the line is not JSON (RFC 8259, in UTF-8)"});
  }
  if (!object.is_object()) {
    return std::unexpected(PipeMistake{request.id, "the line is not a JSON object"});
  }
  try {
    const Fields fields(object);
    if (!fields.has("op") && fields.has("index")) {
      request.what = parse_entry(fields);
      return request;
    }
    const std::string& op = fields.text("op");
    if (op == "append") {
      request.what = parse_append(fields, object, timeout_ms_default);
    } else if (op == "read") {
      request.what = parse_read(fields, timeout_ms_default);
    } else if (op == "epoch") {
      request.what = parse_epoch(fields, timeout_ms_default);
    } else if (op == "end") {
      request.what = parse_end(fields, timeout_ms_default);
    } else if (op == "status") {
      request.what = parse_status(fields, timeout_ms_default);
    } else if (op == "trim") {
      request.what = parse_trim(fields, timeout_ms_default);
    } else {
      throw UsageError(
          fmt::format("\"{}\" is not an operation: append, read, status, epoch, end or trim", op));
    }
  } catch (const UsageError& mistake) {
    return std::unexpected(
        PipeMistake{std::move(request.id), mistake.what(), object.contains("op")});
  }
  return request;
}

std::expected<PipeEntry, std::string> parse_entry_line(std::string_view line) {
  const InputJson object = InputJson::parse(line, nullptr, /*allow_exceptions=*/false);
  if (!object.is_object()) return std::unexpected("the line is not a JSON object");
  try {
    return parse_entry(Fields(object));
  } catch (const UsageError& mistake) {
    return std::unexpected(mistake.what());
  }
}

}  // namespace sluice::tools
