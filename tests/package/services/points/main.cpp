// points: a participant with a reservation.

#include "points.hpp"

#include <concordat/service.hpp>

int main(int argc, char** argv) {
    return concordat::Service({.name = "points", .tables = points::tables})
        .reserve(points::work())
        .run(argc, argv);
}
