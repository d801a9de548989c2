// bin/PROGRAM of the archive for any Linux: starts libexec/PROGRAM with the archive's libraries.
//
// The archive has its own glibc, so only its own loader can start the programs. The launcher is
// linked statically and replaces itself by that loader. It sets no LD_LIBRARY_PATH, because the
// commands of `concordat lock run` would inherit it.

#include <sys/auxv.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <climits>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <span>
#include <string>
#include <vector>

namespace {

constexpr int cannot_execute = 126; // as in a shell

// Each distribution keeps its certificate authorities in one of these files.
constexpr std::array authority_files{
    "/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem", // Fedora, RHEL, Amazon Linux
    "/etc/ssl/certs/ca-certificates.crt",                // Debian, Ubuntu, Arch, Alpine, NixOS
    "/etc/pki/tls/certs/ca-bundle.crt",
    "/etc/ssl/ca-bundle.pem", // SUSE
    "/etc/ssl/cert.pem",
};

// Debian's OpenSSL looks only in Debian's folder. A variable that the user has set stays.
void use_system_authorities() {
    for (const char* const file : authority_files) {
        if (::access(file, R_OK) == 0) {
            ::setenv("SSL_CERT_FILE", file, 0);
            return;
        }
    }
}

// Returns the launcher's path without symbolic links, or an empty text. It needs no /proc.
std::string own_path() {
    // NOLINTNEXTLINE(performance-no-int-to-ptr): the kernel passes this pointer as a number
    const auto* const started_as = reinterpret_cast<const char*>(::getauxval(AT_EXECFN));
    std::array<char, PATH_MAX> path{};
    return ::realpath(started_as, path.data()) == nullptr ? "" : path.data();
}

int fail(const std::string& file) {
    (void)std::fprintf(stderr,
                       "concordat: cannot run %s (%s): unpack the whole archive where programs may "
                       "run, and link to its bin/ instead of copying from it\n",
                       file.c_str(), std::strerror(errno));
    return cannot_execute;
}

} // namespace

int main(int argc, char** argv) {
    const std::string path = own_path();
    if (path.empty()) {
        return fail("the launcher");
    }
    const std::string name = path.substr(path.rfind('/') + 1);
    const std::string bin = path.substr(0, path.rfind('/'));
    const std::string home = bin.substr(0, bin.rfind('/'));
    const std::string program = home + "/libexec/" + name;
    // A process takes the name of its file, so each program has its own copy of the loader.
    const std::string loader = home + "/libexec/loader/" + name;
    if (::access(program.c_str(), R_OK) != 0) {
        return fail(program);
    }

    use_system_authorities();
    if (name == "concordat-relay") {
        ::setenv("SASL_PATH", (home + "/lib/sasl2").c_str(), 0); // Kerberos for Kafka
    } else if (name == "concordatd") {
        ::setenv("GCONV_PATH", (home + "/lib/gconv").c_str(), 1); // the charsets of iconv
    }

    // The loader replaces $ORIGIN by the program's folder, whose path may then contain a colon.
    std::vector<const char*> arguments{name.c_str(), "--inhibit-cache", "--library-path",
                                       "$ORIGIN/../lib", program.c_str()};
    const std::span given(argv, static_cast<std::size_t>(argc));
    arguments.insert(arguments.end(), given.begin() + (argc > 0 ? 1 : 0), given.end());
    arguments.push_back(nullptr);
    // NOLINTNEXTLINE(cppcoreguidelines-pro-type-const-cast): execv changes no argument
    ::execv(loader.c_str(), const_cast<char* const*>(arguments.data()));
    return fail(loader);
}
