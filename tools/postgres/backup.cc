// sluice postgres backup: a base backup, taken by PostgreSQL's own protocol (BASE_BACKUP, version
// 15 and later), kept in the log or in a directory.
#include <fcntl.h>
#include <fmt/chrono.h>
#include <fmt/format.h>
#include <unistd.h>

#include <chrono>
#include <ctime>
#include <filesystem>
#include <utility>

#include "tools/cli/errors.h"
#include "tools/postgres/backup_config.h"
#include "tools/postgres/backups.h"
#include "tools/postgres/cluster_log.h"
#include "tools/postgres/commands.h"
#include "tools/postgres/connection.h"
#include "tools/postgres/wal_reader.h"
#include "tools/system/atomic_file.h"

namespace sluice::postgres {
namespace {

using tools::Failure;

constexpr std::size_t kDataBytes = 512u << 10;
constexpr std::uint64_t kInflightMax = 32;  // records
constexpr std::chrono::seconds kLogWait{60};

std::string quoted(std::string text) {
  for (std::size_t at = 0; (at = text.find('\'', at)) != std::string::npos; at += 2)
    text.insert(at, 1, '\'');
  return "'" + text + "'";
}

/// Where the files of a backup go.
class Sink {
 public:
  virtual ~Sink() = default;
  virtual void begin(const std::string& file) = 0;
  virtual void write(std::span<const std::byte> bytes) = 0;
  virtual void finish() = 0;
};

class LogSink final : public Sink {
 public:
  LogSink(Log& log, RecordWriter& writer, Index previous)
      : log_(log), writer_(writer), previous_(previous) {}
  void begin(const std::string& file) override {
    flush();
    file_ = file;
  }
  void write(std::span<const std::byte> bytes) override {
    while (!bytes.empty()) {
      const auto part = bytes.first(std::min(bytes.size(), kDataBytes - buffer_.size()));
      buffer_.insert(buffer_.end(), part.begin(), part.end());
      bytes = bytes.subspan(part.size());
      if (buffer_.size() == kDataBytes) flush();
    }
  }
  void finish() override { flush(); }

