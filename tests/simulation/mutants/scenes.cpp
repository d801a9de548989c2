#include "tests/simulation/mutants/scenes.hpp"

#include "tests/unit/core/lock_history.hpp"

#include <algorithm>

namespace concordat::mutants {

bool Mutant::expects(const std::string& violation) const {
    return std::ranges::any_of(
        caught_by, [&](const std::string& text) { return violation.starts_with(text); });
}

void run_locks(std::uint64_t seed) {
    core::LockHistory{seed}.run();
}

void run_scene(Scene scene, std::uint64_t seed) {
    switch (scene) {
    case Scene::world:
        run_world(seed);
        return;
    case Scene::group:
        run_group(seed);
        return;
    case Scene::disk:
        run_disk(seed);
        return;
    case Scene::core:
        run_core(seed);
        return;
    case Scene::quorum:
        run_quorum(seed);
        return;
    case Scene::restore:
        run_restore(seed);
        return;
    case Scene::locks:
        run_locks(seed);
        return;
    case Scene::plain:
        run_plain(seed);
        return;
    case Scene::cuts:
        run_cuts(seed);
        return;
    case Scene::histories:
        run_histories(seed);
        return;
    case Scene::operators:
        run_operators(seed);
        return;
    case Scene::sale:
        run_sale(seed);
        return;
    case Scene::steps:
        run_steps(seed);
        return;
    case Scene::tickets:
        run_tickets(seed);
        return;
    }
}

const char* name_of(Scene scene) {
    switch (scene) {
    case Scene::world:
        return "world";
    case Scene::group:
        return "group";
    case Scene::disk:
        return "disk";
    case Scene::core:
        return "core";
    case Scene::quorum:
        return "quorum";
    case Scene::restore:
        return "restore";
    case Scene::locks:
        return "locks";
    case Scene::plain:
        return "plain";
    case Scene::cuts:
        return "cuts";
    case Scene::histories:
        return "histories";
    case Scene::operators:
        return "operators";
    case Scene::sale:
        return "sale";
    case Scene::steps:
        return "steps";
    case Scene::tickets:
        return "tickets";
    }
    return "?";
}

} // namespace concordat::mutants
