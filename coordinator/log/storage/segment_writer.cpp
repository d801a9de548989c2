#include "coordinator/log/storage/segment_writer.hpp"

#include <algorithm>
#include <cerrno>
#include <span>
#include <string>
#include <vector>

namespace concordat::log {
namespace {

/// The first sync of allocated space also writes metadata of the file system, which is a further
/// trip to the disk. Zeros are therefore written ahead, and one sync pays for a whole stretch.
constexpr std::uint64_t stretch_bytes = 128UL << 10;

/// Reading finds what the system remembers, also where writing it to the disk has failed. A sync
/// would not try that again.
IoResult<void> write_again(File& file, std::uint64_t from, std::uint64_t to) {
    constexpr std::uint64_t most_bytes = 1UL << 20;
    std::vector<char> buffer(std::min(most_bytes, to - std::min(from, to)));
    IoResult<void> result;
    while (result && from < to) {
        const auto count = file.read_at(
            from, std::span{buffer}.first(std::min<std::uint64_t>(buffer.size(), to - from)));
        if (!count) {
            return std::unexpected(count.error());
        }
        if (*count == 0) {
            return std::unexpected(IoError{EIO, "a segment became shorter while it was opened"});
        }
        result = file.write_at(from, {buffer.data(), *count});
        from += *count;
    }
    return result;
}

} // namespace

IoResult<SegmentWriter> SegmentWriter::create(FileSystem& files, const FileSystem::Path& directory,
                                              const SegmentHeader& header, std::uint64_t capacity) {
    const FileSystem::Path path = directory / segment_name(header.sequence);
    auto file = files.open(path);
    if (!file) {
        return std::unexpected(file.error());
    }
    const auto made =
        in_order([&] { return (*file)->truncate(0); }, [&] { return (*file)->allocate(capacity); },
                 [&] { return (*file)->write_at(0, encode_segment_header(header)); },
                 [&] { return (*file)->sync(); }, [&] { return files.sync_directory(directory); });
    if (!made) {
        static_cast<void>(files.remove(path)); // gives reserved space back; the error stands anyway
        return std::unexpected(made.error());
    }
    return SegmentWriter{std::move(*file), header, segment_header_bytes, capacity};
}

IoResult<SegmentWriter> SegmentWriter::resume(FileSystem& files, const FileSystem::Path& directory,
                                              const SegmentHeader& header, std::uint64_t synced,
                                              std::uint64_t offset, std::uint64_t capacity) {
    auto file = files.open(directory / segment_name(header.sequence));
    if (!file) {
        return std::unexpected(file.error());
    }
    const auto settled = in_order([&] { return (*file)->truncate(offset); },
                                  [&] { return write_again(**file, synced, offset); });
    if (!settled) {
        return std::unexpected(settled.error());
    }
    // Without space the segment is full; the next append asks for a new one.
    const bool has_space = capacity > offset && (*file)->allocate(capacity).has_value();
    if (const auto done = (*file)->sync(); !done) {
        return std::unexpected(done.error());
    }
    return SegmentWriter{std::move(*file), header, offset, has_space ? capacity : offset};
}

IoResult<void> SegmentWriter::write(std::string_view records) {
    auto written = file_->write_at(offset_, records);
    const std::uint64_t stretch_before = offset_ / stretch_bytes;
    offset_ += records.size();
    if (written && offset_ / stretch_bytes != stretch_before) {
        const std::uint64_t rest = std::min(room(), stretch_bytes - offset_ % stretch_bytes);
        written = file_->write_at(offset_, std::string(rest, '\0'));
    }
    return written;
}

void SegmentWriter::take_back(std::uint64_t bytes) {
    offset_ -= bytes;
}

IoResult<void> SegmentWriter::sync() {
    return file_->sync();
}

IoResult<void> SegmentWriter::seal() {
    capacity_ = offset_;
    return in_order([&] { return file_->truncate(offset_); }, [&] { return file_->sync(); });
}

} // namespace concordat::log
