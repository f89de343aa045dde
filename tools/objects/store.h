// A flat set of named objects: a directory, or a prefix in an S3 bucket. All calls block, and
// several threads may make them at once.
#pragma once

#include <sys/types.h>

#include <cstddef>
#include <cstdint>
#include <limits>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>

#include "tools/cli/errors.h"

namespace sluice::tools::objects {

/// The store cannot be used for now. It says nothing about an object: any other Failure of a read
/// means that the object is missing or damaged.
struct StoreFailure : Failure {
  using Failure::Failure;
};
/// The object does not have the version that the writer has expected.
struct Conflict : StoreFailure {
  using StoreFailure::StoreFailure;
};
/// The store has another key than the user, or none.
struct WrongKey : Failure {
  using Failure::Failure;
};

class Reader {
 public:
  virtual ~Reader() = default;
  [[nodiscard]] virtual std::uint64_t size_bytes() const = 0;
  /// Fills all of `bytes`.
  virtual void read(std::span<std::byte> bytes, std::uint64_t offset) = 0;
};

class Writer {
 public:
  virtual ~Writer() = default;
  virtual void append(std::span<const std::byte> bytes) = 0;
  /// Makes the object durable.
  virtual void finish() = 0;
};

struct Object {
  std::string bytes;
  std::string version;  // for PutOptions
};

struct PutOptions {
  /// The version that the object must have; empty: it must be missing. A directory ignores it,
  /// because its writers exclude each other.
  std::optional<std::string> replaces{};
  mode_t permissions = 0640;  // in a directory
};

/// The size of each object, by its name.
using Listing = std::map<std::string, std::uint64_t>;
/// Its effect lasts as long as a copy of it.
using Lock = std::shared_ptr<const void>;

class Store {
 public:
  static constexpr std::size_t kAll = std::numeric_limits<std::size_t>::max();

  struct Traits {
    /// A request takes long and costs money, and nothing can be locked.
    bool is_remote = false;
    bool is_encrypted = false;
  };

  Store(std::string location, Traits traits) : location_(std::move(location)), traits_(traits) {}
  virtual ~Store() = default;

  /// As the user has named it.
  [[nodiscard]] const std::string& location() const { return location_; }
  [[nodiscard]] std::string path_of(const std::string& name) const {
    return location_ + "/" + name;
  }
  [[nodiscard]] bool is_remote() const { return traits_.is_remote; }
  [[nodiscard]] bool is_encrypted() const { return traits_.is_encrypted; }

  /// Returns nothing if the object is missing.
  [[nodiscard]] virtual std::optional<Object> get(const std::string& name) = 0;
  [[nodiscard]] virtual std::unique_ptr<Reader> open(const std::string& name) = 0;
  /// It may stop once it has `count_enough` objects.
  [[nodiscard]] virtual Listing list(std::size_t count_enough) = 0;
  /// Asks writers to delete nothing, if the store can do that.
  [[nodiscard]] virtual Lock hold() = 0;

  /// Comes before the calls below. It creates and locks a directory, and tests a bucket.
  [[nodiscard]] virtual Lock begin_writing() = 0;
  /// Replaces the object atomically and durably. Returns its version.
  virtual std::string put(const std::string& name, std::string_view bytes,
                          const PutOptions& options) = 0;
  /// Until its finish(), the object can have any content.
  [[nodiscard]] virtual std::unique_ptr<Writer> create(const std::string& name) = 0;
  /// Returns false if a hold() prevents it.
  virtual bool remove(std::span<const std::string> names) = 0;

 private:
  const std::string location_;
  const Traits traits_;
};

/// True for what a store keeps beside the objects of its user.
[[nodiscard]] inline bool is_own_name(std::string_view name) {
  return name == "LOCK" || name == "lost+found" || name == "key" || name == "key.copy" ||
         name == "key.new" || name.starts_with("probe-");
}

}  // namespace sluice::tools::objects
