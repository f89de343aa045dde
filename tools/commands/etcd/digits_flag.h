// The option --revision-digits, of `sluice etcd` and `sluice etcd import`.
#pragma once

#include <string>

#include "tools/cli/option_set.h"
#include "tools/listeners/etcd/store/revisions.h"

namespace sluice::tools {

class DigitsFlag {
 public:
  /// `occasion` says when the revision is raised, and `exception` which data gets 16 digits with
  /// auto.
  void declare(OptionSet& options, const std::string& occasion, const std::string& exception) {
    options.choice("revision-digits", text_, {"auto", "14", "16"},
                   "length of the revisions after " + occasion +
                       ". Lua's clients need 14, which is safe if no client has seen 16. auto "
                       "gives 14, except to " +
                       exception);
  }

  [[nodiscard]] etcd::RevisionDigits value() const {
    using enum etcd::RevisionDigits;
    return text_ == "14" ? k14 : text_ == "16" ? k16 : kAuto;
  }

 private:
  std::string text_ = "auto";
};

}  // namespace sluice::tools
