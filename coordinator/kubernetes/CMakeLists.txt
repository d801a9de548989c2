# What a node asks of the Kubernetes around it.

concordat_add_library(
    concordat_kubernetes
    SOURCES stateful_set.cpp stateful_set_client.cpp
    SMALL "."
    PUBLIC concordat_transport
    PRIVATE concordat_wire concordat_dep::fmt concordat_dep::json)
