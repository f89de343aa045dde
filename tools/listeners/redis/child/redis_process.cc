#include "tools/listeners/redis/child/redis_process.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/stat.h>
#include <sys/un.h>

#include <algorithm>
#include <array>
#include <charconv>
#include <chrono>
#include <filesystem>
#include <utility>

#include "tools/listeners/redis/child/secrets.h"
#include "tools/listeners/redis/error.h"

namespace sluice::redis {
namespace {

constexpr const char* kMarkFile = "made-by-sluice";
constexpr const char* kSocketFile = "redis.sock";
constexpr int kStartTimeoutMs = 60'000;
constexpr int kAcknowledgeIntervalMs = 1000;
constexpr std::uint32_t kOwnClients = 16;
constexpr std::string_view kErrorOfStream = "is sending an error to its ";
constexpr std::size_t kErrorsMax = 1000, kShiftsBetweenLooks = 4096;

/// The user's settings can replace these. A check of all memory after a crash delays the failover.
constexpr const char* kDefaultSettings = "loglevel warning\ncrash-memcheck-enabled no\n";

/// Without pings an idle log stays idle. The backlog counts towards `maxmemory`, and Valkey's
/// default is 10 MB.
/// Redis multiplies repl-timeout by 1,000 in an int while it loads, so load() raises it afterwards.
constexpr const char* kFixedSettings = R"(port 0
unixsocket redis.sock
unixsocketperm 600
save ""
enable-debug-command local
shutdown-timeout 0
repl-backlog-size 1mb
repl-diskless-sync yes
repl-diskless-sync-delay 0
repl-diskless-load on-empty-db
repl-ping-replica-period 2147483647
repl-timeout 2000000
client-output-buffer-limit replica 0 0 0
)";

/// Redis would load a dump.rdb that an earlier one has left.
Fd open_emptied(const std::string& path) {
  namespace fs = std::filesystem;
  if (::mkdir(path.c_str(), 0700) != 0 && errno != EEXIST) throw_errno("cannot create " + path);
  try {
    if (!fs::is_empty(path) && !fs::exists(fs::path(path) / kMarkFile)) {
      throw Error(path + " has files that sluice redis has not made: move them away");
    }
    fs::permissions(path, fs::perms::owner_all);
    for (const fs::directory_entry& entry : fs::directory_iterator(path)) {
      if (entry.path().filename() != kMarkFile) fs::remove_all(entry.path());
    }
  } catch (const fs::filesystem_error& error) {
    throw_errno("cannot empty " + path, error.code().value());
  }
  Fd directory(::open(path.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  if (!directory) throw_errno("cannot open " + path);
  return directory;
}

void set_cork(const Fd& socket, int is_on) {
  ::setsockopt(socket.get(), IPPROTO_TCP, TCP_CORK, &is_on, sizeof is_on);
}

/// Sleeps a little longer each time.
class Pause {
 public:
  void sleep() {
    std::this_thread::sleep_for(length_);
    total_ += length_;
    length_ = std::min(length_ * 2, std::chrono::microseconds(10'000));
  }
  [[nodiscard]] bool exceeds_ms(int limit) const {
    return total_ > std::chrono::milliseconds(limit);
  }

 private:
  std::chrono::microseconds length_{200}, total_{0};
};

/// These versions of Valkey can move a buffer that a thread is sending, and lose bytes of a reply.
void refuse_threads_of(std::string_view valkey_version) {
  if (!valkey_version.starts_with("9.0.") && valkey_version != "9.1.0") return;
  throw Error(fmt::format(
      "with io-threads, Valkey {} damages replies: remove io-threads, or use Valkey 9.1.1 or later",
      valkey_version));
}

}  // namespace

void refuse_faulty_threads(const RedisProcessOptions& options) {
  if (!options.settings.has_io_threads) return;
  constexpr std::string_view kBefore = "Valkey server v=";
  std::string version;
  const auto on_output = [&](const std::string& line) {
    if (line.starts_with(kBefore))
      version = line.substr(kBefore.size(), line.find(' ', kBefore.size()) - kBefore.size());
  };
  {
    const Fd root(::open("/", O_RDONLY | O_DIRECTORY | O_CLOEXEC));
    const Process process({options.program, "--version"}, root, "",
                          {on_output, [] {}, [](const std::string&) {}});
    for (Pause pause; !process.has_ended() && !pause.exceeds_ms(kStartTimeoutMs);) pause.sleep();
  }
  refuse_threads_of(version);
}

std::string_view Dump::next() {
  if (mark_.empty()) {
    constexpr std::string_view kBegin = "$EOF:";
    const std::string line = channel_.receive_line();
    if (!line.starts_with(kBegin)) throw Error("Redis sends no RDB: " + line);
    mark_ = line.substr(kBegin.size());
  }
  Buffer& input = channel_.input();
  input.consume(returned_bytes_);
  while (input.size() <= mark_.size() && input.view() != mark_) channel_.receive_more();
  returned_bytes_ = input.size() - mark_.size();
  return input.view().substr(0, returned_bytes_);
}

void Dump::copy_to(const std::function<void(std::string_view)>& write) {
  for (std::string_view part = next(); !part.empty(); part = next()) write(part);
}

Address address_in(const std::string& path, const Fd& directory, const char* name) {
  const std::string whole = path + '/' + name;
  return unix_address(whole.size() < sizeof sockaddr_un::sun_path
                          ? whole
                          : fmt::format("/proc/self/fd/{}/{}", directory.get(), name));
}

bool is_routine_line(std::string_view line) {
  static constexpr auto kParts = std::to_array<std::string_view>(
      {"is starting oO0", "Reading config from stdin", ", just started", "Configuration loaded",
       "Server initialized", "saved with checksum disabled", "Connection with replica",
       "Connection with master lost", "Diskless rdb transfer, done",
       "Setting secondary replication ID"});
  return std::ranges::any_of(kParts, [&](std::string_view part) { return line.contains(part); });
}

// --- the process -------------------------------------------------------------------------------

RedisProcess::RedisProcess(const RedisProcessOptions& options, Events events)
    : events_(std::move(events)),
      password_(random_text()),
      link_password_(random_text()),
      replication_id_(random_text()),
      silence_ms_max_(options.silence_ms_max),
      user_chooses_prefetch_(options.settings.chooses_prefetch),
      may_have_password_(options.settings.may_have_password),
      directory_(open_emptied(options.directory)),
      listener_(listen_at("127.0.0.1:0")) {
  address_ = address_in(options.directory, directory_, kSocketFile);
  write_file(kMarkFile, "");
  write_file("password", password_);
  // Not a file: a node must start with a full disk, to free it.
  const std::string settings =
      kDefaultSettings + options.settings.text + kFixedSettings +
      fmt::format(
          "databases {}\nmaxclients {}\nuser {} on >{} ~* &* +@all\n"
          "masterauth {}\nreplicaof 127.0.0.1 {}\npropagation-error-behavior {}\n",
          options.settings.databases, options.settings.clients_max + kOwnClients, kNodeUser,
          password_, link_password_, port_of(listener_),
          options.settings.skips_errors ? "ignore" : "panic");
  process_.emplace(
      std::vector<std::string>{options.program, "-"}, directory_, settings,
      Process::Events{[this](const std::string& line) { on_output(line); }, [this] { on_tick(); },
                      [this](const std::string& how) { on_end(how); }});
}

RedisProcess::~RedisProcess() { kill(); }

void RedisProcess::write_file(const char* name, const std::string& content) {
  Fd file(::openat(directory_.get(), name, O_WRONLY | O_CREAT | O_CLOEXEC, 0600));
  if (!file) throw_errno(fmt::format("cannot create the file {} for Redis", name));
  write_or_keep({std::move(file), content});
}

/// Only operators need the content, so a full disk is no failure. The next tick tries again.
void RedisProcess::write_or_keep(File file) {
  const std::string& text = file.content;
  if (::pwrite(file.descriptor.get(), text.data(), text.size(), 0) == std::ssize(text)) return;
  const std::lock_guard lock(mutex_);
  unwritten_.push_back(std::move(file));
}

void RedisProcess::on_tick() {
  drain_link();
  std::unique_lock lock(mutex_);
  std::vector<File> files = std::exchange(unwritten_, {});
  lock.unlock();
  for (File& file : files) write_or_keep(std::move(file));
}

void RedisProcess::kill() {
  is_killed_ = true;
  process_->kill();
}

void RedisProcess::stop() {
  kill();
  for (Pause pause; !process_->has_ended();) pause.sleep();
}

void RedisProcess::on_output(const std::string& line) {
  constexpr std::size_t kKeptBytes = 300;
  events_.on_log(line);
  const std::lock_guard lock(mutex_);
  if (const auto at = line.find(kErrorOfStream); at != std::string::npos) {
    const std::size_t text = line.find(": ", at);
    errors_.push_back(line.substr(text == std::string::npos ? at : text + 2, kKeptBytes));
    if (errors_.size() > kErrorsMax) errors_.pop_front();
  }
  if (last_lines_.size() + line.size() > kKeptBytes) last_lines_.clear();
  last_lines_ += last_lines_.empty() ? line : " / " + line;
}

void RedisProcess::on_end(const std::string& how) {
  std::unique_lock lock(mutex_);
  end_ = "Redis has ended " + how;
  if (!errors_.empty() && !is_killed_) end_ += " after the error " + errors_.back();
  if (how.starts_with("with") && !last_lines_.empty()) end_ += " (" + last_lines_ + ")";
  const std::string why = end_;
  lock.unlock();
  if (!is_killed_) events_.on_failure(why);
}

std::string RedisProcess::explain(const std::string& error) const {
  // Its connections close a moment before its end is known.
  for (Pause pause; !process_->has_ended() && !is_killed_ && !pause.exceeds_ms(50);) pause.sleep();
  const std::lock_guard lock(mutex_);
  return end_.empty() ? error : end_;
}

void RedisProcess::check_alive() const {
  if (process_->has_ended()) throw Error(explain("Redis has ended"));
}

/// A replica acknowledges its offset each second, and sends empty lines while it loads. Only this
/// shows a Redis that hangs while the socket still has room for the stream.
void RedisProcess::drain_link() {
  std::array<char, 4096> block{};
  const auto now = std::chrono::steady_clock::now();
  while (follows_) {
    const ssize_t got = ::recv(link_.socket().get(), block.data(), block.size(), 0);
    const bool is_silent = got < 0 && errno == EAGAIN;
    if (got > 0 || !heard_at_) heard_at_ = now;
    silence_ms_ = static_cast<std::uint64_t>((now - *heard_at_) / std::chrono::milliseconds(1));
    if (got > 0) continue;
    const std::chrono::milliseconds limit(silence_ms_max_ + kAcknowledgeIntervalMs);
    if (is_silent && (silence_ms_max_ < 0 || now - *heard_at_ < limit)) return;
    if (follows_.exchange(false) && !is_killed_)
      events_.on_failure(is_silent ? "Redis does not answer"
                                   : "Redis has stopped following the log");
  }
}

// --- its start ---------------------------------------------------------------------------------

Channel RedisProcess::connect() const {
  for (Pause pause;; pause.sleep()) {
    if (Fd socket = begin_connect(address_)) {
      Channel channel(std::move(socket));
      channel.set_timeout_ms(std::max(kStartTimeoutMs, silence_ms_max_));
      channel.call({"AUTH", kNodeUser, password_});
      channel.set_timeout_ms(silence_ms_max_);
      return channel;
    }
    if (pause.exceeds_ms(kStartTimeoutMs)) throw_errno("cannot connect to Redis");
    check_alive();
  }
}

void RedisProcess::prepare() {
  write_file("redis.pid", std::to_string(process_id()) + '\n');
  control_ = connect();
  read_version();
  avoid_faults_of_threads();
  const CallRedis call = [this](const std::vector<std::string>& command) {
    return control_.call(command);
  };
  restrict_users(call, refuses_copy());
  reads_ = commands_of(call, "read");
  writes_ = commands_of(call, "write");
}

void RedisProcess::avoid_faults_of_threads() {
  if (valkey_version_.empty()) return;
  if (control_.call({"CONFIG", "GET", "io-threads"}).at(1).text == "1") return;
  refuse_threads_of(valkey_version_);  // The program may have been replaced since the node's start.
  // Its prefetch can leave a request unanswered beside a slow script. This is not in
  // kDefaultSettings, because Redis 7 would not start with it.
  if (kind_ == "valkey 9.1" && !user_chooses_prefetch_)
    control_.call({"CONFIG", "SET", "prefetch-batch-max-size", "0"});
}

void RedisProcess::read_version() {
  const std::string info = control_.call({"INFO", "server"}).text;
  valkey_version_ = info_field(info, "valkey_version");
  const bool is_valkey = !valkey_version_.empty();
  const std::string version = is_valkey ? valkey_version_ : info_field(info, "redis_version");
  kind_ = (is_valkey ? "valkey " : "redis ") + version.substr(0, version.rfind('.'));
}

// --- as a follower -----------------------------------------------------------------------------

/// Returns false for another program: any local user can connect to the port.
bool RedisProcess::shake_hands(Channel& link) const try {
  constexpr int kCommandsMax = 32;
  link.set_timeout_ms(5000);
  bool knows_password = false;
  for (int count = 0; count < kCommandsMax; ++count) {
    const Value command = link.receive();
    const std::string& name = command.at(0).text;
    if (name == "PSYNC") return knows_password;
    if (name == "AUTH") knows_password = command.at(1).text == link_password_;
    link.send(name == "PING" ? "+PONG\r\n" : "+OK\r\n");
  }
  return false;
} catch (const Error&) {
  return false;
}

void RedisProcess::accept_link() {
  for (Pause pause;; pause.sleep()) {
    check_alive();
    if (pause.exceeds_ms(kStartTimeoutMs)) throw Error("Redis does not connect to its node");
    Channel link(Fd(::accept4(listener_.get(), nullptr, nullptr, SOCK_NONBLOCK | SOCK_CLOEXEC)));
    if (!link.socket()) continue;
    tune_tcp(link.socket());
    if (!shake_hands(link)) continue;
    link.set_timeout_ms(silence_ms_max_);
    link_ = std::move(link);
    listener_ = Fd();
    return;
  }
}

void RedisProcess::load(std::uint64_t offset, std::uint64_t size_bytes,
                        const std::function<std::string_view()>& next) {
  accept_link();
  link_.send(fmt::format("+FULLRESYNC {} {}\r\n${}\r\n", replication_id_, offset, size_bytes));
  for (std::uint64_t sent = 0; sent < size_bytes;) {
    const std::string_view part = next();
    if (part.empty()) throw Error("the RDB ends early");
    link_.send(part);
    sent += part.size();
  }
  follows_ = true;
  fed_offset_ = offset;
  if (!valkey_version_.empty() || writes_.contains("hpersist")) {
    const std::lock_guard lock(rewriter_mutex_);
    rewriter_.emplace(offset, /*uses_own_clock=*/valkey_version_.empty());
  }
  catch_up(offset);
  // 68 years. Redis 8 multiplies it by 1,000 in an int when it sends an RDB, and this value then
  // gives 23 days. With a negative result, its fork ends as soon as the socket is full.
  control_.call({"CONFIG", "SET", "repl-timeout", "2145188681", "masterauth", ""});
}

void RedisProcess::load_nothing() {
  // Only the end mark, and no checksum.
  static constexpr std::string_view kEmpty("REDIS0009\xff\0\0\0\0\0\0\0\0", 18);
  load(0, kEmpty.size(), [] { return kEmpty; });
}

void RedisProcess::feed(std::string_view bytes) {
  fed_offset_ += bytes.size();
  std::unique_lock lock(rewriter_mutex_);
  if (!rewriter_) {
    lock.unlock();
    return link_.send(bytes);
  }
  const std::string rewritten = rewriter_->rewrite(bytes);
  const bool has_many_shifts = rewriter_->shifts() > shifts_max_;
  lock.unlock();
  link_.send(rewritten);
  if (has_many_shifts)
    forget_shifts_before(static_cast<std::uint64_t>(connect().call({"ROLE"}).at(4).number));
}

std::uint64_t RedisProcess::shift() const {
  const std::lock_guard lock(rewriter_mutex_);
  return rewriter_ ? rewriter_->shift() : 0;
}

void RedisProcess::forget_shifts_before(std::uint64_t redis_offset) {
  const std::lock_guard lock(rewriter_mutex_);
  if (beginning_dumps_ == 0) rewriter_->forget_before(redis_offset);
  shifts_max_ = rewriter_->shifts() + kShiftsBetweenLooks;
}

std::vector<std::string> RedisProcess::feed_and_wait(std::string_view write) {
  set_cork(link_.socket(), 0);
  feed(write);
  std::string info;
  for (Pause pause;; pause.sleep()) {
    info = control_.call({"INFO", "stats", "replication"}).text;
    if (info_field(info, "slave_repl_offset") == std::to_string(fed_offset_ + shift())) break;
    if (!follows_) throw Error("Redis has stopped following the log");
  }
  const std::uint64_t count =
      std::strtoull(info_field(info, "unexpected_error_replies").c_str(), nullptr, 10);
  std::vector<std::string> errors;
  // The texts come by another way, and not at all with `loglevel nothing`.
  for (Pause pause; errors_returned_ < count;) {
    std::unique_lock lock(mutex_);
    if (errors_.empty() && !pause.exceeds_ms(2000)) {
      lock.unlock();
      pause.sleep();
      continue;
    }
    errors.push_back(errors_.empty() ? "Redis gives no reason" : errors_.front());
    if (!errors_.empty()) errors_.pop_front();
    ++errors_returned_;
  }
  return errors;
}

void RedisProcess::stop_ignoring_errors() {
  control_.call({"CONFIG", "SET", "propagation-error-behavior", "panic"});
}

bool RedisProcess::has_refused_write() const {
  const std::lock_guard lock(mutex_);
  return !errors_.empty();
}

void RedisProcess::catch_up(std::uint64_t offset) {
  set_cork(link_.socket(), 0);
  // The first connection may have been idle for longer than the user's `timeout`.
  control_ = connect();
  offset += shift();
  for (Pause pause;; pause.sleep()) {
    const Value role = control_.ask({"ROLE"});  // a follower's reply has no late length
    const auto applied = static_cast<std::uint64_t>(role.at(4).number);
    if (role.at(3).text == "connected" && applied == offset) break;
    if (role.at(3).text == "connected" && applied > offset)
      throw Error("Redis is ahead of the log");
    if (!follows_) throw Error("Redis has stopped following the log");
  }
  set_cork(link_.socket(), 1);
}

std::uint64_t RedisProcess::count_keys() {
  constexpr std::string_view kField = ":keys=";
  const std::string info = control_.call({"INFO", "keyspace"}).text;
  std::uint64_t keys = 0;
  for (auto at = info.find(kField); at != std::string::npos; at = info.find(kField, at + 1)) {
    keys += std::strtoull(info.c_str() + at + kField.size(), nullptr, 10);
  }
  return keys;
}

// --- its stream and its RDB --------------------------------------------------------------------

Channel RedisProcess::connect_as_replica() const {
  Channel channel = connect();
  channel.call({"REPLCONF", "capa", "eof", "capa", "psync2"});
  // Otherwise Valkey writes an older format, which cannot hold all data. Version 7 refuses it.
  if (!valkey_version_.empty()) (void)channel.ask({"REPLCONF", "version", valkey_version_});
  return channel;
}

RedisProcess::Promoted RedisProcess::promote(std::uint64_t offset) {
  catch_up(offset);
  (void)control_.ask({"CLIENT", "NO-EVICT", "on"});
  // A primary evicts before each command, also before PSYNC, and by more than the backlog holds.
  const std::string memory_max = control_.call({"CONFIG", "GET", "maxmemory"}).at(1).text;
  control_.call({"CONFIG", "SET", "maxmemory", "0"});
  Channel stream = connect_as_replica();
  follows_ = false;
  // In one write, so that no expiry can push the offset out of the backlog in between. PSYNC is
  // refused while a reply waits.
  stream.send(encode_command({"CLIENT", "REPLY", "SKIP"}) +
              encode_command({"REPLICAOF", "NO", "ONE"}) +
              encode_command({"PSYNC", replication_id_, std::to_string(offset + shift() + 1)}));
  const std::string answer = stream.receive_line();
  if (!answer.starts_with("+CONTINUE"))
    throw Error("Redis does not continue the stream: " + answer);
  control_.call({"CONFIG", "SET", "maxmemory", memory_max});
  return {std::move(control_), std::move(stream), shift()};
}

Dump RedisProcess::begin_dump() const {
  // Another thread may feed Redis meanwhile, and must keep the shift of this dump's offset.
  const auto count = [this](int change) {
    const std::lock_guard lock(rewriter_mutex_);
    beginning_dumps_ += change;
  };
  count(1);
  const std::shared_ptr<void> counted(nullptr, [&count](void*) { count(-1); });
  Channel channel = connect_as_replica();
  channel.call({"REPLCONF", "rdb-only", "1"});
  const std::string answer = channel.call({"PSYNC", "?", "-1"}).text;
  std::uint64_t offset = 0;
  const char* const end = answer.data() + answer.size();
  if (!answer.starts_with("FULLRESYNC ") ||
      std::from_chars(answer.data() + answer.rfind(' ') + 1, end, offset).ec != std::errc()) {
    throw Error("Redis sends no RDB: " + answer);
  }
  const std::lock_guard lock(rewriter_mutex_);
  return {std::move(channel), offset - (rewriter_ ? rewriter_->shift_at(offset) : 0)};
}

}  // namespace sluice::redis
