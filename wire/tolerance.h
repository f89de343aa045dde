// The failure tolerance of a service, and the figures that carry it: 1090 to 1099 of Figure.
// engine/placement/tolerance.h computes it.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>

#include "wire/figures.h"

namespace sluice {

/// This service has all groups of the cluster. Each other one has the name of a listener.
inline constexpr std::string_view kAllLogs = "logs";

struct Tolerance {
  static constexpr std::uint32_t kNodesMax = 64;

  // These count the nodes that are down as failed.
  std::uint32_t nodes = kNodesMax;  // any further nodes may fail
  bool zone = true;                 // all nodes of any one zone may fail; false without zones

  // These say why it is lower than the replicas and zones suggest, even if all nodes are up.
  std::uint32_t voters_wanted = 0;  // the cluster has fewer voters than this; 0: it has enough
  bool has_sole_voter = false;      // one of three or more filled nodes acknowledges alone
  bool needs_zone_of_voters = false;
  bool needs_zone_of_group = false;  // of a placed one
  bool lacks_listeners = false;

  [[nodiscard]] bool is_weak() const {
    return voters_wanted != 0 || has_sole_voter || needs_zone_of_voters || needs_zone_of_group ||
           lacks_listeners;
  }
  bool operator==(const Tolerance&) const = default;
};

namespace tolerance_figure {

// By service. Each is higher for a weaker one, so the maximum of shards or nodes is the worst view.
inline constexpr Figure kNodesBelowMax{1090};
inline constexpr Figure kNeedsZone{1091};
inline constexpr Figure kVotersWanted{1092};
inline constexpr Figure kSoleVoter{1093};
inline constexpr Figure kNeedsZoneOfVoters{1094};
inline constexpr Figure kNeedsZoneOfGroup{1095};
inline constexpr Figure kLacksListeners{1096};
/// Without a label: 1 if this node votes in some group.
inline constexpr Figure kVotes{1097};

/// The label of a service is the 32-bit FNV-1a of its name.
[[nodiscard]] constexpr std::uint32_t label_of(std::string_view service) {
  std::uint32_t hash = 2'166'136'261;
  for (const char c : service) hash = (hash ^ static_cast<unsigned char>(c)) * 16'777'619;
  return hash;
}

/// Keeps the worse of `tolerance` and of what `figures` has for this service.
inline void add(Figures& figures, std::string_view service, const Tolerance& tolerance) {
  const std::uint32_t label = label_of(service);
  figures.add(kNodesBelowMax, Tolerance::kNodesMax - tolerance.nodes, label);
  figures.add(kNeedsZone, !tolerance.zone, label);
  figures.add(kVotersWanted, tolerance.voters_wanted, label);
  figures.add(kSoleVoter, tolerance.has_sole_voter, label);
  figures.add(kNeedsZoneOfVoters, tolerance.needs_zone_of_voters, label);
  figures.add(kNeedsZoneOfGroup, tolerance.needs_zone_of_group, label);
  figures.add(kLacksListeners, tolerance.lacks_listeners, label);
}

/// Precondition: `figures` has this service.
[[nodiscard]] inline Tolerance of(const Figures& figures, std::string_view service) {
  const auto value = [&](Figure figure) {
    return static_cast<std::uint32_t>(
        std::min<std::uint64_t>(figures.of(figure, label_of(service)), Tolerance::kNodesMax));
  };
  return {.nodes = Tolerance::kNodesMax - value(kNodesBelowMax),
          .zone = value(kNeedsZone) == 0,
          .voters_wanted = value(kVotersWanted),
          .has_sole_voter = value(kSoleVoter) != 0,
          .needs_zone_of_voters = value(kNeedsZoneOfVoters) != 0,
          .needs_zone_of_group = value(kNeedsZoneOfGroup) != 0,
          .lacks_listeners = value(kLacksListeners) != 0};
}

/// Returns the services that a node has judged, by name. A node before 0.5.0 judges none, nor does
/// one that is no member.
[[nodiscard]] inline std::map<std::string, Tolerance> all_of(const Figures& node) {
  std::map<std::string, Tolerance> services;
  const auto take = [&](std::string_view service) {
    if (node.values(kNodesBelowMax).contains(label_of(service)))
      services.emplace(service, of(node, service));
  };
  take(kAllLogs);
  for (const ListenerReport& report : node.listeners()) take(report.listener);
  return services;
}

}  // namespace tolerance_figure
}  // namespace sluice
