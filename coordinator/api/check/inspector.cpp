#include "coordinator/api/check/inspector.hpp"

#include "coordinator/api/check/rules.hpp"
#include "coordinator/api/groups/courier.hpp"
#include "participant-sdk/base/transport/uri.hpp"

#include <filesystem>
#include <fstream>
#include <map>
#include <utility>
#include <variant>

namespace concordat::api::check {
namespace {

/// Services answer within four seconds.
constexpr std::chrono::milliseconds time_for_facts{4'500};
constexpr std::size_t max_inspections = 4;

transport::ClientOptions options_for_members(const ApiOptions& options) {
    transport::ClientOptions out;
    out.keeps_connections = false;
    out.tls = options.tls;
    return out;
}

transport::OutboundRequest request_for_facts(std::string target) {
    transport::OutboundRequest request;
    request.method = "GET";
    request.target = std::move(target);
    request.timeout = time_for_facts;
    return request;
}

/// A restored group must not call a service that may belong to the original.
std::vector<Service> services_in(const core::ParticipantsReply& registry) {
    std::map<std::tuple<std::string, std::string, bool>, Service> by_place;
    for (const auto& item : registry.items) {
        const core::ParticipantDefinition& definition = item.second;
        if (!definition.plain) {
            by_place[{definition.base_url, definition.tls_name, definition.awaited}]
                .participants.push_back(item);
        }
    }
    std::vector<Service> services;
    services.reserve(by_place.size());
    for (auto& [place, service] : by_place) {
        services.push_back(std::move(service));
    }
    return services;
}

/// The nodes come first, because probe_list() may have to leave out the last probes.
std::vector<Probe> probes_of(const std::vector<std::string>& nodes,
                             const std::vector<Service>& services) {
    std::vector<Probe> probes;
    probes.reserve(nodes.size() + services.size());
    for (const std::string& node : nodes) {
        probes.push_back({node.substr(0, node.rfind("/v1/g/")) + "/livez", nullptr});
    }
    for (const Service& service : services) {
        const core::ParticipantDefinition& definition = service.participants.front().second;
        const std::string& url = definition.base_url;
        if (!definition.awaited) {
            // Gateways pass this path on, and every library answers it with 404 at no cost.
            probes.push_back(
                {url.substr(0, url.find_last_not_of('/') + 1) + "/v1/branches/probe", &service});
        }
    }
    return probes;
}

/// The value of the header Concordat-Probe. Many servers reject more than 8 KiB of headers.
std::string probe_list(const std::vector<Probe>& probes, const Service& asked) {
    constexpr std::size_t longest_header = 4000;
    std::string list;
    for (const Probe& probe : probes) {
        if (probe.peer != &asked && list.size() + probe.url.size() < longest_header) {
            list += (list.empty() ? "" : " ") + probe.url;
        }
    }
    return list;
}

} // namespace

/// One check. All its members run on the first io thread. Each open question keeps it alive.
class Inspector::Inspection : public std::enable_shared_from_this<Inspection> {
public:
    Inspection(std::shared_ptr<Inspector> inspector, Done done)
        : inspector_(std::move(inspector)),
          options_(inspector_->options()),
          done_(std::move(done)),
          seen_{.at =
                    std::chrono::floor<std::chrono::milliseconds>(std::chrono::system_clock::now()),
                .cluster = inspector_->gateway_.cluster()} {}

