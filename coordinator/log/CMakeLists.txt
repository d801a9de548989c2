# The command line reads saved states too, and links neither protobuf nor libraft.
concordat_add_library(
    concordat_backup_file
    SOURCES backup_file.cpp
    SMALL "."
    PRIVATE concordat::transport concordat_wire concordat_dep::fmt)

concordat_add_library(
    concordat_log
    ALIAS concordat::log
    SOURCES
        backup_age.cpp
        log_inspect.cpp
        node_log.cpp
        node_log_disk.cpp
        node_log_peers.cpp
        saved_state.cpp
        consensus/configuration_entry.cpp
        consensus/consensus.cpp
        consensus/consensus_greeting.cpp
        consensus/consensus_obligations.cpp
        consensus/consensus_receive.cpp
        consensus/founding.cpp
        consensus/membership.cpp
        consensus/other_groups.cpp
        consensus/term_history.cpp
        encoding/command_codec.cpp
        encoding/crc32c.cpp
        encoding/lock_values.cpp
        encoding/snapshot_codec.cpp
        encoding/wire_values.cpp
        peers/peer_codec.cpp
        peers/peer_connection.cpp
        peers/peer_dialling.cpp
        peers/peer_health.cpp
        peers/peer_listening.cpp
        peers/peer_transport.cpp
        replica/own_snapshots.cpp
        replica/replica.cpp
        replica/replica_greetings.cpp
        replica/replica_members.cpp
        replica/replica_neighbours.cpp
        replica/replica_obligations.cpp
        replica/replica_snapshots.cpp
        replica/run_witness.cpp
        replica/sent_snapshots.cpp
        storage/data_files.cpp
        storage/disk_thread.cpp
        storage/file_system.cpp
        storage/identity.cpp
        storage/log_format.cpp
        storage/peer_registry.cpp
        storage/segment_reader.cpp
        storage/segment_writer.cpp
        storage/slot_file.cpp
        storage/snapshot_store.cpp
        storage/snapshot_thread.cpp
        storage/storage.cpp
        storage/storage_opening.cpp
    PUBLIC concordat::core concordat::transport
    PRIVATE concordat_dep::raft concordat_dep::boost concordat_dep::openssl concordat_dep::spdlog
            concordat_dep::fmt concordat_dep::isal concordat_backup_file)
concordat_add_protobuf(concordat_log FILES encoding/command.proto)
