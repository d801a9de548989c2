#include "coordinator/api/cluster/current_state.hpp"

#include "coordinator/api/api.hpp"
#include "participant-sdk/base/transport/timer.hpp"

#include <nlohmann/json.hpp>

#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>
#include <random>
#include <utility>

namespace concordat::api {
namespace {

constexpr std::chrono::seconds confirmation_timeout{10};
constexpr std::chrono::milliseconds poll_interval{25}; ///< a busy node renews its view in 20 ms

struct LeaderPosition {
    std::uint64_t term = 0;
    std::uint64_t applied = 0;
};

/// Nothing unless a serving leader has answered.
std::optional<LeaderPosition> position_in(const transport::Response& cluster) {
    try {
        const auto node = nlohmann::json::parse(cluster.body);
        const LeaderPosition position{node.at("term"), node.at("applied_index")};
        return node.value("serving", false) ? std::optional(position) : std::nullopt;
    } catch (const nlohmann::json::exception&) {
        return std::nullopt;
    }
}

/// A leader commits no entry for the read of a finished transaction, so the xid must be unused.
std::string target_of_unused_xid() {
    std::random_device device;
    return "/v1/transactions/backup-" + std::to_string(device()) + "-" + std::to_string(device());
}

class Confirmation : public std::enable_shared_from_this<Confirmation> {
public:
    Confirmation(Api& api, ExchangePtr exchange, std::function<void(std::string)> done)
        : api_(api.shared_from_this()),
          exchange_(std::move(exchange)),
          done_(std::move(done)),
          deadline_(api.threads(), exchange_->io_thread),
          pause_(api.threads(), exchange_->io_thread) {}

    void begin() {
        deadline_.start(confirmation_timeout,
                        [self = shared_from_this()] { self->end(self->why_late_); });
        read();
    }

private:
    using Step = void (Confirmation::*)(const transport::Response&);

    [[nodiscard]] ExchangePtr request_for(std::string target, Step next) {
        auto inner = std::make_shared<Exchange>();
        inner->request = exchange_->request; // with the caller's credentials
        inner->request.target = std::move(target);
        inner->request.headers.remove("Prefer");
        if (const auto& list = exchange_->groups) { // the leader must not search the other groups
            inner->request.headers.set(groups::group_header, list->groups[list->own].name);
        }
        RouteMatch match = match_route("GET", inner->request.path());
        inner->route = match.route;
        inner->parameter = std::move(match.parameter);
        inner->caller = exchange_->caller;
        inner->io_thread = exchange_->io_thread;
        inner->started = std::chrono::steady_clock::now();
        inner->on_answer = [self = shared_from_this(), next](transport::Response response) {
            self->api_->threads().post(self->exchange_->io_thread,
                                       [self, next, answer = std::move(response)] {
                                           if (self->done_) {
                                               ((*self).*next)(answer);
                                           }
                                       });
        };
        return inner;
    }

    void read() {
        const ExchangePtr inner = request_for(target_of_unused_xid(), &Confirmation::ask_position);
        inner->route->handler(*api_, inner);
    }

    void ask_position(const transport::Response& answer) {
        const auto problem = read_problem(answer);
        if (!problem || problem->code != kind_of(ProblemCode::transaction_not_found).name) {
            end("no leader with a majority has confirmed the state (" +
                (problem ? problem->code : std::to_string(answer.status)) + ")");
            return;
        }
        const ExchangePtr inner = request_for("/v1/cluster", &Confirmation::compare_position);
        if (!api_->forward_if_possible(inner)) {
            inner->route->handler(*api_, inner);
        }
    }

    void compare_position(const transport::Response& cluster) {
        const auto now = position_in(cluster);
        if (now && before_ && now->term == before_->term && now->applied > before_->applied) {
            catch_up(now->applied);
            return;
        }
        before_ = now;
        pause_.start(poll_interval, [self = shared_from_this()] { self->read(); });
    }

    void catch_up(std::uint64_t index) {
        const std::uint64_t applied = api_->gateway.cluster().applied_index.value();
        if (applied >= index) {
            end({});
            return;
        }
        why_late_ = "this node has applied entry " + std::to_string(applied) +
                    ", and the leader entry " + std::to_string(index);
        pause_.start(poll_interval, [self = shared_from_this(), index] { self->catch_up(index); });
    }

    void end(std::string why_not) {
        deadline_.cancel();
        pause_.cancel();
        std::exchange(done_, nullptr)(std::move(why_not));
    }

    const std::shared_ptr<Api> api_;
    const ExchangePtr exchange_;
    std::function<void(std::string)> done_; ///< null after the end
    transport::Timer deadline_;
    transport::Timer pause_;
    std::optional<LeaderPosition> before_;
    std::string why_late_ = "no leader with a majority has confirmed the state in time";
};

} // namespace

void wait_until_current(Api& api, const ExchangePtr& exchange,
                        std::function<void(std::string why_not)> done) {
    const ClusterView view = api.gateway.cluster();
    if (!view.waits_for.empty()) {
        done(view.waits_for);
    } else if (view.has_left) {
        done("this node was removed from the cluster");
    } else if (!view.replayed) {
        done("the log is being replayed");
    } else {
        std::make_shared<Confirmation>(api, exchange, std::move(done))->begin();
    }
}

} // namespace concordat::api
