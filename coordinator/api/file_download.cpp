#include "coordinator/api/file_download.hpp"

#include "participant-sdk/base/transport/timer.hpp"

#include <chrono>
#include <memory>
#include <string>
#include <utility>

namespace concordat::api {
namespace {

constexpr std::size_t piece_bytes = 32UL << 10; ///< half of what a stream holds unsent
constexpr std::chrono::milliseconds pause{1};   ///< while the reader is slower than the disk

class Download : public std::enable_shared_from_this<Download> {
public:
    Download(transport::IoThreads& threads, std::size_t io_thread, std::ifstream file,
             transport::StreamWriter writer)
        : timer_(threads, io_thread), file_(std::move(file)), writer_(std::move(writer)) {}

    void go_on() {
        using Taken = transport::StreamWriter::Result;
        for (Taken result = Taken::accepted; result == Taken::accepted;) {
            if (piece_.empty() && !read()) {
                writer_.close();
                return;
            }
            result = writer_.write(piece_);
            if (result == Taken::accepted) {
                piece_.clear();
            } else if (result == Taken::full) {
                timer_.start(pause, [self = shared_from_this()] { self->go_on(); });
            }
        }
    }

private:
    bool read() {
        piece_.resize(piece_bytes);
        file_.read(piece_.data(), static_cast<std::streamsize>(piece_.size()));
        piece_.resize(static_cast<std::size_t>(file_.gcount()));
        return !piece_.empty();
    }

    transport::Timer timer_;
    std::ifstream file_;
    transport::StreamWriter writer_;
    std::string piece_;
};

} // namespace

void send_file(transport::IoThreads& threads, std::size_t io_thread, std::ifstream file,
               transport::Responder responder) {
    transport::Response head;
    head.content_type = "application/octet-stream";
    const auto download = std::make_shared<Download>(threads, io_thread, std::move(file),
                                                     responder.stream(std::move(head)));
    threads.post(io_thread, [download] { download->go_on(); });
}

} // namespace concordat::api
