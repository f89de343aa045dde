// sluice tls: makes and renews the certificates of a cluster. It talks to no node.
#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <filesystem>
#include <memory>
#include <string>
#include <vector>

#include "engine/tls/context.h"
#include "tools/certificates/hosts.h"
#include "tools/certificates/store.h"
#include "tools/cli/errors.h"
#include "tools/cli/table.h"
#include "tools/client/access.h"
#include "tools/commands/commands.h"
#include "wire/certificate_name.h"

namespace sluice::tools {
namespace {

class TlsCommand : public Command {
 public:
  const char* name() const override { return "tls"; }
  const char* summary() const override {
    return "Issues and renews the certificates of a cluster, for mTLS.";
  }

  void declare(OptionSet& options) override {
    options.positional("ACTION", action_, "init, node, user, renew, retire or list");
    options.require("ACTION");
    options.positional("NAME", name_, "node: the name of the node. user: the name of the user");
    options.text("dir", directory_, "DIR", "directory of the CA and of all certificates");
    options.require("dir");
    options.number("nodes", nodes_, {1, 12}, "init: number of nodes");
    options.number("days", days_, {1, 3'650},
                   "init, node, user, renew: how long new certificates are valid");
    options.flag("keep-authority", keeps_authority_,
                 "renew: ca.crt stays as it is, so clients that read it only once keep working");
    options.list("host", hosts_, "HOST",
                 "init, node: a host name or IP address of the node, for Kafka clients. Later "
                 "certificates keep the hosts");
  }

  int run(const OptionSet& options) override {
    const bool issues = action_ == "node" || action_ == "user";
    check(issues);
    check_hosts(options.given_here("host"));
    if (options.given_here("keep-authority") && action_ != "renew")
      throw UsageError("--keep-authority is for 'renew'");
    options.refuse_unless_action(action_, {"init"}, {"nodes"});
    options.refuse_unless_action(action_, {"init", "node", "user", "renew"}, {"days"});
    CertificateStore store(directory_, /*creates=*/action_ == "init");
    if (issues) {
      const CertificateStore::Holder holder{action_ == "node", name_, hosts_};
      const bool replaces = std::filesystem::exists(store.directory_of(holder) / "tls.crt");
      store.issue(holder, days_);
      show(store, {holder});
      if (replaces) {
        fmt::print(stderr,
                   "The earlier certificate stays valid{}: 'renew' and 'retire' end that.\n",
                   holder.is_node ? "" : ", unless the user was removed since");
      }
    } else {
      const std::string advice = change_all(store);
      show(store, store.holders());
      fmt::print("{}", advice);
    }
    return kExitOk;
  }

 private:
  void check(bool issues) const {
    if (issues && (!is_plain_name(name_) || name_ == kAnonymous)) {
      throw UsageError(
          "NAME has 1 to 64 letters, digits, '.', '_', '-' and '@', and is not anonymous");
    }
    if (issues) return;
    if (action_ != "init" && action_ != "renew" && action_ != "retire" && action_ != "list") {
      throw UsageError(
          fmt::format("\"{}\" is no action: init, node, user, renew, retire or list", action_));
    }
    if (!name_.empty())
      throw UsageError(fmt::format("'{}' is for all, and takes no NAME", action_));
  }

  void check_hosts(bool given_here) {
    if (action_ != "init" && action_ != "node") {
      if (given_here) throw UsageError("--host is for 'init' and 'node'");
      hosts_.clear();
    }
    if (hosts_.size() > kHostsMax) {
      throw UsageError(fmt::format("a certificate has at most {} hosts", kHostsMax));
    }
    for (const std::string& host : hosts_) {
      if (is_host(host)) continue;
      throw UsageError(fmt::format(
          "--host \"{}\" is neither a host name nor an IP address: give it without a port", host));
    }
  }

  /// Returns what the operator does next.
  std::string change_all(CertificateStore& store) const {
    if (action_ == "list") return "";
    if (action_ == "init") {
      store.init(nodes_, hosts_, days_);
      return "Give each directory to its holder alone. Keep authority.pem off the nodes.\n";
    }
    if (action_ == "retire") {
      const auto renewed_s = store.retire();
      if (!renewed_s) {
        throw Failure(
            "nothing was retired: no renewal is pending, and the certificates of this authority "
            "stay valid. To end one, run 'sluice tls renew' first, without --keep-authority");
      }
      // Not "before the last renewal": version 0.2.0 could renew and keep the authority.
      return "Retired all certificates from before the authority of " + date_text(*renewed_s) +
             ". Later ones stay valid, and so do open connections.\n"
             "Copy the directories again. Then the old certificates open no connection.\n";
    }
    if (keeps_authority_) {
      store.reissue(days_);
      return "Copy the directories, in any order. The earlier certificates stay valid until they "
             "expire.\n";
    }
    store.renew(days_);
    return "Copy the directories, also 'public', in any order. Then run 'sluice tls retire'.\n";
  }

  static void show(const CertificateStore& store,
                   const std::vector<CertificateStore::Holder>& holders) {
    std::vector<std::vector<std::string>> rows{{"TLS-DIR", "EXPIRES"}};
    const bool has_hosts = std::ranges::any_of(
        holders, [&](const auto& holder) { return !store.hosts_of(holder).empty(); });
    if (has_hosts) rows.front().emplace_back("HOSTS");
    for (const auto& holder : holders) {
      const std::string directory = store.directory_of(holder);
      const auto context = tls::Context::open(directory);
      rows.push_back(
          {directory, context ? date_text((*context)->loaded()->expires_s) : context.error()});
      if (has_hosts)
        rows.back().push_back(fmt::format("{}", fmt::join(store.hosts_of(holder), ",")));
    }
    fmt::print("{}", table_text(rows));
  }

  std::string action_, name_, directory_;
  std::vector<std::string> hosts_;
  std::uint32_t nodes_ = 3, days_ = 365;
  bool keeps_authority_ = false;
};

}  // namespace

std::unique_ptr<Command> make_tls_command() { return std::make_unique<TlsCommand>(); }

}  // namespace sluice::tools
