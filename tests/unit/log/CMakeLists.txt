concordat_add_test(
    log_unit_test
    SOURCES
        backup_age_test.cpp
        codec_test.cpp
        consensus_cluster.cpp
        consensus_histories_test.cpp
        consensus_members_test.cpp
        consensus_simulation_test.cpp
        consensus_trap_test.cpp
        founding_test.cpp
        libraft_conformance_test.cpp
        membership_test.cpp
        memory_file_system.cpp
        node_log_group_test.cpp
        node_log_single_test.cpp
        old_disk_test.cpp
        other_groups_test.cpp
        peer_encryption_test.cpp
        peer_transport_test.cpp
        replica_snapshot_test.cpp
        shared_sync_test.cpp
        snapshot_codec_test.cpp
        snapshot_thread_test.cpp
        storage_damage_test.cpp
        storage_test.cpp
    PRIVATE concordat::log concordat::core concordat_certificates concordat_dep::raft concordat_dep::fmt
    LABEL unit)
