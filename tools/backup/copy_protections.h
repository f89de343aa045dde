// Gives the target of a copy what protects its source: users and the access mode, settings, and the
// groups' fsync policies and exemptions from retention. It never makes the target more open or less
// durable than it is.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "tools/backup/survey.h"
#include "wire/access_mark.h"

namespace sluice::tools::backup {

class CopyProtections {
 public:
  struct Wanted {
    bool users = false, settings = false, fsync = false, retention = false;
    bool may_expose = false;  // the target may let in clients that the source does not
  };
  CopyProtections(Endpoint& source, Endpoint& target, Wanted wanted)
      : source_(source), target_(target), wanted_(wanted) {}

  /// Throws Failure if the target is more open than the source. `is_final`: false if carry() may
  /// still close it.
  void refuse_exposure(const Survey& source, const Survey& target, bool is_final) const;

  /// Makes the changes, and notes a new mode in `target`. What fails is printed once, and tried
  /// again by a later call. Returns the groups of the source whose copies it has changed.
  ///   copies   the target's group for each group of the source, if it is known to take the copy
  ///   foreign  a group of the target that is no copy any more. The target may be in use then, so
  ///            it keeps its users and settings
  [[nodiscard]] std::vector<GroupId> carry(const Survey& source, Survey& target,
                                           const std::map<GroupId, GroupId>& copies,
                                           std::optional<GroupId> foreign);

  /// Returns what the target lacks, by the names of --without.
  [[nodiscard]] std::vector<std::string> missing(bool with_passing) const;

 private:
  struct Problem {
    std::string text;
    bool may_pass = false;
  };

  void attempt(const std::string& what, const std::function<void()>& work);
  void carry_users(const Survey& source, Survey& target);
  void change_access(const client::AccessOptions& change);
  [[nodiscard]] ClusterSettings lacking_settings(const Survey& source, const Survey& target) const;
  void carry_fsync(const Survey& source, const Survey& target,
                   const std::map<GroupId, GroupId>& copies, std::vector<GroupId>& changed);
  void carry_exemptions(const Survey& source, const Survey& target,
                        const std::map<GroupId, GroupId>& copies, std::vector<GroupId>& changed);

  Endpoint &source_, &target_;
  const Wanted wanted_;
  std::map<std::string, Problem> problems_;
  /// The users of both clusters at the last try. Each try is a line in their audit logs, so it is
  /// repeated only after a change.
  std::optional<std::pair<AccessMark, AccessMark>> tried_;
  std::string refusal_;  // of that try
};

}  // namespace sluice::tools::backup
