// The XML of S3 and STS, which has only elements and their texts.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace sluice::tools::objects {

struct XmlElement {
  std::string parent, name, text;
};

struct Xml {
  std::vector<XmlElement> elements;  // in the order of their ends, so the root is the last one

  /// Returns the text of the first element with this name, or an empty string.
  [[nodiscard]] std::string text_of(std::string_view name) const;
};

/// Returns nothing if the document is not well-formed.
[[nodiscard]] std::optional<Xml> parse_xml(std::string_view document);

}  // namespace sluice::tools::objects
