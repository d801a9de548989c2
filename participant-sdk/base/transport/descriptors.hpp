// Who may use the last file descriptors of the process.
//
// A decision log that cannot open its next file ends the process, so connections stop earlier:
// first those of clients, then calls.
#pragma once

#include <cstdint>

namespace concordat::transport {

// Lets the process open as many files as it is allowed to. For programs, at their start; a library
// must not: select() cannot take descriptors from 1,024 on.
void raise_descriptor_limit() noexcept;

// Keeps a socket from the programs that this process starts. Asio leaves it open for them.
void close_on_exec(int descriptor) noexcept;

enum class DescriptorUse : std::uint8_t { client, call };

// Is this new descriptor one of those kept for others? The system gives the lowest free number, so
// it tells how many are in use. Any thread.
[[nodiscard]] bool is_kept_for_others(int descriptor, DescriptorUse use) noexcept;

} // namespace concordat::transport
