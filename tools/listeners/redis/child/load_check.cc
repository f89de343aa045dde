#include "tools/listeners/redis/child/load_check.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <poll.h>
#include <sys/stat.h>

#include <algorithm>

#include "tools/listeners/redis/child/rdb_digest.h"
#include "tools/listeners/redis/child/secrets.h"

namespace sluice::redis {
namespace {

constexpr const char* kCheckPipe = "check.rdb";
constexpr const char* kCheckSocket = "check.sock";

/// The inserted bytes break the checksum. The snapshot's file has checksums of its own.
constexpr const char* kCheckSettings = R"(port 0
unixsocketperm 600
save ""
rdbchecksum no
loglevel warning
crash-log-enabled no
crash-memcheck-enabled no
io-threads 1
key-load-delay 0
maxclients 16
oom-score-adj no
repl-backlog-size 16kb
)";

/// If memory runs out, the kernel takes this process, and not the Redis that serves.
void offer_to_oom_killer(pid_t process) {
  const Fd file(
      ::open(fmt::format("/proc/{}/oom_score_adj", process).c_str(), O_WRONLY | O_CLOEXEC));
  if (file) (void)!::write(file.get(), "1000", 4);
}

}  // namespace

void LoadCheck::run(const RdbInput::Next& next) {
  constexpr std::string_view kExpired("\xFC\1\0\0\0\0\0\0\0", 9);
  constexpr std::size_t kBlockBytes = 64u << 10;
  start();
  open_pipe();
  RdbInput input(next, [this](std::string_view bytes) {
    unsent_ += bytes;
    if (unsent_.size() >= kBlockBytes) flush();
  });
  try {
    (void)digest_rdb(input, kExpired);
  } catch (const UnknownRdb&) {
    input.finish();
  }
  flush();
  pipe_ = Fd();
  while (!has_loaded()) wait();
}

void LoadCheck::start() try {
  directory_ = Fd(::open(options_.directory.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  if (!directory_) throw_errno("cannot open " + options_.directory);
  for (const char* const name : {kCheckPipe, kCheckSocket}) ::unlinkat(directory_.get(), name, 0);
  if (::mkfifoat(directory_.get(), kCheckPipe, 0600) != 0)
    throw_errno("cannot create a named pipe in " + options_.directory);
  password_ = random_text();
  const std::string settings =
      options_.settings.text + kCheckSettings +
      fmt::format("dbfilename {}\nunixsocket {}\ndatabases {}\nuser {} on >{} +@all\n", kCheckPipe,
                  kCheckSocket, options_.settings.databases, kNodeUser, password_);
  const auto on_output = [this](const std::string& line) {
    constexpr std::size_t kComplaintBytes = 300;
    if (is_routine_line(line)) return;
    const std::lock_guard lock(mutex_);
    // Before the load, the last line says why Redis ends. During it, the first ones do.
    if (!reads_ || complaint_.contains("WARNING")) complaint_.clear();
    if (complaint_.size() < kComplaintBytes) complaint_ += (complaint_.empty() ? "" : " / ") + line;
  };
  const auto on_end = [this](const std::string& how) {
    const std::lock_guard lock(mutex_);
    end_ = how;
  };
  process_.emplace(std::vector<std::string>{options_.program, "-"}, directory_, settings,
                   Process::Events{on_output, [] {}, on_end});
  offer_to_oom_killer(process_->id());
  moved_at_ = std::chrono::steady_clock::now();
} catch (const Error& error) {
  throw CheckFailed(error.what());
}

void LoadCheck::open_pipe() {
  // It fails until Redis opens the other end.
  while (!(pipe_ = Fd(::openat(directory_.get(), kCheckPipe, O_WRONLY | O_NONBLOCK | O_CLOEXEC))))
    wait();
  reads_ = true;
  // Redis opens the file again after the load, and would wait for a writer.
  ::unlinkat(directory_.get(), kCheckPipe, 0);
}

void LoadCheck::flush() {
  moved_at_ = std::chrono::steady_clock::now();
  for (std::string_view rest = unsent_; !rest.empty();) {
    const ssize_t sent = ::write(pipe_.get(), rest.data(), rest.size());  // SIGPIPE is ignored
    if (sent < 0) {
      wait(errno == EAGAIN ? pipe_.get() : -1);
      continue;
    }
    rest.remove_prefix(static_cast<std::size_t>(sent));
    moved_at_ = std::chrono::steady_clock::now();
  }
  unsent_.clear();
}

bool LoadCheck::has_loaded() const try {
  Channel channel(begin_connect(address_in(options_.directory, directory_, kCheckSocket)));
  if (!channel.socket()) return false;
  channel.set_timeout_ms(1000);
  channel.call({"AUTH", kNodeUser, password_});
  return !channel.ask({"DBSIZE"}).is_error();
} catch (const Error&) {
  return false;
}

void LoadCheck::wait(int descriptor) {
  constexpr int kPatienceMsMin = 60'000;
  if (is_abandoned_) throw Error("Redis is being replaced");
  if (process_->has_ended()) {
    const std::lock_guard lock(mutex_);
    const std::string why = fmt::format("Redis has ended {} ({})", end_, complaint_);
    if (reads_ && end_ != "by signal 9") throw RefusedRdb(why);
    throw CheckFailed(why);
  }
  const std::chrono::milliseconds patience(std::max(kPatienceMsMin, options_.silence_ms_max));
  if (std::chrono::steady_clock::now() - moved_at_ > patience)
    throw CheckFailed("Redis does not answer");
  pollfd wanted{descriptor, POLLOUT, 0};
  ::poll(&wanted, 1, descriptor >= 0 ? 100 : 2);
}

}  // namespace sluice::redis
