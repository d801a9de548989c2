#pragma once

// Sends a file as the body of an answer, in pieces, as fast as the reader takes them.
//
// Threading: any thread; the file is read on the io thread of the request. Ownership: the download
// keeps itself alive until the file is sent or the reader has gone; threads must outlive it.

#include "participant-sdk/base/transport/io_threads.hpp"
#include "participant-sdk/base/transport/server.hpp"

#include <cstddef>
#include <fstream>

namespace concordat::api {

void send_file(transport::IoThreads& threads, std::size_t io_thread, std::ifstream file,
               transport::Responder responder);

} // namespace concordat::api
