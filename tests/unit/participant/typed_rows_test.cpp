#include <concordat/typed_rows.hpp>

#include <gtest/gtest.h>

namespace concordat {
namespace {

struct Shelf {
    std::string sku;
    int left = 0;
};
NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE(Shelf, sku, left)

template <class... Columns>
std::string misfit_of(const std::optional<std::string>& cell) {
    try {
        static_cast<void>(rows_as<Columns...>({.rows = {{cell}}, .columns = {"price"}}));
        return "it fits";
    } catch (const pqxx::conversion_error& error) {
        return error.what();
    }
}

// Purpose: each column becomes the type at its position.
TEST(TypedRows, are_values_tuples_or_structs) {
    const StatementResult result{.rows = {{"lamp", "-3", "t", std::nullopt, "1.5"}}};
    EXPECT_EQ((row_as<std::string, long, bool, std::optional<int>, double>(result)),
              std::tuple(std::string("lamp"), -3L, true, std::optional<int>(), 1.5));
    EXPECT_EQ(rows_as<Shelf>({.rows = {{R"({"sku": "desk", "left": 2})"}}}).at(0).left, 2);
    EXPECT_EQ(row_as<bool>({.rows = {{"f"}}}), false);
    EXPECT_EQ(row_as<int>({}), std::nullopt);
    EXPECT_THROW(static_cast<void>(row_as<int>({.rows = {{"1"}, {"2"}}})), pqxx::unexpected_rows);
}

// Purpose: no value is rounded, wrapped or made up.
TEST(TypedRows, name_the_column_that_does_not_fit) {
    for (const std::string& error :
         {misfit_of<long>("1.5"), misfit_of<int>("5000000000"), misfit_of<unsigned>("-1"),
          misfit_of<std::string>(std::nullopt), misfit_of<bool>("1"), misfit_of<Shelf>("lamp"),
          misfit_of<std::optional<int>>(""), misfit_of<Shelf>(R"({"sku": "a", "left": 1.9})")}) {
        EXPECT_TRUE(error.starts_with("column 1 (price) does not fit")) << error;
    }
    EXPECT_EQ((misfit_of<int, int>("1")), "the number of columns is 1, but that of types is 2");
}

// Purpose: released programs bind the two members that a result had then.
TEST(TypedRows, a_result_still_binds_to_two_names) {
    StatementResult result{1, {{"a"}}};
    auto& [count, cells] = result;
    count = 2;
    const auto [copied, same] = result;
    auto [moved, none] = StatementResult{3};
    EXPECT_EQ(std::tuple(copied, same, moved, none.size()), std::tuple(2U, cells, 3U, 0U));
}

} // namespace
} // namespace concordat