    void begin() {
        if (const auto list = inspector_->gateway_.groups()) {
            ask_groups(*list);
        }
        ++open_;
        ask_core<core::ParticipantsReply>(core::ListParticipantsRequest{.with_health = true},
                                          [this](core::ParticipantsReply& reply) {
                                              seen_.registry = std::move(reply);
                                              ask_services();
                                          });
        ask_core<core::WaitsReply>(core::ListWaitsRequest{},
                                   [this](auto& reply) { seen_.waits = std::move(reply); });
        core::ListRequest committing;
        committing.state = core::TransactionState::committing;
        committing.older_than = late_commit;
        committing.limit = core::max_page;
        ask_core<core::TransactionPage>(committing,
                                        [this](auto& page) { seen_.committing = std::move(page); });
        core::ListRequest needing_help;
        needing_help.needs_help = true;
        needing_help.limit = 1;
        ask_core<core::TransactionPage>(
            needing_help, [this](auto& page) { seen_.needing_help = std::move(page); });
        ask_core<core::RestorePointReply>(core::GetRestorePointRequest{}, [this](auto& reply) {
            seen_.restore_point = std::move(reply.point);
        });
        ask_nodes();
        close_question();
    }

private:
    /// Gives a function for any thread, which passes its argument on to `take` on this one.
    template <class Answer, class Take>
    auto open_question(Take take) {
        ++open_;
        return [self = shared_from_this(), take = std::move(take)](Answer answer) {
            self->inspector_->threads_.post(0, [self, take, kept = std::move(answer)]() mutable {
                take(kept);
                self->close_question();
            });
        };
    }

    void close_question() {
        if (--open_ > 0) {
            return;
        }
        --inspector_->running_;
        if (problem_) {
            done_(std::unexpected(std::move(*problem_)));
            return;
        }
        Report report = judge(seen_, options_);
        {
            const std::lock_guard lock(inspector_->mutex_);
            inspector_->latest_ = report;
            inspector_->term_of_latest_ = seen_.cluster.term;
        }
        done_(std::move(report));
    }

    /// `take` is not called if the core does not find the object.
    template <class Reply, class Take>
    void ask_core(core::ClientRequest request, const Take& take) {
        const auto hear = open_question<core::Reply>([this, take](core::Reply& reply) {
            const auto* rejected = std::get_if<core::Rejected>(&reply);
            if (auto* expected = std::get_if<Reply>(&reply)) {
                take(*expected);
            } else if (rejected == nullptr) {
                problem_.emplace();
            } else if (rejected->code != core::RejectCode::transaction_not_found) {
                problem_ = problem_of(*rejected);
            }
        });
        if (inspector_->is_stopped_ || !inspector_->gateway_.submit(std::move(request), hear)) {
            core::Rejected full;
            full.code = core::RejectCode::overloaded;
            full.limit = core::Limit::queue;
            hear(std::move(full));
        }
    }

    void ask_nodes() {
        for (const NodeView& node : seen_.cluster.nodes) {
            const auto url = transport::parse_base_url(node.api_url);
            if (node.is_self) {
                seen_.nodes[node.id] = inspector_->own_facts();
            } else if (!url) {
                seen_.nodes[node.id] = std::unexpected(
                    Silence{"the leader does not know its URL", "List it in node.members"});
            } else {
                inspector_->members_.send(url->origin,
                                          request_for_facts(url->base_path + "/v1/node/facts"),
                                          open_question<transport::Client::Result>(
                                              [this, id = node.id](const auto& answer) {
                                                  seen_.nodes[id] = read_node_facts(answer);
                                              }));
            }
        }
    }

    /// A node refuses any request that is routed by another list, even one without credentials.
    void ask_groups(const core::GroupList& list) {
        seen_.groups = list.groups.size();
        seen_.listed = list.groups[list.own];
        for (const core::GroupList::Group& group : list.groups) {
            for (const std::string& node : group.urls) {
                const auto url = transport::parse_base_url(node);
                if (!url || &group == &list.groups[list.own]) {
                    continue;
                }
                auto request = request_for_facts(url->base_path + "/livez");
                request.headers.add(groups::group_header, groups::address_of(list, group.name));
                inspector_->members_.send(
                    url->origin, std::move(request),
                    open_question<transport::Client::Result>(
                        [this, name = group.name](const auto& answer) {
                            const auto problem = answer ? read_problem(*answer) : std::nullopt;
                            if (problem && problem->code == kind_of(ProblemCode::not_ready).name) {
                                seen_.groups_with_other_lists.insert(name);
                            }
                        }));
            }
        }
    }

