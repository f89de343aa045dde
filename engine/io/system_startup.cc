// Functions of SystemIo with normal system calls, for the start: names, directories, locks.
#include <dirent.h>
#include <fcntl.h>
#include <netdb.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <fstream>
#include <optional>
#include <string>
#include <vector>

#include "engine/io/any_host.h"
#include "engine/io/fork_guard.h"
#include "engine/io/system_io.h"

namespace sluice::io {
namespace {

struct HostAndPort {
  std::string host;
  std::string port;
};

bool is_port(std::string_view text) {
  if (text.empty() || text.size() > 5) return false;
  unsigned value = 0;
  for (const char digit : text) {
    if (digit < '0' || digit > '9') return false;
    value = value * 10 + static_cast<unsigned>(digit - '0');
  }
  return value <= 65535;
}

/// Splits "host:port" and "[v6]:port". A bare v6 address is refused: its last colon says nothing.
std::optional<HostAndPort> split(std::string_view address) {
  const std::size_t colon = address.rfind(':');
  if (colon == std::string_view::npos) return {};
  std::string_view host = address.substr(0, colon);
  const std::string_view port = address.substr(colon + 1);
  if (host.size() > 2 && host.front() == '[' && host.back() == ']') {
    host = host.substr(1, host.size() - 2);
  } else if (host.find_first_of(":[]") != std::string_view::npos) {
    return {};
  }
  if (host.empty() || !is_port(port)) return {};
  return HostAndPort{std::string(host), std::string(port)};
}

Endpoint endpoint_of(const addrinfo& address) {
  Endpoint endpoint;
  SLUICE_CHECK(address.ai_addrlen <= sizeof endpoint.storage);
  std::memcpy(endpoint.storage, address.ai_addr, address.ai_addrlen);
  endpoint.size_bytes = address.ai_addrlen;
  return endpoint;
}

bool is_directory(const char* path) {
  struct stat about{};
  return ::stat(path, &about) == 0 && S_ISDIR(about.st_mode);
}

std::unexpected<Errc> io_failure(int& error) {
  error = errno;
  return fail(Errc::kIo);
}

}  // namespace

int lock_holder(int fd) {
  struct stat file{};
  if (::fstat(fd, &file) != 0) return 0;
  // "3: FLOCK  ADVISORY  WRITE 4711 fe:01:262160 0 EOF"
  char name[64];
  (void)std::snprintf(name, sizeof name, " %02x:%02x:%lu ", major(file.st_dev), minor(file.st_dev),
                      static_cast<unsigned long>(file.st_ino));
  std::ifstream locks("/proc/locks");
  for (std::string line; std::getline(locks, line);) {
    const std::size_t end = line.find(name);
    if (end == std::string::npos) continue;
    return static_cast<int>(std::strtol(line.c_str() + line.rfind(' ', end - 1) + 1, nullptr, 10));
  }
  return 0;
}

namespace {

/// `flags`: of getaddrinfo(3).
Result<Endpoint> resolve_address(std::string_view address, int flags) {
  const std::optional<HostAndPort> parts = split(address);
  if (!parts) return fail(Errc::kInvalidRequest);
  addrinfo hints{};
  hints.ai_family = AF_UNSPEC;
  hints.ai_socktype = SOCK_STREAM;
  hints.ai_flags = AI_NUMERICSERV | flags;
  addrinfo* found = nullptr;
  const std::string host = host_for_this_kernel(parts->host);
  if (::getaddrinfo(host.c_str(), parts->port.c_str(), &hints, &found) != 0) {
    return fail(Errc::kUnreachable);
  }
  const std::unique_ptr<addrinfo, decltype(&::freeaddrinfo)> owner(found, &::freeaddrinfo);
  Endpoint endpoint = endpoint_of(*found);
  for (const addrinfo* at = found->ai_next; at != nullptr; at = at->ai_next) {
    const Endpoint other = endpoint_of(*at);
    const auto is_there = [&](const Endpoint& known) { return is_same(known, other); };
    if (is_there(endpoint) || std::ranges::any_of(endpoint.others, is_there)) continue;
    endpoint.others.push_back(other);
  }
  return endpoint;
}

Result<Endpoint> resolve_name(std::string_view address) { return resolve_address(address, 0); }

/// Returns nothing if the address has a name that must be looked up.
std::optional<Result<Endpoint>> resolve_at_once(std::string_view address) {
  Result<Endpoint> numeric = resolve_address(address, AI_NUMERICHOST);
  if (numeric || numeric.error() == Errc::kInvalidRequest) return numeric;
  return std::nullopt;
}

}  // namespace

Result<Endpoint> SystemIo::resolve(std::string_view address) { return resolve_name(address); }

std::vector<Result<Endpoint>> SystemIo::resolve_all(std::span<const std::string> addresses,
                                                    std::uint64_t patience_ns) {
  std::vector<Result<Endpoint>> endpoints(addresses.size(), fail(Errc::kTimeout));
  NameLookup lookup(resolve_name, nullptr);
  std::size_t names = 0;
  for (std::size_t i = 0; i < addresses.size(); ++i) {
    if (auto known = resolve_at_once(addresses[i])) {
      endpoints[i] = std::move(*known);
    } else {
      lookup.begin(i, addresses[i]);
      ++names;
    }
  }
  lookup.await(names, patience_ns);
  for (NameLookup::Found& found : lookup.take_found()) {
    const bool resolves = found.endpoint.size_bytes != 0;
    endpoints[found.id] =
        resolves ? Result<Endpoint>(std::move(found.endpoint)) : fail(Errc::kUnreachable);
  }
  return endpoints;
}

void SystemIo::look_up(Completion& completion, const char* address, Endpoint& endpoint) {
  if (const auto known = resolve_at_once(address)) {
    endpoint = known->value_or(Endpoint{});
    return begin_ready(completion, 0);
  }
  if (!names_) {
    auto waker = std::make_unique<EventWaker>(waker_flags());
    if (waker->fd() < 0) {  // the resolver would find no descriptor either
      endpoint = {};
      return begin_ready(completion, 0);
    }
    names_waker_ = std::move(waker);
    names_ = std::make_unique<NameLookup>(resolve_name, names_waker_);
  }
  completion.begin();
  ++pending_;
  completion.io_state[kKind] = static_cast<std::uint64_t>(Kind::kLookup);
  completion.io_state[kDetail] = next_lookup_;
  lookups_.push_back({next_lookup_, &completion, &endpoint});
  names_->begin(next_lookup_++, address);
  if (!names_found_.pending()) wait_for_wake(names_found_, *names_waker_);
}

void SystemIo::on_names_found(std::int32_t) {
  for (const NameLookup::Found& found : names_->take_found()) {
    const auto lookup = std::ranges::find(lookups_, found.id, &Lookup::id);
    if (lookup == lookups_.end()) continue;
    *lookup->endpoint = found.endpoint;
    make_ready(*lookup->completion, 0);
    lookups_.erase(lookup);
  }
  if (!lookups_.empty()) wait_for_wake(names_found_, *names_waker_);
}

void SystemIo::cancel_lookup(Completion& completion) {
  names_->give_up(completion.io_state[kDetail]);
  std::erase_if(lookups_, [&](const Lookup& lookup) { return lookup.completion == &completion; });
  make_ready(completion, -ECANCELED);
  if (lookups_.empty()) cancel(names_found_);
}

Result<std::vector<std::string>> SystemIo::list_directory(const char* path, int& error) {
  const CallTimer timer(slow_calls_);
  const std::unique_ptr<DIR, int (*)(DIR*)> directory(::opendir(path), &::closedir);
  if (!directory) return io_failure(error);
  std::vector<std::string> names;
  for (;;) {
    errno = 0;  // the only way to tell the end from a failure
    const dirent* entry = ::readdir(directory.get());
    if (entry == nullptr) break;
    const std::string_view name = entry->d_name;
    if (name != "." && name != "..") names.emplace_back(name);
  }
  if (errno != 0) return io_failure(error);
  return names;
}

Result<void> SystemIo::make_directory(const char* path, int& error) {
  const CallTimer timer(slow_calls_);
  error = ::mkdir(path, kDirectoryMode) == 0 ? 0 : errno;
  if (error == EEXIST && is_directory(path)) error = 0;
  if (error != 0) return fail(Errc::kIo);
  overwrite_in_place(path);
  return {};
}

void SystemIo::remove_directory(const char* path) { ::rmdir(path); }

Result<Handle> SystemIo::lock_file(const char* path, int& error) {
  const ForkGuard guard;
  const int fd = ::open(path, O_RDWR | O_CREAT | O_CLOEXEC, kFileMode);
  if (fd < 0) return io_failure(error);
  if (::flock(fd, LOCK_EX | LOCK_NB) != 0) {
    error = errno;
    const bool in_use = error == EWOULDBLOCK;
    if (in_use) error = lock_holder(fd);
    ::close(fd);
    return fail(in_use ? Errc::kInUse : Errc::kIo);
  }
  guard.close_in_children(fd);
  return Handle{fd};
}

Result<std::uint64_t> SystemIo::file_size(const char* path, int& error) {
  const CallTimer timer(slow_calls_);
  struct stat about{};
  if (::stat(path, &about) != 0) return io_failure(error);
  if (!S_ISREG(about.st_mode)) {
    error = S_ISDIR(about.st_mode) ? EISDIR : EINVAL;
    return fail(Errc::kIo);
  }
  return static_cast<std::uint64_t>(about.st_size);
}

}  // namespace sluice::io
