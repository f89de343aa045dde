#include "tools/backup/mode_file.h"

#include <fmt/format.h>

#include <algorithm>
#include <string_view>

#include "tools/backup/part_reader.h"
#include "tools/cli/json.h"
#include "tools/cli/text.h"
#include "wire/checksum.h"

namespace sluice::tools::backup {
namespace {

std::string with_checksum(std::string_view line) {
  return fmt::format("{}{:016x}\n", line, checksum(as_bytes(line)));
}

std::optional<RecordedMode> decode_mode(std::string_view text, const Manifest& manifest) try {
  const std::string_view line = text.substr(0, text.find('\n') + 1);
  if (text != with_checksum(line)) return std::nullopt;
  const Json json = Json::parse(line);
  for (const AccessMode mode : {AccessMode::kOpen, AccessMode::kBoth, AccessMode::kSecure}) {
    if (json.at("mode").get<std::string>() != mode_name(mode)) continue;
    const AccessMark mark{
        json.at("revision").get<std::uint64_t>(), json.at("term").get<std::uint64_t>(),
        json.at("attempt").get<std::uint32_t>(), json.at("origin").get<std::uint64_t>(), mode};
    // This file is written first, so it can be newer than the manifest.
    return RecordedMode{mark, json.at("time_ns").get<std::uint64_t>() >= manifest.time_ns};
  }
  return std::nullopt;
} catch (const Json::exception&) {
  return std::nullopt;
}

}  // namespace

void record_mode(Store& store, const Manifest& manifest, std::uint64_t time_ns,
                 const AccessMark& mark) {
  if (mark.revision == 0 && manifest.origin == 0) return;  // nothing suggests a closed cluster
  time_ns = std::max(time_ns, manifest.time_ns);  // the run may not end, and a clock may go back
  const Json json = {
      {"mode", mode_name(mark.mode)}, {"revision", mark.revision}, {"term", mark.term},
      {"attempt", mark.attempt},      {"origin", mark.origin},     {"time_ns", time_ns}};
  store.put("mode", with_checksum(json.dump() + "\n"), {});
}

RecordedMode read_mode(Store& store, const Manifest& manifest) {
  const auto object = unless_damaged([&] { return store.get("mode"); });
  if (!object) return {.damage = object.error()};
  if (!*object) return {};
  return decode_mode((*object)->bytes, manifest)
      .value_or(RecordedMode{.damage = store.path_of("mode") + " is damaged"});
}

std::string protection_text(const RecordedMode& mode, const Manifest& manifest) {
  if (mode.mark && mode.mark->mode == AccessMode::kSecure) return "the old cluster was secure";
  if (mode.mark && mode.mark->mode == AccessMode::kBoth)
    return "the old cluster had TLS and users, in the mode 'both'";
  if (mode.is_current || (manifest.origin == 0 && mode.damage.empty())) return {};
  return "the old cluster had certificates, so it was probably secure";
}

}  // namespace sluice::tools::backup
