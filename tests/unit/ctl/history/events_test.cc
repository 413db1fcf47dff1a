#include "tools/ctl/history/events.h"

#include <gtest/gtest.h>

#include <random>

#include "tools/ctl/history/undo.h"

namespace topod::ctl {
namespace {

std::vector<PlacedChange> random_placed_changes(std::mt19937& random) {
  const std::vector<std::string> paths = {"keyspaces/a",
                                          "keyspaces/a/Keyspace",
                                          "keyspaces/a/VSchema",
                                          "keyspaces/a/SrvKeyspace",
                                          "keyspaces/a/shards/0/Shard",
                                          "keyspaces/a/shards/0/ShardReplication",
                                          "tablets/t/Tablet",
                                          "RoutingRules",
                                          "SrvVSchema",
                                          "note"};
  std::vector<PlacedChange> changes;
  PlacedChange change;
  for (int i = 1; i <= 100; ++i) {
    if (i == 1 || random() % 4 != 0) {  // otherwise the transaction continues
      change.ensemble = random() % 2 == 0 ? "global" : "zone1";
      change.zxid = Zxid(i);
      change.at_ms += static_cast<int64_t>(random() % 2'000);
      change.identities = {random() % 2 == 0 ? "sasl:one" : "sasl:other"};
    }
    const auto image = std::make_shared<ZnodeImage>();
    image->path = "/" + change.ensemble + "/" + paths[random() % paths.size()];
    image->data = std::string(random() % 3, static_cast<char>(random()));
    const auto operation = random() % 3;
    change.before = operation == 0 ? nullptr : image;
    change.after = operation == 1 ? nullptr : image;
    changes.push_back(change);
  }
  return changes;
}

TEST(HistoryEvents, ThePrintedZxidsSelectExactlyTheChangesOfTheirEvent) {
  const VitessRoots roots{{{"", "/global", "global"}, {"zone1", "/zone1", "zone1"}}};
  for (unsigned seed = 0; seed < 200; ++seed) {
    std::mt19937 random(seed);
    const std::vector<PlacedChange> changes = random_placed_changes(random);
    for (const HistoryEvent& event : group_changes(roots, changes)) {
      auto typed = parse_selection(selection_text(event.selection));
      ASSERT_TRUE(typed) << "seed " << seed;
      std::vector<size_t> selected;
      for (size_t i = 0; i < changes.size(); ++i) {
        const UndoRequest request{{"/", true, false, event.by}, (*typed)[changes[i].ensemble]};
        if (request.selects(changes[i])) selected.push_back(i);
      }
      ASSERT_EQ(selected, event.changes) << "seed " << seed;
    }
  }
}

TEST(HistoryEvents, ARandomSelectionIsRefusedOrCanBePrintedAndReadAgain) {
  const std::vector<std::string> pieces = {
      "0x1", "2", "..", ".", "@", "@a", ",", "-", "0x7fffffffffffffff"};
  for (unsigned seed = 0; seed < 20'000; ++seed) {
    std::mt19937 random(seed);
    std::string text;
    for (auto count = random() % 8; count > 0; --count) text += pieces[random() % pieces.size()];
    const auto printed = parse_selection(text).map(selection_text);
    if (!printed) continue;
    ASSERT_EQ(parse_selection(*printed).map(selection_text).value_or(""), *printed) << text;
  }
}

}  // namespace
}  // namespace topod::ctl
