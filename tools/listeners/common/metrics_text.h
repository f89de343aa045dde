// Writes a listener's metrics in the text format of Prometheus.
#pragma once

#include <concepts>
#include <string>
#include <string_view>
#include <utility>

namespace sluice::listeners {

class MetricsText {
 public:
  /// Each name begins with `prefix`, such as "sluice_etcd_".
  explicit MetricsText(std::string prefix) : prefix_(std::move(prefix)) {}

  /// Begins a family. `type` is "gauge", "counter" or "histogram".
  void family(std::string_view name, std::string_view type, std::string_view help);
  /// Adds a line to the last family. `suffix` follows its name: "", "_sum" or `{code="OK"}`.
  void sample(std::string_view suffix, std::string_view value);
  void sample(std::string_view suffix, std::integral auto value) {
    sample(suffix, std::to_string(value));
  }

  // Families with one sample.
  void gauge(std::string_view name, std::integral auto value, std::string_view help) {
    family(name, "gauge", help);
    sample("", value);
  }
  void counter(std::string_view name, std::integral auto value, std::string_view help) {
    family(name, "counter", help);
    sample("", value);
  }

  [[nodiscard]] std::string take() { return std::move(text_); }

 private:
  std::string prefix_, name_, text_;
};

}  // namespace sluice::listeners
