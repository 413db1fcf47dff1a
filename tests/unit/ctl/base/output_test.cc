#include "tools/ctl/base/output.h"

#include <gtest/gtest.h>

#include <array>

#include "tools/ctl/base/finding.h"

namespace topod::ctl {
namespace {

Table sample_table() {
  Table table({"NAME", "BYTES", "NOTE"});
  table.right(1);
  table.add({"zürich", "7", Cell("bad\tnews", Colour::kBad)});
  table.add({"a", "1024", ""});
  return table;
}

TEST(Table, ColumnsStandUnderTheirHeadings) {
  EXPECT_EQ(sample_table().as_table(false),
            "NAME    BYTES  NOTE\n"
            "zürich      7  bad\\tnews\n"
            "a        1024\n");
}

TEST(Table, HasColourOnlyWhereItIsWished) {
  EXPECT_EQ(sample_table().as_table(false).find('\x1b'), std::string::npos);
  EXPECT_NE(sample_table().as_table(true).find("\x1b[31mbad"), std::string::npos);
}

TEST(Report, ShowsOnlyTheLatestOfThePastNotesWithOneId) {
  const auto shown = [](bool folds_notes) {
    std::vector<Finding> findings;
    for (const char* where : {"first", "second", "third"}) {
      findings.push_back(
          {Finding::Severity::kNote, where, "it restarted", "", "", "server.stopped"});
      findings.back().is_over = true;
    }
    std::array<char, 1'024> text{};
    std::FILE* const file = fmemopen(text.data(), text.size(), "w");
    Output out(Format::kTable, false, file);
    print_report(out, findings, folds_notes);
    std::fclose(file);
    return std::string(text.data());
  };
  EXPECT_EQ(shown(true),
            "No problems or warnings were found.\nnote    third: it restarted\n"
            "To see 2 more notes like these, add --since -15m.\n");
  EXPECT_TRUE(shown(false).contains("first"));
}

TEST(Table, AsTextIsOneLineARowWithTabsBetween) {
  EXPECT_EQ(sample_table().as_text(), "zürich\t7\tbad\\tnews\na\t1024\t\n");
}

TEST(Table, WithoutRowsIsNothing) { EXPECT_EQ(Table({"NAME"}).as_table(true), ""); }

TEST(Json, OfBytesThatAreNoUtf8CanBePrinted) {
  EXPECT_EQ(json_text(Json("\xff")), "\"\xef\xbf\xbd\"");
}

}  // namespace
}  // namespace topod::ctl
