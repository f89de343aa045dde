// sluice etcd import: copies a running etcd, or its snapshot, into a store that was never written.
#include "tools/commands/etcd/import.h"

#include <fmt/format.h>

#include <csignal>
#include <string>

#include "tools/cli/errors.h"
#include "tools/cli/progress.h"
#include "tools/cli/question.h"
#include "tools/cli/sizes.h"
#include "tools/client/login.h"
#include "tools/commands/etcd/digits_flag.h"
#include "tools/listeners/etcd/import/importer.h"

namespace sluice::tools {
namespace {

class EtcdImport : public Command {
 public:
  const char* name() const override { return "import"; }
  const char* summary() const override {
    return "Copies all keys of a running etcd, with their revisions, versions and leases, into a "
           "store that was never written. Stop the clients of etcd first: the command fails if one "
           "writes. The store is compacted at etcd's revision, and continues above it. It serves "
           "nothing until the import is complete. After an interruption, run the command again. "
           "With --from-snapshot it copies a file, and raises the revision as a restore does.";
  }

  void declare(OptionSet& options) override {
    options.text("from", import_.from.url, "URL", "a client URL of the etcd to copy");
    options.text("from-cacert", import_.from.cacert, "FILE", "the CA of its certificate");
    options.text("from-cert", import_.from.cert, "FILE", "the client certificate for --from");
    options.text("from-key", import_.from.key, "FILE", "the key of --from-cert");
    options.text("from-user", import_.from_user, "NAME", "a user of etcd who can read all keys");
    options.text("from-password-file", password_file_, "FILE", "the password of --from-user");
    options.text("from-snapshot", import_.from_snapshot, "FILE",
                 "a file of 'etcdctl snapshot save' to copy, in place of --from");
    options.flag("skip-hash-check", import_.skips_hash_check,
                 "take that file without its checksum, such as member/snap/db of a stopped etcd");
    digits_.declare(options, "the import of a file", "a file that has 16");
    options.text("to", import_.to.url, "URL", "a client URL of a node of 'sluice etcd'");
    options.text("cacert", import_.to.cacert, "FILE", "the CA of its certificate");
    options.text("cert", import_.to.cert, "FILE", "the certificate of a user with the right admin");
    options.text("key", import_.to.key, "FILE", "the key of --cert");
    options.require("to");
    options.number("quiet-ms", import_.quiet_ms, {0, 3'600'000},
                   "the least time for which it watches etcd for writes");
    options.number("timeout-ms", import_.timeout_ms, {1, 3'600'000},
                   "how long it waits for each answer");
    options.flag("abort", aborts_, "discard an unfinished import, and leave the store empty");
  }

  int run(const OptionSet& options) override try {
    (void)std::signal(SIGPIPE, SIG_IGN);
    import_.revision_digits = digits_.value();
    refuse_unused(options);
    if (aborts_) {
      decline_unseen_questions();
      etcd::abort_import(import_);
      fmt::print("the store is empty, and serves\n");
    } else if (!import_.from_snapshot.empty()) {
      copy_file();
    } else {
      copy();
    }
    return kExitOk;
  } catch (const std::invalid_argument& error) {
    throw UsageError(error.what());
  } catch (const etcd::ImportError& error) {
    throw Failure(error.what());
  }

 private:
  void refuse_unused(const OptionSet& options) const {
    // --abort may stand beside the options of the import that it ends.
    if (!aborts_ && !import_.from_snapshot.empty() && import_.from.url.empty()) {
      options.refuse_unused(
          {"from-cacert", "from-cert", "from-key", "from-user", "from-password-file", "quiet-ms"},
          "with --from-snapshot");
    }
  }

  void copy() {
    if (import_.from.url.empty()) throw UsageError("--from is required, or --from-snapshot");
    if (import_.skips_hash_check) throw UsageError("--skip-hash-check needs --from-snapshot");
    if (import_.revision_digits != etcd::RevisionDigits::kAuto)
      throw UsageError("--revision-digits needs --from-snapshot: --from keeps the revision");
    if (import_.from.url == import_.to.url) throw UsageError("--from and --to are the same");
    if (import_.from_user.empty() != password_file_.empty())
      throw UsageError("give both --from-user and --from-password-file");
    if (!password_file_.empty()) import_.from_password = read_new_password(password_file_);
    decline_unseen_questions();
    ProgressBar bar;
    import_.on_progress = [&](std::uint64_t keys, std::uint64_t total) {
      bar.show("keys", keys, total);
    };
    import_.on_copied = [&] { bar.begin_phase("checking that nobody writes to the source"); };
    const etcd::Imported done = etcd::import_store(import_);
    bar.clear();
    report(done);
  }

  void copy_file() {
    if (!import_.from.url.empty()) throw UsageError("give either --from or --from-snapshot");
    decline_unseen_questions();
    ProgressBar bar;
    import_.on_progress = [&](std::uint64_t keys, std::uint64_t total) {
      bar.show("keys", keys, total);
    };
    const etcd::ImportedFile done = etcd::import_file(import_);
    bar.clear();
    report(done);
    fmt::print(
        "the file has revision {}. Clients may have seen later ones, so the revision is "
        "raised, and the store is compacted there\n",
        done.file_revision);
    if (import_.revision_digits == etcd::RevisionDigits::kAuto) report_digits(done.revision);
    if (done.user_count > 0) {
      fmt::print(stderr,
                 "warning: etcd's users and roles are not copied (the file has {}): add "
                 "those that you need with 'sluice user add'\n",
                 counted(done.user_count, "user"));
    }
    if (done.orphan_count == 0) return;
    fmt::print(stderr,
               "warning: the file lacks the lease of {}, such as {}. Such a key never expires\n",
               counted(done.orphan_count, "key"), done.first_orphan);
  }

  static void report_digits(etcd::Revision revision) {
    if (revision < etcd::kShortRevisionsEnd) {
      fmt::print(
          "if an earlier import has shown revisions of 16 digits to running clients, restart them, "
          "or import into a new store with --revision-digits 16\n");
    } else {
      fmt::print(stderr,
                 "warning: the file already needs more than 14 digits, and revisions never fall, "
                 "so clients in Lua, such as APISIX, miss events\n");
    }
  }

  static void report(const etcd::Imported& done) {
    fmt::print("imported {} and {} at revision {}\n", counted(done.keys, "key"),
               counted(done.leases, "lease"), done.revision);
  }

  etcd::ImportOptions import_;
  DigitsFlag digits_;
  std::string password_file_;
  bool aborts_ = false;
};

}  // namespace

std::unique_ptr<Command> make_etcd_import_command() { return std::make_unique<EtcdImport>(); }

}  // namespace sluice::tools
