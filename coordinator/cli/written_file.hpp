#pragma once

// Files that commands write for people: whole or not at all, and on the disk when the command ends.
//
// Threading: one thread. Errors: false, and errno says why.

#include <sys/types.h>

#include <filesystem>
#include <string>

namespace concordat::cli {

/// Replaces the file that is there; nobody reads half of it. A link stays, and the file behind it
/// is replaced. What is no plain file stays as well: a pipe or a device gets the text.
[[nodiscard]] bool write_whole_file(const std::filesystem::path& file, const std::string& text,
                                    mode_t mode);
/// Gives a written file a second name. Fails if that exists, or if there are no hard links.
[[nodiscard]] bool link_whole_file(const std::filesystem::path& file,
                                   const std::filesystem::path& name);
/// False if write_whole_file() would write into a descriptor of this process, a pipe or a device.
[[nodiscard]] bool is_replaced_when_written(const std::filesystem::path& file);

} // namespace concordat::cli
