#include "tools/archive/uploader.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>
#include <vector>

#include "engine/admin/members.h"
#include "tools/backup/expiry.h"
#include "tools/backup/joining.h"
#include "tools/backup/taker.h"
#include "tools/cli/sizes.h"

namespace sluice::tools::archive {
namespace {

constexpr std::uint64_t kOneMinuteNs = 60'000'000'000;

}  // namespace

Uploader::Uploader(objects::Store& store, Published& published, admin::Cluster& cluster,
                   Options options)
    : store_(store),
      published_(published),
      options_(std::move(options)),
      source_(cluster, "the cluster", options_.is_stopped),
      holds_(source_, /*is_of_archive=*/true),
      access_(store, /*needs_users=*/true) {}

std::uint64_t Uploader::keep_age_ns() const {
  const auto found = settings_.find(ClusterSetting::kArchiveKeepAgeNs);
  return found != settings_.end() ? found->second : kArchiveKeepAgeNsDefault;
}

void Uploader::configure(ClusterSettings settings, std::vector<ClusterSetting> unset) {
  settings_ =
      checked(source_.run(admin::configure(
                  source_.cluster(), {.settings = std::move(settings), .unset = std::move(unset)})))
          .settings;
}

void Uploader::open_writer(const backup::Survey& survey) {
  constexpr std::uint64_t kDelayNsMax = 24 * 60 * kOneMinuteNs;
  settings_ = survey.settings;
  if (!options_.has_decided_on_key && (!survey.access || !survey.access->is_open()))
    throw Failure("the cluster is secure, so the nodes need --archive-key-file: a key, or none");
  const backup::PartOptions options{
      .delete_delay_ns = keep_age_ns() == 0 ? kDelayNsMax : std::min(keep_age_ns(), kDelayNsMax),
      .manifest_pause_ns = std::min(archive_every_ns(settings_), kOneMinuteNs),
      .is_archive = true,
      .on_manifest = [this](const backup::Manifest& manifest) { published_.set(manifest); }};
  if (writer_ && !settings_.contains(ClusterSetting::kArchiveAdopt)) {
    writer_->set_options(options);
  } else {
    writer_.emplace(store_, options);
  }
}

void Uploader::claim_prefix(const backup::Survey& survey) {
  backup::Manifest& manifest = writer_->manifest();
  const bool adopts = survey.settings.contains(ClusterSetting::kArchiveAdopt);
  const auto own = survey.settings.find(ClusterSetting::kArchive);
  const bool has_one = own != survey.settings.end();
  if (has_one && own->second == manifest.archive && !adopts) return;
  if (has_one && !adopts)
    throw Failure(fmt::format(
        "{} {}. Correct --archive, or copy the archive there. 'sluice archive adopt' gives up the "
        "earlier one, with its history",
        store_.location(), manifest.cluster.empty() ? "is empty" : "has another archive"));
  if (manifest.cluster.empty()) manifest.archive = backup::new_ticket();
  backup::Taker(source_, holds_, *writer_).claim(adopts);
  configure({{ClusterSetting::kArchive, manifest.archive}}, {ClusterSetting::kArchiveAdopt});
  published_.expect(manifest.archive);
  options_.on_notice(
      {Notice::Level::kInfo, "archive", "the cluster is archived in " + store_.location()});
}

Uploader::Run Uploader::run() {
  const backup::Survey survey = backup::bare_survey(source_);
  open_writer(survey);
  claim_prefix(survey);
  const backup::Manifest& manifest = writer_->manifest();
  const std::uint64_t old_bytes = writer_->added_bytes();
  backup::Taker taker(source_, holds_, *writer_);
  Run done;
  const auto take_access = [&](std::uint64_t time_ns) {
    const auto& access = taker.surveyed().access;
    if (!options_.has_decided_on_key && (!access || !access->is_open()))
      throw Failure("the cluster has become secure");
    done.problem = access_.take(manifest, time_ns, source_, taker.surveyed());
  };
  try {
    (void)taker.run({}, {}, take_access);
  } catch (const backup::Unavailable&) {
    writer_->close_part();
    throw;
  }
  done.added_bytes = writer_->added_bytes() - old_bytes;
  for (const backup::Gap& gap : manifest.gaps) {
    if (gap.of_offsets) continue;
    ++done.gaps;
    Notice notice(Notice::Level::kWarning, "archive_gap", gap.text());
    notice.groups = std::to_string(gap.group.value());
    options_.on_notice(notice);
  }
  if (const auto& failed = taker.failed(); !failed.empty())
    done.problem = fmt::format("it leaves out {}: {}", counted(failed.size(), "group"),
                               failed.begin()->second);
  return done;
}

std::uint64_t Uploader::tidy_period_ns() const {
  constexpr std::uint64_t kPeriodNsMax = 10 * kOneMinuteNs, kPeriodsPerKeep = 10;
  const std::uint64_t keep_ns = keep_age_ns();
  return std::max(archive_every_ns(settings_),
                  keep_ns == 0 ? kPeriodNsMax : std::min(keep_ns / kPeriodsPerKeep, kPeriodNsMax));
}

void Uploader::tidy() {
  constexpr std::uint64_t kTidiesPerCheck = 144;
  if (tidies_++ % kTidiesPerCheck == 0) writer_->check_indexes();
  const bool is_whole = writer_->manifest().torn.empty() && writer_->manifest().missed.empty();
  const std::uint64_t keep_ns = keep_age_ns();
  const auto check = [this] {
    if (options_.is_stopped()) throw Stopped();
  };
  backup::join_small_parts(*writer_, tidy_period_ns(), check);
  if (keep_ns != 0 && is_whole) {
    (void)backup::expire(*writer_, {.age_ns = keep_ns, .now_ns = source_.wall_ns()}, check);
  } else {
    writer_->delete_unnamed_parts();
  }
}

}  // namespace sluice::tools::archive
