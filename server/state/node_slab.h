// The memory of the tree: slots in pages that never move, and for each slot one blob with name
// and data (blob_arena.h). Pure; one thread.
//
// A slot takes 80 bytes and a blob of 8 + name + data the rest: with a name of 12 bytes and 100
// bytes of data that is 120. Most znodes are persistent and never have a child; only the others
// have an annex of 56 bytes, before their blob. An empty page is freed, except for the last one
// with room: otherwise creating and deleting one znode in turn could allocate a page each time.
#pragma once

#include <array>
#include <cstdint>
#include <cstring>
#include <memory>
#include <new>
#include <string_view>
#include <vector>

#include "proto/base/check.h"
#include "server/state/blob_arena.h"
#include "server/state/tree.h"

namespace topod::state {

struct Node {
  NodeId id;
  Zxid czxid, mzxid;
  int64_t ctime_ms, mtime_ms;
  int32_t version;
  AclId acl;
  char* blob;  // BlobHeader, name, data
  NodeSlot parent;
  NodeSlot next_sibling;  // of a free slot: the next free one
  NodeSlot previous_sibling;
  uint32_t name_hash : 31;
  uint32_t has_annex : 1;
  NodeSlot next_by_name;
  NodeSlot next_by_id;
};
static_assert(sizeof(Node) == 80, "memory per znode is a promise");

// A znode without one has these values, and the pzxid of its creation.
struct Annex {
  Zxid pzxid;
  int64_t children_created = 0;
  int64_t owner_or_ttl_ms = 0;
  uint64_t znodes_below = 0;
  uint64_t data_bytes_below = 0;
  NodeSlot first_child = kNoNode;
  uint32_t child_count = 0;
  int32_t aversion = 0;
  NodeKind kind = NodeKind::kPersistent;
  bool is_indexed = false;
  uint16_t key_base_version = 0;
};
static_assert(sizeof(Annex) == 56);

struct BlobHeader {
  static constexpr uint32_t kNullData = 0xffffffffU;
  uint32_t name_size;
  uint32_t data_size;  // kNullData: null, which is not the same as empty
};

class NodeSlab {
 public:
  NodeSlab() = default;
  NodeSlab(const NodeSlab&) = delete;
  NodeSlab& operator=(const NodeSlab&) = delete;
  ~NodeSlab() {
    for (const auto& page : pages_) {
      if (page == nullptr) continue;
      for (const Node& node : page->nodes) release_blob(node);
    }
  }

  [[nodiscard]] Node& operator[](NodeSlot slot) const {
    return page_of(slot).nodes[slot & (kPageNodes - 1)];
  }

  [[nodiscard]] NodeSlot allocate() {
    if (with_room_ == nullptr) add_page();
    Page& page = *with_room_;
    const NodeSlot slot = page.first_free;
    page.first_free = (*this)[slot].next_sibling;
    ++page.live;
    if (page.first_free == kNoNode) unlink(page);
    return slot;
  }

  void release(NodeSlot slot) {
    Page& page = page_of(slot);
    if (page.first_free == kNoNode) link(page);
    Node& node = (*this)[slot];
    release_blob(node);
    node = {};
    node.next_sibling = page.first_free;
    page.first_free = slot;
    --page.live;
    const bool is_only_one_with_room = page.next == nullptr && page.previous == nullptr;
    if (page.live == 0 && !is_only_one_with_room) {
      unlink(page);
      vacant_.push_back(slot >> kPageBits);
      pages_[slot >> kPageBits].reset();
    }
  }

  // Replaces the blob; name and data may lie in the old one. An annex is never taken away.
  void store(Node& node, std::string_view name, NullableBytes data, bool with_annex = false) {
    const std::string_view bytes = data.value_or(std::string_view{});
    CHECK(name.size() < BlobHeader::kNullData && bytes.size() < BlobHeader::kNullData);
    const BlobHeader header{static_cast<uint32_t>(name.size()),
                            data ? static_cast<uint32_t>(bytes.size()) : BlobHeader::kNullData};
    with_annex |= node.has_annex != 0;
    const size_t before = with_annex ? sizeof(Annex) : 0;
    char* const memory = blobs_.allocate(before + sizeof header + name.size() + bytes.size());
    if (with_annex) new (memory) Annex(annex_of(node));
    char* const blob = memory + before;
    std::memcpy(blob, &header, sizeof header);
    if (!name.empty()) std::memcpy(blob + sizeof header, name.data(), name.size());
    if (!bytes.empty()) std::memcpy(blob + sizeof header + name.size(), bytes.data(), bytes.size());
    release_blob(node);
    node.blob = blob;
    node.has_annex = with_annex;
  }