 private:
  void flush() {
    if (buffer_.empty() && file_.empty()) return;
    auto& builder = writer_.begin();
    const auto file = file_.empty() ? 0 : builder.CreateString(file_);
    const auto data =
        builder.CreateVector(reinterpret_cast<const std::uint8_t*>(buffer_.data()), buffer_.size());
    const auto body = stored::CreateBackupData(builder, file, data).Union();
    log_.append(writer_.finish({}, previous_, stored::Body::BackupData, body));
    buffer_.clear();
    file_.clear();
    while (log_.appended() - log_.committed() > kInflightMax) log_.turn();
  }
  Log& log_;
  RecordWriter& writer_;
  const Index previous_;
  std::string file_;  // that begins with the next record
  std::vector<std::byte> buffer_;
};

class DirectorySink final : public Sink {
 public:
  explicit DirectorySink(std::filesystem::path directory) : directory_(std::move(directory)) {
    if (!std::filesystem::create_directories(directory_))
      throw Failure(fmt::format("{} exists already", directory_.string()));
  }
  ~DirectorySink() override {
    if (file_ >= 0) ::close(file_);
  }
  void begin(const std::string& file) override {
    end_file();
    path_ = directory_ / file;
    file_ = ::open(path_.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    if (file_ < 0) fail();
  }
  void write(std::span<const std::byte> bytes) override {
    if (!system::write_all(file_, bytes)) fail();
  }
  void finish() override {
    end_file();
    for (const auto& path : {directory_, directory_.parent_path()}) {
      file_ = ::open(path.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
      end_file();
    }
  }

 private:
  void end_file() {
    if (file_ < 0) return;
    if (::fsync(file_) != 0) fail();
    ::close(std::exchange(file_, -1));
  }
  [[noreturn]] void fail() {
    throw Failure(fmt::format("writing {} failed: {}", path_.string(), std::strerror(errno)));
  }
  const std::filesystem::path directory_;
  std::filesystem::path path_;
  int file_ = -1;
};

struct Taken {
  WalPosition begin;
  Lsn end;
  std::uint64_t size_bytes = 0;
  std::vector<std::pair<std::uint32_t, std::string>> tablespaces;  // oid, path
};

WalPosition position_of(const PGresult& result) {
  const std::optional<Lsn> lsn = parse_lsn(value(result, 0, 0));
  if (!lsn) throw Failure("the server's answer to BASE_BACKUP makes no sense");
  return {Timeline(static_cast<std::uint32_t>(std::stoul(value(result, 0, 1)))), *lsn};
}

PqResult expect(PGconn& connection, ExecStatusType status) {
  PqResult result(PQgetResult(&connection));
  if (PQresultStatus(result.get()) != status)
    throw Failure(fmt::format("BASE_BACKUP: {}", message_of(connection)));
  return result;
}

/// The manual, "Streaming Replication Protocol", BASE_BACKUP.
Taken take_backup(PGconn& connection, const std::string& label, Sink& sink) {
  const std::string command = fmt::format(
      "BASE_BACKUP (LABEL {}, CHECKPOINT 'fast', WAIT false, MANIFEST 'yes')", quoted(label));
  if (PQsendQuery(&connection, command.c_str()) == 0) throw Failure(message_of(connection));
  Taken taken;
  taken.begin = position_of(*expect(connection, PGRES_TUPLES_OK));
  const PqResult tablespaces = expect(connection, PGRES_TUPLES_OK);
  for (int row = 0; row < PQntuples(tablespaces.get()); ++row) {
    if (PQgetisnull(tablespaces.get(), row, 0) == 0)
      taken.tablespaces.emplace_back(std::stoul(value(*tablespaces, row, 0)),
                                     value(*tablespaces, row, 1));
  }
  (void)expect(connection, PGRES_COPY_OUT);
  char* buffer = nullptr;
  int size = 0;
  while ((size = PQgetCopyData(&connection, &buffer, /*async=*/0)) > 0) {
    const std::unique_ptr<char, decltype(&PQfreemem)> freed(buffer, &PQfreemem);
    const auto data = std::as_bytes(std::span(buffer + 1, static_cast<std::size_t>(size - 1)));
    if (buffer[0] == 'n') {
      sink.begin(buffer + 1);  // ends with a zero
    } else if (buffer[0] == 'm') {
      sink.begin("backup_manifest");
    } else if (buffer[0] == 'd') {
      sink.write(data);
      taken.size_bytes += data.size();
    }
  }
  if (size == -2) throw Failure(fmt::format("BASE_BACKUP: {}", message_of(connection)));
  taken.end = position_of(*expect(connection, PGRES_TUPLES_OK)).lsn;
  sink.finish();
  return taken;
}

class Backup : public tools::Command {
 public:
  const char* name() const override { return "backup"; }
  const char* summary() const override {
    return "Takes a base backup of a server that runs. A restore begins with one, and goes on with "
           "the write-ahead log: take one now, and then each night.";
  }
  void declare(tools::OptionSet& options) override {
    declare_group_of_log(options, cluster_, lookup_, group_);
    declare_group_of_backups(options, lookup_, backup_group_);
    declare_server(options, dbname_);
    options.text("label", label_, "NAME", "name of the backup; without it, the time");
    options.text("directory", directory_, "DIR",
                 "keep the files there, in a folder with the name of the backup, and only a record "
                 "of them in the log: for databases above some 10 GB");
  }
  int run(const tools::OptionSet&) override {
    lookup_.resolve();
    check_groups(group_, backup_group_);
    if (label_.empty()) label_ = fmt::format("{:%Y%m%dT%H%M%SZ}", fmt::gmtime(std::time(nullptr)));
    const PqConnection connection = connect_to(dbname_, {.replication = true});
    std::vector<std::string> missing;
    const std::vector<ConfigFile> config = read_config(*connect_to(dbname_), missing);
    for (const std::string& file : missing)
      fmt::print(stderr,
                 "sluice postgres backup: not in the backup, and a restored server needs it: {}\n",
                 file);
    const PqResult system = query(*connection, "IDENTIFY_SYSTEM");
    RecordWriter writer(std::stoull(value(*system, 0, 0)));

    ClusterLog log(cluster_, GroupId(backup_group_), Content::kBackups);
    log.own();
    const std::vector<LogRecord> before = list_backups(log);
    const Index previous = before.empty() ? Index{} : before.back().index();
    auto& builder = writer.begin();
    const auto name = builder.CreateString(label_);
    log.append(writer.finish({}, previous, stored::Body::BackupBegin,
                             stored::CreateBackupBegin(builder, name).Union()));
    log.settle();
    const Index begin = log.last()->index();

    std::unique_ptr<Sink> sink;
    std::string folder;
    if (directory_.empty()) {
      sink = std::make_unique<LogSink>(log, writer, previous);
    } else {
      folder = (std::filesystem::absolute(directory_) / label_).string();
      sink = std::make_unique<DirectorySink>(folder);
    }
    const Taken taken = take_backup(*connection, label_, *sink);
    wait_for_log({taken.begin.timeline, taken.end});
    write_end(log, writer, taken, {previous, begin, folder, config},
              PQserverVersion(connection.get()) / 10'000);
    fmt::print("backup {}: {} MiB, from {}\n", label_, taken.size_bytes >> 20,
               to_string(taken.begin));
    return tools::kExitOk;
  }

 private:
  struct Where {
    Index previous, begin;
    std::string folder;
    const std::vector<ConfigFile>& config;
  };

  /// A backup is of use once the log has what was written while it was taken.
  void wait_for_log(const WalPosition& end) {
    ClusterLog log(cluster_, GroupId(group_), Content::kWal);
    const auto give_up = std::chrono::steady_clock::now() + kLogWait;
    while (true) {
      WalReader reader(log);
      if (reader.includes(end)) return;
      const bool taken_over = reader.last() && reader.last()->timeline() > end.timeline;
      if (taken_over || (reader.last() && reader.last()->claim() != nullptr))
        throw Failure("another server took the database over: this backup is of no use");
      if (std::chrono::steady_clock::now() > give_up)
        throw Failure(fmt::format(
            "the backup needs the write-ahead log up to {}, and the log ends {}: does `sluice "
            "postgres receive` run?",
            to_string(end),
            reader.last() ? "at " + to_string(reader.last()->end()) : "before it began"));
      ::usleep(100'000);
    }
  }

  void write_end(Log& log, RecordWriter& writer, const Taken& taken, const Where& where,
                 int version) {
    auto& builder = writer.begin();
    std::vector<flatbuffers::Offset<stored::ConfigFile>> files;
    for (const ConfigFile& file : where.config)
      files.push_back(stored::CreateConfigFile(builder, builder.CreateString(file.name),
                                               builder.CreateString(file.content)));
    std::vector<flatbuffers::Offset<stored::Tablespace>> tablespaces;
    for (const auto& [oid, path] : taken.tablespaces)
      tablespaces.push_back(stored::CreateTablespace(builder, oid, builder.CreateString(path)));
    const auto label = builder.CreateString(label_);
    const auto folder = builder.CreateString(where.folder);
    const auto config = builder.CreateVector(files);
    const auto spaces = builder.CreateVector(tablespaces);
    const auto end =
        stored::CreateBackupEnd(builder, label, where.begin.value(), taken.end.value(),
                                static_cast<std::uint64_t>(std::time(nullptr)), taken.size_bytes,
                                folder, config, spaces, static_cast<std::uint32_t>(version));
    log.append(writer.finish(taken.begin, where.previous, stored::Body::BackupEnd, end.Union()));
    log.settle();
  }

  tools::ClusterOptions cluster_;
  tools::GroupLookup lookup_{cluster_};
  std::uint32_t group_ = 0, backup_group_ = 1;
  std::string dbname_, label_, directory_;
};

}  // namespace

std::unique_ptr<tools::Command> make_backup_command() { return std::make_unique<Backup>(); }

}  // namespace sluice::postgres
