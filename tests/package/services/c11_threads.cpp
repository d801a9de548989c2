// The C11 thread functions that librdkafka calls, on top of those of POSIX.
//
// glibc's own versions bypass ThreadSanitizer, which then crashes in threads that it has not seen
// start. A program that uses the inbox links this file when it is built with that sanitizer.

#include <pthread.h>
#include <threads.h>

#include <bit>
#include <cerrno>
#include <cstdint>
#include <memory>

namespace {

struct Start {
    thrd_start_t function;
    void* argument;
};

void* run_thread(void* given) {
    const std::unique_ptr<Start> start(static_cast<Start*>(given));
    return std::bit_cast<void*>(std::intptr_t{start->function(start->argument)});
}

int status_of(int error) {
    if (error == ETIMEDOUT) {
        return thrd_timedout;
    }
    return error == 0 ? thrd_success : thrd_error;
}

// In glibc they are the same objects.
pthread_mutex_t* posix(mtx_t* mutex) {
    return reinterpret_cast<pthread_mutex_t*>(mutex);
}
pthread_cond_t* posix(cnd_t* condition) {
    return reinterpret_cast<pthread_cond_t*>(condition);
}

} // namespace

// NOLINTBEGIN(readability-inconsistent-declaration-parameter-name): those of glibc are reserved
extern "C" {

int thrd_create(thrd_t* thread, thrd_start_t function, void* argument) {
    return status_of(pthread_create(thread, nullptr, run_thread, new Start{function, argument}));
}
int thrd_join(thrd_t thread, int* result) {
    void* returned = nullptr;
    const int error = pthread_join(thread, &returned);
    if (result != nullptr) {
        *result = static_cast<int>(std::bit_cast<std::intptr_t>(returned));
    }
    return status_of(error);
}
void call_once(once_flag* flag, void (*function)()) {
    pthread_once(reinterpret_cast<pthread_once_t*>(flag), function);
}

int mtx_init(mtx_t* mutex, int type) {
    pthread_mutexattr_t attributes;
    pthread_mutexattr_init(&attributes);
    pthread_mutexattr_settype(&attributes, (type & mtx_recursive) != 0 ? PTHREAD_MUTEX_RECURSIVE
                                                                       : PTHREAD_MUTEX_NORMAL);
    return status_of(pthread_mutex_init(posix(mutex), &attributes));
}
int mtx_lock(mtx_t* mutex) {
    return status_of(pthread_mutex_lock(posix(mutex)));
}
int mtx_unlock(mtx_t* mutex) {
    return status_of(pthread_mutex_unlock(posix(mutex)));
}
void mtx_destroy(mtx_t* mutex) {
    pthread_mutex_destroy(posix(mutex));
}

int cnd_init(cnd_t* condition) {
    return status_of(pthread_cond_init(posix(condition), nullptr));
}
int cnd_signal(cnd_t* condition) {
    return status_of(pthread_cond_signal(posix(condition)));
}
int cnd_broadcast(cnd_t* condition) {
    return status_of(pthread_cond_broadcast(posix(condition)));
}
int cnd_wait(cnd_t* condition, mtx_t* mutex) {
    return status_of(pthread_cond_wait(posix(condition), posix(mutex)));
}
int cnd_timedwait(cnd_t* condition, mtx_t* mutex, const timespec* until) {
    return status_of(pthread_cond_timedwait(posix(condition), posix(mutex), until));
}
void cnd_destroy(cnd_t* condition) {
    pthread_cond_destroy(posix(condition));
}

} // extern "C"
// NOLINTEND(readability-inconsistent-declaration-parameter-name)
