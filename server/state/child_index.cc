#include "server/state/child_index.h"

#include <endian.h>

#include <algorithm>
#include <cstdint>
#include <cstring>
#include <iterator>
#include <utility>

#include "proto/base/check.h"
#include "proto/base/mutants.h"

namespace topod::state {

namespace {

constexpr size_t kNameLengthBytes = sizeof(uint32_t);
// A block grows in such steps. Doubling would leave a quarter of the memory unused.
constexpr size_t kBlockGrowthBytes = 256;
// The node of the map, the shared string, and malloc's headers.
constexpr size_t kBlockOverheadBytes = 176;

std::string_view name_at(const std::string& block, size_t offset) {
  uint32_t length = 0;
  std::memcpy(&length, block.data() + offset, sizeof length);
  return {block.data() + offset + kNameLengthBytes, be32toh(length)};
}

// The offset of the first name that `is_it` accepts, or the size of the block.
template <class Predicate>
size_t find_name(const std::string& block, Predicate is_it) {
  size_t offset = 0;
  while (offset < block.size()) {
    const std::string_view name = name_at(block, offset);
    if (is_it(name)) break;
    offset += kNameLengthBytes + name.size();
  }
  return offset;
}

void insert_name(std::string& block, size_t offset, std::string_view name) {
  const uint32_t length = htobe32(static_cast<uint32_t>(name.size()));
  block.insert(offset, kNameLengthBytes + name.size(), '\0');
  std::memcpy(block.data() + offset, &length, sizeof length);
  name.copy(block.data() + offset + kNameLengthBytes, name.size());
}

// The shortest prefix of `higher` that is above `lower`.
std::string_view separator(std::string_view lower, std::string_view higher) {
  const auto differs = std::mismatch(lower.begin(), lower.end(), higher.begin(), higher.end());
  return higher.substr(0, static_cast<size_t>(differs.first - lower.begin()) + 1);
}

ChildIndex::Block block_with(std::string_view bytes, size_t more_bytes) {
  auto block = std::make_shared<std::string>();
  const size_t steps = (bytes.size() + more_bytes + kBlockGrowthBytes - 1) / kBlockGrowthBytes;
  block->reserve(steps * kBlockGrowthBytes);
  block->append(bytes);
  return block;
}

}  // namespace

ChildIndex::ChildIndex(size_t block_bytes) : block_bytes_(block_bytes) {
  add_block(blocks_.end(), "", block_with("", 0));
}

void ChildIndex::insert(std::string_view name) {
  const size_t bytes = kNameLengthBytes + name.size();
  encoded_bytes_ += bytes;
  // Sequential names need no search, and fill their blocks completely.
  if (name > highest_) {
    auto last = std::prev(blocks_.end());
    if (!last->second->empty() && last->second->size() + bytes > block_bytes_) {
      last = add_block(blocks_.end(), separator(highest_, name), block_with("", bytes));
    }
    std::string& block = writable(last->second, bytes);
    insert_name(block, block.size(), name);
    highest_ = name;
    return;
  }
  const auto found = block_of(name);
  std::string& block = writable(found->second, bytes);
  insert_name(block, find_name(block, [&](std::string_view one) { return one > name; }), name);
  if (block.size() > block_bytes_) split(found);
}

void ChildIndex::remove(std::string_view name) {
  const size_t bytes = kNameLengthBytes + name.size();
  encoded_bytes_ -= bytes;
  const auto found = block_of(name);
  std::string& block = writable(found->second, 0);
  // Neighbours begin alike, so the last byte tells most of them apart.
  const size_t offset = find_name(
      block, [&](std::string_view one) { return one.back() == name.back() && one == name; });
  CHECK(offset < block.size());
  block.erase(offset, bytes);
  if (!block.empty()) {
    merge_with_next(found);
  } else if (found != blocks_.begin()) {
    erase_block(found);
  } else {
    writable(found->second, 0);  // frees its memory
  }
}

std::string_view ChildIndex::names_from(std::string_view from,
                                        std::vector<std::string_view>& names) const {
  const auto next = blocks_.upper_bound(from);
  const std::string& block = *std::prev(next)->second;
  size_t offset = find_name(block, [&](std::string_view one) { return one >= from; });
  if (MUTANT(EtcdKeyLostBetweenBlocks) && offset == 0 && !from.empty() && !block.empty()) {
    offset = kNameLengthBytes + name_at(block, 0).size();
  }
  for (; offset < block.size(); offset += kNameLengthBytes + names.back().size()) {
    names.push_back(name_at(block, offset));
  }
  return next == blocks_.end() ? std::string_view() : next->first;
}

ChildIndex::Blocks::iterator ChildIndex::block_of(std::string_view name) {
  return std::prev(blocks_.upper_bound(name));
}

ChildIndex::Blocks::iterator ChildIndex::add_block(Blocks::iterator before, std::string_view key,
                                                   Block block) {
  block_memory_bytes_ += kBlockOverheadBytes + key.size() + block->capacity();
  return blocks_.emplace_hint(before, key, std::move(block));
}

void ChildIndex::erase_block(Blocks::iterator block) {
  block_memory_bytes_ -= kBlockOverheadBytes + block->first.size() + block->second->capacity();
  blocks_.erase(block);
}

std::string& ChildIndex::writable(Block& block, size_t more_bytes) {
  const size_t needed = block->size() + more_bytes;
  const size_t capacity = block->capacity();
  if (block.use_count() > 1 || needed > capacity || capacity > needed + 2 * kBlockGrowthBytes) {
    block = block_with(*block, more_bytes);
    block_memory_bytes_ += block->capacity() - capacity;
  }
  return *block;
}

// Splits an unshared block near its middle, unless it holds a single name.
void ChildIndex::split(Blocks::iterator block) {
  std::string& bytes = *block->second;
  std::string_view lower = name_at(bytes, 0);
  size_t offset = kNameLengthBytes + lower.size();
  if (offset == bytes.size()) return;
  while (offset < bytes.size() / 2) {
    const std::string_view name = name_at(bytes, offset);
    if (offset + kNameLengthBytes + name.size() == bytes.size()) break;
    lower = name;
    offset += kNameLengthBytes + name.size();
  }
  add_block(std::next(block), separator(lower, name_at(bytes, offset)),
            block_with(std::string_view(bytes).substr(offset), 0));
  bytes.resize(offset);
  writable(block->second, 0);
}

void ChildIndex::merge_with_next(Blocks::iterator block) {
  if (block->second->size() > block_bytes_ / 4) return;
  const auto next = std::next(block);
  if (next == blocks_.end() || next->second->size() > block_bytes_ / 2) return;
  writable(block->second, next->second->size()).append(*next->second);
  erase_block(next);
}

}  // namespace topod::state
