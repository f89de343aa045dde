// One request line of `sluice pipe`, read and checked.
#pragma once

#include <cstdint>
#include <expected>
#include <string>
#include <string_view>
#include <variant>

#include "engine/client/client.h"

namespace sluice::tools {

struct PipeAppend {
  client::AppendOptions options;
  std::string data;
  std::uint32_t records = 0;  // of an atomic batch; else 0
  Codec codec{};
};
/// A line of `sluice read --format json`.
struct PipeEntry {
  std::string data;
  std::uint32_t records = 0;  // of an atomic batch; else 0
  Codec codec{};
};
struct PipeEpoch {
  client::EpochOptions options;
};
struct PipeEnd {
  client::LogEndOptions options;
};
struct PipeRead {
  client::ReadOptions options;
  bool beyond_end = false;  // the position may lie beyond the end of the log
};
struct PipeStatus {
  NodeId node;
  std::uint32_t timeout_ms = 5000;
};

struct PipeTrim {
  GroupId group;
  Index first;
  std::uint32_t timeout_ms = 5000;
};

struct PipeRequest {
  std::string id;  // raw_id_of()
  std::variant<PipeAppend, PipeRead, PipeStatus, PipeEpoch, PipeEnd, PipeTrim, PipeEntry> what;
};

/// Why a line is no request.
struct PipeMistake {
  std::string id;
  std::string message;
  bool has_op = false;  // if not, it may be a damaged PipeEntry
};

/// Strict: an unknown field, a wrong type or a number out of range is a mistake, so that a typing
/// error never changes what a request means.
[[nodiscard]] std::expected<PipeRequest, PipeMistake> parse_pipe_request(
    std::string_view line, std::uint32_t timeout_ms_default);

[[nodiscard]] std::expected<PipeEntry, std::string> parse_entry_line(std::string_view line);

}  // namespace sluice::tools
