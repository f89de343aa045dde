#include "tools/listeners/etcd/store/key_index.h"

#include <algorithm>
#include <array>
#include <atomic>
#include <bit>
#include <cstring>
#include <span>
#include <string>
#include <utility>

namespace sluice::etcd {

/// 1. No node is empty.  2. A node with a second reference never changes.
struct KeyIndex::Node {
  explicit Node(bool leaf) : is_leaf(leaf) {}

  std::atomic<std::uint32_t> references = 1;
  const bool is_leaf;
  std::size_t size = 0;
  std::int64_t live_count = 0;  // of the records below that are no deletions
  Revision newest = 0;          // No record below has a higher mod_revision.
};

namespace {

using Node = KeyIndex::Node;

/// `left < right`. Keys are short, so a call of memcmp would cost more than the comparison.
[[gnu::always_inline]] inline bool is_less(std::string_view left, std::string_view right) {
  static_assert(std::endian::native == std::endian::little);
  const std::size_t size = std::min(left.size(), right.size());
  if (size > 64) return left < right;
  if (size < 8) {
    for (std::size_t at = 0; at < size; ++at) {
      if (left[at] != right[at]) return std::char_traits<char>::lt(left[at], right[at]);
    }
    return left.size() < right.size();
  }
  for (std::size_t at = 0;; at = std::min(at + 8, size - 8)) {
    std::uint64_t left_word = 0, right_word = 0;
    std::memcpy(&left_word, left.data() + at, 8);
    std::memcpy(&right_word, right.data() + at, 8);
    if (left_word != right_word) return std::byteswap(left_word) < std::byteswap(right_word);
    if (at == size - 8) return left.size() < right.size();
  }
}

struct Leaf : Node {
  static constexpr std::size_t kSizeMax = 64;
  Leaf() : Node(true) {}

  /// Returns the slot of the first record that is not below `key`.
  [[nodiscard]] std::size_t slot_of(std::string_view key) const {
    const auto is_below = [key](const Record* record) { return is_less(record->key(), key); };
    return static_cast<std::size_t>(
        std::partition_point(items.data(), items.data() + size, is_below) - items.data());
  }
  [[nodiscard]] bool has(std::size_t slot, std::string_view key) const {
    return slot < size && items[slot]->key() == key;
  }
  void summarise() {
    live_count = newest = 0;
    for (const Record* record : std::span(items).first(size)) {
      live_count += !record->is_deletion();
      newest = std::max(newest, record->mod_revision);
    }
  }

  std::array<const Record*, kSizeMax> items{};
};

struct Child {
  std::string low;  // No key of `node` is lower. The first child of a node ignores it.
  Node* node = nullptr;
};

struct Branch : Node {
  static constexpr std::size_t kSizeMax = 32;
  Branch() : Node(false) {}

  /// Returns the slot of the child that has `key`, or would have it.
  [[nodiscard]] std::size_t slot_of(std::string_view key) const {
    const auto is_reached = [key](const Child& child) { return !is_less(key, child.low); };
    return static_cast<std::size_t>(
        std::partition_point(items.data() + 1, items.data() + size, is_reached) - items.data() - 1);
  }
  void summarise() {
    live_count = newest = 0;
    for (const Child& child : std::span(items).first(size)) {
      live_count += child.node->live_count;
      newest = std::max(newest, child.node->newest);
    }
  }

