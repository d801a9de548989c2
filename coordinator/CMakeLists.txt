# Each folder declares its own targets; see cmake/ConcordatTargets.cmake for the functions they use.
concordat_add_existing_subdirectories(core log calls api kubernetes app cli)
