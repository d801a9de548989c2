# coordinator/log/consensus writes libraft's own fields, so only the version that it was read against will do.
# It must be built without assertions, as Debian's is, because the engine starts without its term.
# The shared library does not tell its version, and an update of the system could replace it.
pkg_check_modules(CONCORDAT_RAFT REQUIRED "raft=0.22.1")
find_library(CONCORDAT_RAFT_ARCHIVE libraft.a PATHS "${CONCORDAT_RAFT_LIBDIR}" NO_DEFAULT_PATH REQUIRED)
concordat_dependency(raft "${CONCORDAT_RAFT_ARCHIVE}")
target_include_directories(concordat_dep::raft INTERFACE ${CONCORDAT_RAFT_INCLUDE_DIRS})