  std::array<Child, kSizeMax> items{};
};

Leaf& as_leaf(Node* node) { return *static_cast<Leaf*>(node); }
Branch& as_branch(Node* node) { return *static_cast<Branch*>(node); }

void release(Node* node) {
  if (node == nullptr || node->references.fetch_sub(1, std::memory_order_acq_rel) != 1) return;
  if (node->is_leaf) return delete &as_leaf(node);
  for (const Child& child : std::span(as_branch(node).items).first(node->size)) release(child.node);
  delete &as_branch(node);
}

template <class Kind>
Kind* copy_of(const Kind& node) {
  auto* const copy = new Kind;
  copy->size = node.size;
  copy->live_count = node.live_count;
  copy->newest = node.newest;
  std::copy_n(node.items.begin(), node.size, copy->items.begin());
  return copy;
}

/// Precondition: the parent of `node` is writable.
void make_writable(Node*& node) {
  if (node->references.load(std::memory_order_acquire) == 1) return;
  if (node->is_leaf) return release(std::exchange(node, copy_of(as_leaf(node))));
  for (const Child& child : std::span(as_branch(node).items).first(node->size))
    child.node->references.fetch_add(1, std::memory_order_relaxed);
  release(std::exchange(node, copy_of(as_branch(node))));
}

/// Returns the new right neighbour if the node was full. The summaries of both are then renewed.
template <class Kind, class Item>
Kind* insert_item(Kind& node, std::size_t slot, Item item) {
  Item* const items = node.items.data();
  if (node.size < Kind::kSizeMax) {
    std::move_backward(items + slot, items + node.size, items + node.size + 1);
    items[slot] = std::move(item);
    ++node.size;
    return nullptr;
  }
  // Ascending keys would leave every node half empty.
  const std::size_t kept = slot == node.size ? node.size * 7 / 8 : node.size / 2;
  auto* const right = new Kind;
  std::move(items + kept, items + node.size, right->items.data());
  right->size = std::exchange(node.size, kept) - kept;
  if (slot < kept) {
    insert_item(node, slot, std::move(item));
  } else {
    insert_item(*right, slot - kept, std::move(item));
  }
  node.summarise();
  right->summarise();
  return right;
}

template <class Kind>
void erase_item(Kind& node, std::size_t slot) {
  std::move(node.items.data() + slot + 1, node.items.data() + node.size, node.items.data() + slot);
  node.items[--node.size] = {};
}

/// Returns the shortest prefix of `right` that is above `left`.
std::string separator(std::string_view left, std::string_view right) {
  return {right.begin(), std::ranges::mismatch(left, right).in2 + 1};
}

/// Returns the new right neighbour of `node`, if it was split.
Child insert_below(Node*& node, const Record& record, const Record*& replaced) {
  make_writable(node);
  const auto note_change = [&] {
    node->live_count += !record.is_deletion() - (replaced != nullptr && !replaced->is_deletion());
    node->newest = std::max(node->newest, record.mod_revision);
  };
  if (node->is_leaf) {
    Leaf& leaf = as_leaf(node);
    const std::size_t slot = leaf.slot_of(record.key());
    if (leaf.has(slot, record.key())) replaced = std::exchange(leaf.items[slot], &record);
    note_change();
    Leaf* const right = replaced == nullptr ? insert_item(leaf, slot, &record) : nullptr;
    if (right == nullptr) return {};
    return {separator(leaf.items[leaf.size - 1]->key(), right->items[0]->key()), right};
  }
  Branch& branch = as_branch(node);
  const std::size_t slot = branch.slot_of(record.key());
  Child added = insert_below(branch.items[slot].node, record, replaced);
  note_change();
  Branch* const right =
      added.node != nullptr ? insert_item(branch, slot + 1, std::move(added)) : nullptr;
  if (right == nullptr) return {};
  return {std::move(right->items[0].low), right};
}

template <class Kind>
void take_items(Kind& left, Kind& right) {
  std::move(right.items.data(), right.items.data() + right.size, left.items.data() + left.size);
  left.size += std::exchange(right.size, 0);
  left.live_count += right.live_count;
  left.newest = std::max(left.newest, right.newest);
}

/// Merges the child at `slot` with the next one, if both are small.
void merge_children(Branch& parent, std::size_t slot) {
  Child &left = parent.items[slot], &right = parent.items[slot + 1];
  const std::size_t size_max = left.node->is_leaf ? Leaf::kSizeMax : Branch::kSizeMax;
  if (left.node->size + right.node->size > size_max * 3 / 4) return;
  make_writable(left.node);
  make_writable(right.node);
  if (left.node->is_leaf) {
    take_items(as_leaf(left.node), as_leaf(right.node));
  } else {
    as_branch(right.node).items[0].low = std::move(right.low);
    take_items(as_branch(left.node), as_branch(right.node));
  }
  release(right.node);
  erase_item(parent, slot + 1);
}

/// It can leave `node` empty.
void erase_below(Node*& node, std::string_view key) {
  make_writable(node);
  if (node->is_leaf) return erase_item(as_leaf(node), as_leaf(node).slot_of(key));
  Branch& branch = as_branch(node);
  const std::size_t slot = branch.slot_of(key);
  erase_below(branch.items[slot].node, key);
  if (branch.items[slot].node->size == 0) {
    release(branch.items[slot].node);
    return erase_item(branch, slot);
  }
  if (slot + 1 < branch.size) merge_children(branch, slot);
  if (slot > 0) merge_children(branch, slot - 1);
}

/// Returns false if the scan has ended.
bool scan_below(Node* node, KeyRange range, bool from_first, const KeyIndex::Visitor& visitor) {
  if (node->is_leaf) {
    const Leaf& leaf = as_leaf(node);
    for (std::size_t slot = from_first ? 0 : leaf.slot_of(range.key); slot < leaf.size; ++slot) {
      if (range.ends_before(leaf.items[slot]->key()) || !visitor(*leaf.items[slot])) return false;
    }
    return true;
  }
  const Branch& branch = as_branch(node);
  for (std::size_t slot = from_first ? 0 : branch.slot_of(range.key); slot < branch.size; ++slot) {
    if (!scan_below(branch.items[slot].node, range, from_first, visitor)) return false;
    from_first = true;
  }
  return true;
}

/// Counts the keys from `*low` on and below `*high`. nullptr: no limit within this node.
std::int64_t count_below(Node* node, const std::string_view* low, const std::string_view* high,
                         Revision revision) {
  if (low == nullptr && high == nullptr && node->newest <= revision) return node->live_count;
  std::int64_t count = 0;
  if (node->is_leaf) {
    const Leaf& leaf = as_leaf(node);
    const std::size_t end = high != nullptr ? leaf.slot_of(*high) : leaf.size;
    for (std::size_t slot = low != nullptr ? leaf.slot_of(*low) : 0; slot < end; ++slot)
      count += leaf.items[slot]->at(revision) != nullptr;
    return count;
  }
  const Branch& branch = as_branch(node);
  const std::size_t first = low != nullptr ? branch.slot_of(*low) : 0;
  const std::size_t last = high != nullptr ? branch.slot_of(*high) : branch.size - 1;
  for (std::size_t slot = first; slot <= last; ++slot) {
    count += count_below(branch.items[slot].node, slot == first ? low : nullptr,
                         slot == last ? high : nullptr, revision);
  }
  return count;
}

}  // namespace

KeyIndex::KeyIndex(const KeyIndex& other) : root_(other.root_) {
  if (root_ != nullptr) root_->references.fetch_add(1, std::memory_order_relaxed);
}

KeyIndex::KeyIndex(KeyIndex&& other) noexcept : root_(std::exchange(other.root_, nullptr)) {}

KeyIndex& KeyIndex::operator=(KeyIndex other) noexcept {
  std::swap(root_, other.root_);
  return *this;
}

KeyIndex::~KeyIndex() { release(root_); }

const Record* KeyIndex::find(std::string_view key) const {
  Node* node = root_;
  if (node == nullptr) return nullptr;
  while (!node->is_leaf) node = as_branch(node).items[as_branch(node).slot_of(key)].node;
  const Leaf& leaf = as_leaf(node);
  const std::size_t slot = leaf.slot_of(key);
  return leaf.has(slot, key) ? leaf.items[slot] : nullptr;
}

void KeyIndex::scan(KeyRange range, const Visitor& visitor) const {
  if (root_ != nullptr) scan_below(root_, range, /*from_first=*/false, visitor);
}

std::int64_t KeyIndex::count(KeyRange range, Revision revision) const {
  if (root_ == nullptr) return 0;
  if (range.is_single()) {
    const Record* const record = find(range.key);
    return record != nullptr && record->at(revision) != nullptr;
  }
  return count_below(root_, range.key.empty() ? nullptr : &range.key,
                     range.is_open() ? nullptr : &range.end, revision);
}

const Record* KeyIndex::put(const Record& record) {
  if (root_ == nullptr) root_ = new Leaf;
  const Record* replaced = nullptr;
  Child right = insert_below(root_, record, replaced);
  if (right.node != nullptr) {
    auto* const root = new Branch;
    root->items[0].node = root_;
    root->items[1] = std::move(right);
    root->size = 2;
    root->summarise();
    root_ = root;
  }
  return replaced;
}

void KeyIndex::erase(const Record& deletion) {
  erase_below(root_, deletion.key());
  while (!root_->is_leaf && root_->size == 1) {
    Node* const child = as_branch(root_).items[0].node;
    child->references.fetch_add(1, std::memory_order_relaxed);
    release(std::exchange(root_, child));
  }
  if (root_->size == 0) release(std::exchange(root_, nullptr));
}

}  // namespace sluice::etcd
