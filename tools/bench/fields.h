// One list of options serves the command line and the values of a sweep, with the same limits.
#pragma once

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <cstdlib>
#include <string>
#include <utility>
#include <vector>

#include "tools/cli/errors.h"
#include "tools/cli/option_set.h"
#include "tools/cli/sizes.h"

namespace sluice::tools {

/// The functions have the arguments of OptionSet's. Each one notes the name, and then declares the
/// option, or sets its value, or does nothing more.
class OptionFields {
 public:
  OptionFields() = default;
  explicit OptionFields(OptionSet& options) : options_(&options) {}
  /// Sets the option `name`. A function throws UsageError if `text` is no value for it.
  OptionFields(std::string name, std::string text)
      : wanted_(std::move(name)), text_(std::move(text)) {}

  [[nodiscard]] const std::vector<std::string>& names() const { return names_; }

  template <class T>
  void number(const char* name, T& value, Limits limits, const std::string& help) {
    if (options_ != nullptr) options_->number(name, value, limits, help);
    if (!is_wanted(name)) return;
    const auto given = parse_number(text_);
    if (!given || *given < limits.min || *given > limits.max)
      refuse(fmt::format("a whole number from {} to {}", limits.min, limits.max));
    value = static_cast<T>(*given);
  }

  template <class T>
  void size(const char* name, T& value, Limits limits, const std::string& help) {
    if (options_ != nullptr) options_->size(name, value, limits, help);
    if (!is_wanted(name)) return;
    const auto given = parse_size(text_);
    if (!given || *given < limits.min || *given > limits.max)
      refuse(fmt::format("a size from {} to {}", size_text(limits.min), size_text(limits.max)));
    value = static_cast<T>(*given);
  }

  void real(const char* name, double& value, double max, const std::string& help) {
    if (options_ != nullptr) options_->real(name, value, max, help);
    if (!is_wanted(name)) return;
    char* end = nullptr;
    value = std::strtod(text_.c_str(), &end);
    if (*end != '\0' || !(value >= 0 && value <= max))
      refuse(fmt::format("a number from 0 to {}", max));
  }

  void text(const char* name, std::string& value, const char* placeholder,
            const std::string& help) {
    if (options_ != nullptr) options_->text(name, value, placeholder, help);
    if (is_wanted(name)) value = text_;
  }

  void choice(const char* name, std::string& value, const std::vector<std::string>& choices,
              const std::string& help) {
    if (options_ != nullptr) options_->choice(name, value, choices, help);
    if (!is_wanted(name)) return;
    if (std::ranges::find(choices, text_) == choices.end())
      refuse(fmt::format("one of: {}", fmt::join(choices, ", ")));
    value = text_;
  }

  void flag(const char* name, bool& value, const std::string& help) {
    if (options_ != nullptr) options_->flag(name, value, help);
    if (!is_wanted(name)) return;
    if (text_ != "true" && text_ != "false") refuse("true or false");
    value = text_ == "true";
  }

  /// Takes options that others declare, and that no sweep sets.
  template <class Declare>
  void others(std::initializer_list<const char*> names, const Declare& declare) {
    if (options_ != nullptr) declare(*options_);
    names_.insert(names_.end(), names.begin(), names.end());
  }

 private:
  bool is_wanted(const char* name) { return names_.emplace_back(name) == wanted_; }
  [[noreturn]] void refuse(const std::string& expected) const {
    throw UsageError(fmt::format("{}: \"{}\" is not {}", wanted_, text_, expected));
  }

  OptionSet* options_ = nullptr;
  std::string wanted_, text_;
  std::vector<std::string> names_;
};

}  // namespace sluice::tools
