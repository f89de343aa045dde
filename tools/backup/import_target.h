// The new group into which `restore --log` appends. It has no name until it is complete, so no
// program can open half a log. It needs no file: what the group has is compared with what it should
// get, after a doubt and in a repeated command.
#pragma once

#include <cstddef>
#include <span>
#include <string>

#include "tools/backup/copy_place.h"

namespace sluice::tools::backup {

/// All calls throw as Endpoint::run().
class ImportTarget {
 public:
  /// Finds the unfinished group of an earlier command for this name, or creates one. Throws Failure
  /// if the name is taken.
  ImportTarget(Endpoint& at, const std::string& name);

  [[nodiscard]] const LogAt& log() const { return log_; }

  /// Takes the sealed batches of the log in order.
  void add(BatchView batch);
  void add(Note note);
  /// Lets a log that is larger than the disks come in. From then on a full disk is waited for.
  void set_local_limits(const Retention& limits);
  /// Returns when the group has exactly these batches.
  void finish();

 private:
  void flush();
  /// Moves the tip over the batches that the group has. Returns the wanted ones that it lacks.
  [[nodiscard]] std::span<const BatchView> catch_up(std::span<const BatchView> wanted,
                                                    bool reads_all);
  /// Returns false in doubt.
  [[nodiscard]] bool send(std::span<const BatchView> wanted);
  [[noreturn]] void refuse_other_entries() const;

  const LogAt log_;
  Bytes pending_;
  ClusterId cluster_;
  Point tip_;
  bool is_at_end_ = false;  // the group ends at tip_, as far as is known
  bool evicts_ = false;
};

/// Throws Failure if a group has this name.
void require_free_name(Endpoint& at, const std::string& name);

}  // namespace sluice::tools::backup
