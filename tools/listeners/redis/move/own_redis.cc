#include "tools/listeners/redis/move/own_redis.h"

#include <fmt/format.h>

#include <exception>
#include <filesystem>

#include "tools/listeners/redis/child/rdb_digest.h"
#include "tools/listeners/redis/error.h"

namespace sluice::redis {

OwnRedis::Directory::Directory() : path(temporary_parent() + "/sluice-redis-XXXXXX") {
  if (::mkdtemp(path.data()) == nullptr) throw_errno("cannot create " + path);
}

OwnRedis::Directory::~Directory() {
  std::error_code ignored;
  std::filesystem::remove_all(path, ignored);
}

OwnRedis::OwnRedis(RedisProcessOptions options, std::uint32_t databases) {
  options.directory = directory_.path;
  options.settings.databases = databases;
  const auto on_log = [this](const std::string& line) {
    const std::lock_guard lock(mutex_);
    if (complaint_.empty()) complaint_ = line;
  };
  server_.emplace(options, RedisProcess::Events{on_log, [](const std::string&) {}});
  try {
    server_->prepare();
  } catch (const Error& error) {
    throw Error(server_->explain(error.what()));
  }
  forget_complaint();
}

void OwnRedis::require_kind(const std::string& of_cluster) const {
  if (kind() == of_cluster) return;
  throw Error(fmt::format(
      "the cluster runs {}, and this machine {}: name the cluster's version with --redis-server",
      of_cluster, kind()));
}

void OwnRedis::forget_complaint() {
  const std::lock_guard lock(mutex_);
  complaint_.clear();
}

std::string OwnRedis::explain(const std::string& step, const std::exception& error) {
  const std::string why = server_->explain(error.what());
  const std::lock_guard lock(mutex_);
  return fmt::format("{} cannot {}: {}", kind(), step, complaint_.empty() ? why : complaint_);
}

void OwnRedis::load(const std::string& what, std::uint64_t size_bytes,
                    const std::function<std::string_view()>& next) {
  bool is_in_next = false;
  try {
    server_->load(0, size_bytes, [&] {
      is_in_next = true;
      const std::string_view part = next();
      is_in_next = false;
      return part;
    });
  } catch (const Error& error) {
    if (is_in_next) throw;
    throw Error(explain("load " + what, error));
  }
  forget_complaint();
}

void OwnRedis::load(RdbFile& file, const std::function<bool()>& is_stopping) {
  load(file.name(), file.size_bytes(), [&, offset = std::uint64_t{0}]() mutable {
    if (is_stopping()) throw Error("stopped by a signal");
    const std::string_view part = file.read_part(offset);
    offset += part.size();
    return part;
  });
}

void OwnRedis::load_nothing() {
  server_->load_nothing();
  forget_complaint();
}

void OwnRedis::feed(std::string_view bytes) try {
  server_->feed(bytes);
  offset_ += bytes.size();
} catch (const Error& error) {
  throw FailedWrite(explain("apply a write", error));
}

void OwnRedis::catch_up() try { server_->catch_up(offset_); } catch (const Error& error) {
  throw FailedWrite(explain("apply a write", error));
}

std::uint64_t OwnRedis::count_keys() {
  catch_up();
  return server_->count_keys();
}

std::optional<std::uint64_t> OwnRedis::digest() {
  catch_up();
  try {
    Dump dump = server_->begin_dump();
    RdbInput input([&dump] { return dump.next(); });
    return digest_rdb(input).value;
  } catch (const UnknownRdb&) {
    return std::nullopt;
  } catch (const Error& error) {
    throw Error(explain("save its data", error));
  }
}

void OwnRedis::dump(const std::function<void(std::string_view)>& write) {
  catch_up();
  bool is_in_write = false;
  try {
    server_->begin_dump().copy_to([&](std::string_view bytes) {
      is_in_write = true;
      write(bytes);
      is_in_write = false;
    });
  } catch (const Error& error) {
    if (is_in_write) throw;
    throw Error(explain("save its data", error));
  }
}

}  // namespace sluice::redis