    void ask_services() {
        seen_.services = services_in(seen_.registry);
        if (const auto nodes = inspector_->coordinators_ ? inspector_->coordinators_() : nullptr) {
            seen_.probes = probes_of(*nodes, seen_.services);
        }
        for (Service& service : seen_.services) {
            const auto& [name, definition] = service.participants.front();
            if (definition.awaited) {
                service.facts = std::unexpected(
                    Silence{"it has not registered since the cluster was restored",
                            "Start it with this cluster's nodes: see concordat txn waits"});
                continue;
            }
            auto request = request_for_facts("/v1/branches/facts");
            request.headers.add("Concordat-Probe", probe_list(seen_.probes, service));
            options_.ask(
                name, definition, std::move(request),
                open_question<transport::Client::Result>([this, &service](const auto& answer) {
                    service.facts = read_service_facts(answer, service.participants.front().first);
                    service.certificate = answer ? answer->certificate : std::nullopt;
                    if (service.facts && service.facts->database) {
                        look_up(service.facts->database->old_branches);
                    }
                }));
        }
    }

    void look_up(const std::vector<OldBranch>& branches) {
        for (const OldBranch& branch : branches) {
            if (seen_.old_transactions.try_emplace(branch.xid).second) {
                ask_core<core::TransactionReply>(core::GetRequest{branch.xid, true, {}, {}},
                                                 [this, xid = branch.xid](auto& reply) {
                                                     seen_.old_transactions[xid] =
                                                         std::move(reply.view);
                                                 });
            }
        }
    }

    const std::shared_ptr<Inspector> inspector_;
    const Options options_;
    const Done done_;
    Observations seen_;
    std::size_t open_ = 0;
    std::optional<Problem> problem_;
};

Inspector::Inspector(Gateway& gateway, transport::IoThreads& threads, const ApiOptions& options)
    : gateway_(gateway),
      threads_(threads),
      coordinators_(options.coordinators),
      tls_(options.tls),
      has_access_file_(!options.access.is_open()),
      options_(options.check),
      members_(threads, options_for_members(options)),
      timer_(threads, 0) {}

void Inspector::start() {
    const std::chrono::milliseconds interval = options().interval;
    if (interval.count() == 0) {
        return;
    }
    timer_.start(interval, [weak = weak_from_this()] {
        const auto self = weak.lock();
        if (!self || self->is_stopped_) {
            return;
        }
        if (self->gateway_.cluster().leader_is_serving) {
            self->inspect([](const auto&) {});
        }
        self->start();
    });
}

void Inspector::stop() {
    is_stopped_ = true;
    timer_.cancel();
    members_.stop();
}

void Inspector::inspect(Done done) {
    if (running_++ >= max_inspections) {
        --running_;
        done(std::unexpected(
            Problem{.code = ProblemCode::overloaded, .detail = "too many checks run at once"}));
        return;
    }
    threads_.post(0, [inspection = std::make_shared<Inspection>(
                          shared_from_this(), std::move(done))] { inspection->begin(); });
}

void Inspector::take(const Options& wanted) {
    const std::lock_guard lock(mutex_);
    options_.accepted = wanted.accepted;
    options_.has_spot_checks = wanted.has_spot_checks;
}

Options Inspector::options() const {
    const std::lock_guard lock(mutex_);
    return options_;
}

void Inspector::note_backup() const {
    // If this write is lost, the check only asks for another backup.
    std::ofstream(options().backup_marker) << "This file is rewritten at each backup.\n";
}

NodeFacts Inspector::own_facts() const {
    const std::lock_guard lock(mutex_);
    NodeFacts facts = options_.node;
    facts.has_refused_file = options_.has_refused_file();
    facts.certificate_expires = tls_ && tls_->expires_soon();
    std::error_code missing;
    const auto saved_at = std::filesystem::last_write_time(options_.backup_marker, missing);
    facts.has_recent_backup =
        !missing && std::chrono::file_clock::now() - saved_at <= options_.restore_point_age;
    facts.has_access_file = has_access_file_;
    return facts;
}

std::optional<Report> Inspector::latest() const {
    const ClusterView view = gateway_.cluster();
    const std::lock_guard lock(mutex_);
    return view.leader_is_serving && view.term == term_of_latest_ ? latest_ : std::nullopt;
}

} // namespace concordat::api::check
