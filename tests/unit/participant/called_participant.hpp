#pragma once

// A participant with a secret file, for tests that call it as a coordinator would.

#include <concordat/participant.hpp>

#include <gtest/gtest.h>
#include <unistd.h>

#include <cstdio>
#include <fstream>
#include <string>
#include <utility>

namespace concordat::testing {

inline std::pair<std::string, std::string> as_coordinator() {
    return {"Authorization", "Bearer the secret of the tests"};
}

inline std::string secret_file() {
    static const struct File {
        File() { std::ofstream(path) << "the secret of the tests\n"; }
        ~File() { std::remove(path.c_str()); }
        const std::string path = ::testing::TempDir() + "secret-" + std::to_string(getpid());
    } file;
    return file.path;
}

/// call() and call_async() add the secret to the request.
class CalledParticipant : public Participant {
public:
    CalledParticipant(std::shared_ptr<Resource> resource, ParticipantOptions options)
        : Participant(std::move(resource), with_file(std::move(options))) {}

    HttpResponse call(HttpRequest request) {
        request.headers.push_back(as_coordinator());
        return handle(request);
    }
    void call_async(HttpRequest request, std::function<void(HttpResponse)> answer) {
        request.headers.push_back(as_coordinator());
        handle_async(std::move(request), std::move(answer));
    }

private:
    static ParticipantOptions with_file(ParticipantOptions options) {
        options.secret_file = secret_file();
        return options;
    }
};

} // namespace concordat::testing
