// A bucket in memory, which can fail.
#pragma once

#include <algorithm>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>

#include "tools/cli/text.h"
#include "tools/objects/store.h"

namespace sluice::tools::objects {

struct BucketState {
  std::mutex mutex;
  std::map<std::string, std::string> objects;
  std::string broken;  // names that begin like this can be neither read nor written
  bool is_down = false;
  bool loses_answers = false;  // a manifest is stored, and its writer hears of a failure
};

/// As in S3, equal bytes have the same version.
class MemoryBucket final : public Store {
 public:
  explicit MemoryBucket(BucketState& state) : Store("memory", {.is_remote = true}), state_(state) {}

  std::optional<Object> get(const std::string& name) override {
    const auto lock = reach(name);
    const auto found = state_.objects.find(name);
    if (found == state_.objects.end()) return std::nullopt;
    return Object{found->second, found->second};
  }
  std::unique_ptr<Reader> open(const std::string& name) override {
    const std::optional<Object> object = get(name);
    if (!object) throw Failure(name + " is missing");
    return std::make_unique<Copy>(object->bytes);
  }
  Listing list(std::size_t /*count_enough*/) override {
    const auto lock = reach("");
    Listing all;
    for (const auto& [name, bytes] : state_.objects) all[name] = bytes.size();
    return all;
  }
  Lock hold() override { return nullptr; }
  Lock begin_writing() override { return nullptr; }
  std::string put(const std::string& name, std::string_view bytes,
                  const PutOptions& options) override {
    const auto lock = reach(name);
    const auto old = state_.objects.find(name);
    if (options.replaces && *options.replaces != (old != state_.objects.end() ? old->second : ""))
      throw Conflict("another version");
    state_.objects[name] = bytes;
    if (state_.loses_answers && name == "manifest") throw StoreFailure("a lost answer");
    return std::string(bytes);
  }
  std::unique_ptr<Writer> create(const std::string& name) override {
    return std::make_unique<Draft>(*this, name);
  }
  bool remove(std::span<const std::string> names) override {
    const auto lock = reach("");
    for (const std::string& name : names) state_.objects.erase(name);
    return true;
  }

 private:
  struct Copy final : Reader {
    explicit Copy(std::string all) : content(std::move(all)) {}
    [[nodiscard]] std::uint64_t size_bytes() const override { return content.size(); }
    void read(std::span<std::byte> bytes, std::uint64_t offset) override {
      if (offset + bytes.size() > content.size()) throw Failure("it ends too early");
      std::ranges::copy(as_bytes(content).subspan(offset, bytes.size()), bytes.begin());
    }
    std::string content;
  };
  struct Draft final : Writer {
    Draft(Store& of, std::string as) : store(of), name(std::move(as)) {}
    void append(std::span<const std::byte> bytes) override { content += as_text(bytes); }
    void finish() override { store.put(name, content, {}); }
    Store& store;
    std::string name, content;
  };

  std::unique_lock<std::mutex> reach(const std::string& name) {
    std::unique_lock lock(state_.mutex);
    if (state_.is_down || (!state_.broken.empty() && name.starts_with(state_.broken)))
      throw StoreFailure("an outage");
    return lock;
  }

  BucketState& state_;
};

}  // namespace sluice::tools::objects