  // Overwrites the data in place if its size stays the same.
  void store_data(Node& node, NullableBytes data) {
    const BlobHeader header = header_of(node);
    if (!data || data->size() != header.data_size) {
      store(node, name_of(node), data);
    } else if (!data->empty()) {
      std::memmove(node.blob + sizeof header + header.name_size, data->data(), data->size());
    }
  }

  [[nodiscard]] static Annex annex_of(const Node& node) {
    return node.has_annex != 0 ? stored_annex(node) : Annex{.pzxid = node.czxid};
  }
  // Gives it one if need be, which moves its blob.
  [[nodiscard]] Annex& mutable_annex(Node& node) {
    if (node.has_annex == 0) store(node, name_of(node), data_of(node), true);
    return stored_annex(node);
  }

  [[nodiscard]] static BlobHeader header_of(const Node& node) {
    BlobHeader header;
    std::memcpy(&header, node.blob, sizeof header);
    return header;
  }
  [[nodiscard]] static std::string_view name_of(const Node& node) {
    return {node.blob + sizeof(BlobHeader), header_of(node).name_size};
  }
  [[nodiscard]] static NullableBytes data_of(const Node& node) {
    const BlobHeader header = header_of(node);
    if (header.data_size == BlobHeader::kNullData) return std::nullopt;
    return std::string_view(node.blob + sizeof header + header.name_size, header.data_size);
  }
  [[nodiscard]] static uint32_t data_size_of(const Node& node) {
    const uint32_t size = header_of(node).data_size;
    return size == BlobHeader::kNullData ? 0 : size;
  }
  [[nodiscard]] static std::string_view blob_of(const Node& node) {
    return {node.blob, sizeof(BlobHeader) + header_of(node).name_size + data_size_of(node)};
  }

  void release_blob(const Node& node) {
    if (node.blob == nullptr) return;
    const size_t before = node.has_annex != 0 ? sizeof(Annex) : 0;
    blobs_.release(node.blob - before, before + blob_of(node).size());
  }

  [[nodiscard]] size_t memory_bytes() const {
    return (pages_.size() - vacant_.size()) * sizeof(Page) + blobs_.memory_bytes();
  }
  // Of these, what is left over if so many slots are in use.
  [[nodiscard]] size_t unused_bytes(size_t nodes) const {
    return ((pages_.size() - vacant_.size()) * kPageNodes - nodes) * sizeof(Node) +
           blobs_.unused_bytes();
  }

 private:
  static constexpr uint32_t kPageBits = 9;
  static constexpr uint32_t kPageNodes = 1u << kPageBits;
  struct Page {
    std::array<Node, kPageNodes> nodes;
    NodeSlot first_free;
    uint32_t live;
    Page* next;  // with room
    Page* previous;
  };

  [[nodiscard]] Page& page_of(NodeSlot slot) const { return *pages_[slot >> kPageBits]; }

  void add_page() {
    if (vacant_.empty()) {
      vacant_.push_back(static_cast<uint32_t>(pages_.size()));
      pages_.emplace_back();
    }
    const NodeSlot first = vacant_.back() << kPageBits;
    CHECK(vacant_.back() < kNoNode >> kPageBits);
    pages_[vacant_.back()] = std::make_unique<Page>();
    vacant_.pop_back();
    Page& page = page_of(first);
    page.first_free = first;
    for (NodeSlot i = 0; i < kPageNodes; ++i) page.nodes[i].next_sibling = first + i + 1;
    page.nodes.back().next_sibling = kNoNode;
    link(page);
  }
  void link(Page& page) {
    page.previous = nullptr;
    page.next = with_room_;
    if (with_room_ != nullptr) with_room_->previous = &page;
    with_room_ = &page;
  }
  void unlink(Page& page) {
    (page.previous == nullptr ? with_room_ : page.previous->next) = page.next;
    if (page.next != nullptr) page.next->previous = page.previous;
    page.next = page.previous = nullptr;
  }

  [[nodiscard]] static Annex& stored_annex(const Node& node) {
    return *std::launder(reinterpret_cast<Annex*>(node.blob - sizeof(Annex)));
  }

  BlobArena blobs_;
  std::vector<std::unique_ptr<Page>> pages_;
  std::vector<uint32_t> vacant_;  // places in pages_ without a page
  Page* with_room_ = nullptr;     // the first of them, in no order
};

}  // namespace topod::state
