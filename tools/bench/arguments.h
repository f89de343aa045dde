// The options of `sluice bench` that describe a measurement, and the settings that follow from
// them.
#pragma once

#include <functional>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "tools/bench/settings.h"
#include "tools/cli/option_set.h"

namespace sluice::tools {

class OptionFields;

/// A copy can get other values, as a sweep needs them.
class BenchArguments {
 public:
  /// `options` fills this object, and not its copies.
  void declare(OptionSet& options);
  /// Notes which options were given. Precondition: `options` is resolved. Throws UsageError.
  void take(const OptionSet& options);
  /// The same two for only the options that describe a user's load, apart from its rate. The second
  /// one also calls read_entries().
  void declare_entries(OptionSet& options);
  void take_entries(const OptionSet& options);
  /// Reads the file of --payloads, or the mixed sizes. Throws UsageError.
  void read_entries();

  /// Acts like --NAME VALUE. Throws UsageError, also if a sweep cannot change this option.
  void assign(const std::string& name, const std::string& value);

  /// Throws UsageError.
  [[nodiscard]] BenchSettings settings() const;

  [[nodiscard]] std::uint64_t batch_bytes_max() const { return settings_.report.batch_bytes_max; }
  /// The names of the options that were given or assigned.
  [[nodiscard]] const std::set<std::string, std::less<>>& given() const { return given_; }
  /// Returns why the option has no effect. Returns an empty text if it has one.
  [[nodiscard]] std::string why_no_effect(std::string_view name) const;

 private:
  void list_cluster(OptionFields& fields);
  void list_nodes(OptionFields& fields);
  void list_entries(OptionFields& fields);
  void list_load(OptionFields& fields);
  void list_all(OptionFields& fields);
  [[nodiscard]] bool given(std::string_view name) const { return given_.contains(name); }

  BenchSettings settings_;
  bool recycle_ = false;
  std::string linger_ = "0", commit_bytes_ = "auto", commit_wait_ = "auto";
  std::vector<std::string> entry_sizes_;
  std::set<std::string, std::less<>> given_, assigned_;
};

}  // namespace sluice::tools
