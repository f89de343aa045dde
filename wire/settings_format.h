// Settings (settings.h) as lists of wire::SettingValue.
#pragma once

#include <flatbuffers/flatbuffers.h>

#include <cstring>
#include <map>
#include <vector>

#include "wire/messages_generated.h"
#include "wire/settings.h"

namespace sluice {

using SettingList = flatbuffers::Vector<const wire::SettingValue*>;

/// Writes nothing for an empty map.
inline flatbuffers::Offset<SettingList> encode_settings(flatbuffers::FlatBufferBuilder& out,
                                                        const ClusterSettings& settings) {
  std::vector<wire::SettingValue> list;
  for (const auto& [setting, value] : settings)
    list.emplace_back(value, static_cast<std::uint8_t>(setting), 0, 0, 0);
  return list.empty() ? 0 : out.CreateVectorOfStructs(list);
}

inline std::map<ClusterSetting, SettingInUse> decode_settings_in_use(const SettingList* list) {
  std::map<ClusterSetting, SettingInUse> settings;
  for (std::size_t i = 0; i < flatbuffers::VectorLength(list); ++i) {
    // The verifier checks the alignment of a vector's length, but not that of its elements.
    wire::SettingValue one;
    std::memcpy(&one, list->Data() + i * sizeof one, sizeof one);
    settings[ClusterSetting{one.setting()}] = {one.value(), SettingSource{one.source()}};
  }
  return settings;
}

inline ClusterSettings decode_settings(const SettingList* list) {
  ClusterSettings settings;
  for (const auto& [setting, one] : decode_settings_in_use(list)) settings[setting] = one.value;
  return settings;
}

}  // namespace sluice
