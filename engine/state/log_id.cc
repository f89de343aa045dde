#include "engine/state/log_id.h"

#include <charconv>

namespace sluice::state {
namespace {

/// Takes a number and a slash off the front of `text`.
template <class Number>
bool take_id_part(std::string_view& text, Number& number) {
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number);
  text.remove_prefix(static_cast<std::size_t>(end - text.data()));
  if (error != std::errc{} || !text.starts_with('/')) return false;
  text.remove_prefix(1);
  return true;
}

}  // namespace

std::string LogId::text() const {
  return std::to_string(group) + "/" + std::to_string(founding) + "/" + cluster;
}

std::optional<LogId> LogId::parse(std::string_view text) {
  LogId id;
  if (!take_id_part(text, id.group) || !take_id_part(text, id.founding) || text.empty()) {
    return std::nullopt;
  }
  id.cluster = text;
  return id;
}

std::string why_foreign(std::string_view stored, const LogId& own, Restored restored) {
  if (stored.empty()) return {};
  const auto id = LogId::parse(stored);
  if (!id) return "load_log_id() returned a text that save_log_id() never got";
  const auto name = [](const LogId& log) {
    return "group " + std::to_string(log.group) + " of cluster " + log.cluster;
  };
  if (id->group != own.group || (id->cluster != own.cluster && restored == Restored::kNo)) {
    return "the stored state belongs to " + name(*id) + ", not to " + name(own);
  }
  const bool founded_apart = id->founding != 0 && own.founding != 0 && id->founding != own.founding;
  if (id->cluster != own.cluster || !founded_apart || restored == Restored::kYes) return {};
  return "the stored state belongs to another cluster with the same name, " + own.cluster;
}

}  // namespace sluice::state
