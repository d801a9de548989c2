#pragma once

// The seeded bugs, and where each is hunted: a scene runs the real code from a seed and throws as
// soon as one of its checks is broken. Without a mutant every seed of every scene is clean.
//
// Threading: none. A mutant may end the process or never return: each is run in a process of its
// own.

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

namespace concordat::mutants {

enum class Scene : std::uint8_t {
    world,     ///< the whole system, tests/simulation
    group,     ///< the consensus engine alone, more nodes and more elections
    disk,      ///< a data directory under power cuts, flipped bits and cut files
    core,      ///< one transaction core, server-made xids, short memory, repeated requests
    quorum,    ///< the SDK's acceptors and proposers of one transaction, any order of messages
    restore,   ///< the whole system, whose group is restored from a saved state and grows from one
               ///< node
    locks,     ///< the table of locks alone, claims inside others, one command after another
    plain,     ///< the whole system with sagas over plain services, also in a restored group
    cuts,      ///< the whole system with cuts, pauses and rechecks, also in a restored group
    histories, ///< the whole system: groups lack records, and addresses move
    operators, ///< the whole system: an old disk returns at once, and second groups arise
    sale,      ///< the whole system: all clients want one row
    steps,     ///< the whole system: steps of sagas share commits
    tickets    ///< the whole system: transactions call each service several times
};
inline constexpr Scene scenes[] = {Scene::world,  Scene::group,     Scene::disk,      Scene::core,
                                   Scene::quorum, Scene::restore,   Scene::locks,     Scene::plain,
                                   Scene::cuts,   Scene::histories, Scene::operators, Scene::sale,
                                   Scene::steps,  Scene::tickets};

struct Mutant {
    int number = 0; ///< what `active` is set to
    std::string name;
    std::string rule;
    std::string breaks;
    Scene scene = Scene::world;
    std::vector<std::string> caught_by; ///< beginnings of the texts that may catch it
    std::uint64_t known_seed = 1;       ///< looked at first
    bool others_ignored = false;        ///< a run that another check ends does not count

    [[nodiscard]] bool expects(const std::string& violation) const;
};

/// Generated from catalogue.py.
[[nodiscard]] const std::vector<Mutant>& all_mutants();

/// One run from one seed; throws a std::exception whose text names the broken check.
void run_scene(Scene scene, std::uint64_t seed);
[[nodiscard]] const char* name_of(Scene scene);

void run_world(std::uint64_t seed);
void run_group(std::uint64_t seed);
void run_disk(std::uint64_t seed);
void run_core(std::uint64_t seed);
void run_quorum(std::uint64_t seed);
void run_restore(std::uint64_t seed);
void run_histories(std::uint64_t seed);
void run_operators(std::uint64_t seed);
void run_locks(std::uint64_t seed);
void run_plain(std::uint64_t seed);
void run_cuts(std::uint64_t seed);
void run_sale(std::uint64_t seed);
void run_steps(std::uint64_t seed);
void run_tickets(std::uint64_t seed);

} // namespace concordat::mutants
