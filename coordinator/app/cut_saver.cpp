#include "coordinator/app/cut_saver.hpp"

#include "coordinator/log/saved_state.hpp"

#include <utility>

namespace concordat::app {

void CutSaver::save(const core::Reply& reply, std::uint64_t term, std::vector<log::Member> members,
                    const std::filesystem::path& directory, api::Gateway::Saved done) {
    const auto* cut = std::get_if<core::CutReply>(&reply);
    if (cut == nullptr) {
        done(std::unexpected("this node has no state of the cut. The leader keeps it for a minute "
                             "after it has confirmed a cut with \"save\""));
    } else if (is_busy_.exchange(true)) {
        done(std::unexpected("this node is writing the state of a cut: ask again in a moment"));
    } else {
        writer_ = std::jthread([this, state = cut->state, term, members = std::move(members),
                                directory, done = std::move(done)] {
            auto file = log::open_as_backup(*state, term, members, directory);
            is_busy_ = false;
            done(std::move(file));
        });
    }
}

} // namespace concordat::app
