#include "participant-sdk/src/participant/operations.hpp"

#include "participant-sdk/base/failpoint/failpoint.hpp"
#include "participant-sdk/base/tracing/span.hpp"

#include <algorithm>
#include <iterator>
#include <utility>

namespace concordat::participant {

namespace {

// To announce prepares takes a worker and a round trip to the database, which few do not repay.
constexpr std::size_t few = 2;
// A store ends them one after the other, and each may wait for its disk. More at a time would cost
// less still, and make the first ones wait for the last.
constexpr std::size_t commits_at_a_time = 4;
// They wait for the disk once, together.
constexpr std::size_t pre_commits_at_a_time = 16;
// Their statements run one after the other, on one processor of the database.
constexpr std::size_t steps_at_a_time = 16;

bool brings_work(const wire::BranchRequest& order) {
    return order.operation == wire::Operation::prepare
               ? !order.joined
               : order.operation == wire::Operation::commit_one_phase;
}

tracing::Span begin_span(const wire::BranchRequest& order, TraceContext&& trace) {
    const std::string name = tracing::is_on()
                                 ? std::string(name_of(order.operation)) + " " + order.participant
                                 : std::string();
    tracing::Span span(name, tracing::Kind::server, std::move(trace));
    span.set("concordat.xid", order.xid);
    span.set("concordat.branch", order.branch);
    return span;
}

void end_span(tracing::Span& span, const wire::BranchAnswer& answer) {
    span.set("http.response.status_code", answer.status);
    if (answer.vote) {
        span.set("concordat.vote", name_of(*answer.vote));
    }
    if (answer.status != 200) {
        span.fail(answer.reason);
    }
}

} // namespace

Operations::Operations(Resource& resource, Delivery& delivery, Counters& counters,
                       const ParticipantOptions& options)
    : delivery_(delivery),
      counters_(counters),
      retry_after_(options.retry_after),
      has_several_workers_(options.workers > 1),
      keys_(resource.metadata_keys()),
      preparers_(resource, std::max<std::size_t>(1, options.workers), options.max_queued),
      finishers_("finish", std::max<std::size_t>(1, options.workers), options.max_queued),
      voters_("vote", std::max<std::size_t>(1, options.workers / 2), options.max_queued),
      repetitions_(options.max_queued),
      patience_(options.batch_patience) {
    keys_.insert(keys_.end(), options.metadata.begin(), options.metadata.end());
}

void Operations::stop() {
    preparers_.stop();
    voters_.stop();
    finishers_.stop();
    patience_.stop();
}

void Operations::run(wire::BranchRequest&& order, TraceContext&& trace,
                     store::CallHeaders&& headers, const Tell& tell) {
    if (needs_no_run(order, tell)) {
        return;
    }
    Job job{.order = std::move(order),
            .trace = std::move(trace),
            .tell = tell,
            .headers = std::move(headers)};
    if (!hand_over(std::move(job), [this](Job&& its) {
            [[maybe_unused]] const wire::Operation operation = its.order.operation;
            run_now(std::move(its));
            CONCORDAT_FAILPOINT("participant.*.answer.after", name_of(operation));
        })) {
        tell(overloaded());
    }
}

bool Operations::needs_no_run(const wire::BranchRequest& order, const Tell& tell) {
    if (std::string missing =
            brings_work(order) ? store::missing_metadata(keys_, order.metadata, order.participant)
                               : "";
        !missing.empty()) {
        ++counters_.later;
        wire::BranchAnswer answer = not_begun();
        answer.reason = std::move(missing);
        tell(answer);
        return true;
    }
    if (order.operation == wire::Operation::prepare) {
        return repetitions_.join(order, tell);
    }
    repetitions_.forget(order);
    return false;
}

void Operations::run_now(Job&& job, bool is_announced) {
    const bool is_prepare = job.order.operation == wire::Operation::prepare;
    if (is_prepare && !repetitions_.begin(job.order, job.tell)) {
        return;
    }
    wire::BranchRequest about; // the order itself is consumed
    about.xid = job.order.xid;
    about.branch = job.order.branch;
    about.operation = job.order.operation;
    about.epoch = job.order.epoch;
    about.capability = job.order.capability;
    about.use = job.order.use;
    about.metadata = job.order.metadata;
    const bool gets_result = job.order.is_step || job.order.wants_result;
    const store::CallScope call({keys_, {&about, 1}, job.headers});
    wire::BranchAnswer done = run_traced(std::move(job.order), std::move(job.trace), is_announced);
    if (!gets_result) {
        done.result.clear();
    }
    if (is_prepare) {
        if (done.vote == Vote::yes) {
            preparers_.note_prepared(about.xid);
        }
        repetitions_.end(about, done);
    }
    CONCORDAT_FAILPOINT("participant.*.answer.before", name_of(about.operation));
    job.tell(done);
}

// As a part of the trace that the coordinator named.
wire::BranchAnswer Operations::run_traced(wire::BranchRequest&& order, TraceContext&& trace,
                                          bool is_announced) {
    tracing::Span span = begin_span(order, std::move(trace));
    const tracing::Scope scope(span);
    wire::BranchAnswer answer = delivery_.run(std::move(order), is_announced);
    end_span(span, answer);
    return answer;
}

void Operations::run_together(Jobs&& jobs) {
    if (jobs.size() == 1) {
        run_now(std::move(jobs.front()));
        return;
    }
    std::vector<tracing::Span> spans;
    std::vector<wire::BranchRequest> orders;
    for (Job& job : jobs) {
        spans.push_back(begin_span(job.order, std::move(job.trace)));
        orders.push_back(std::move(job.order));
    }
    const store::CallScope call({.keys = keys_, .requests = orders});
    const std::vector<wire::BranchAnswer> answers = delivery_.run_all(orders);
    for (std::size_t at = 0; at < jobs.size(); ++at) {
        end_span(spans[at], answers[at]);
        CONCORDAT_FAILPOINT("participant.*.answer.before", name_of(orders[at].operation));
        jobs[at].tell(answers[at]);
    }
}

void Operations::run_batch(std::vector<wire::BranchRequest>&& orders,
                           std::vector<TraceContext>&& traces, PendingBatch::Answer answer) {
    std::vector<wire::BranchAnswer> placeholders;
    placeholders.reserve(orders.size());
    for (const wire::BranchRequest& order : orders) {
        placeholders.push_back(still_running(order.operation));
    }
    const auto batch =
        std::make_shared<PendingBatch>(std::move(placeholders), not_begun(), std::move(answer));
    // With one worker, a service may rely on each step's commit before the next handler.
    const bool has_groups =
        has_several_workers_ && std::chrono::steady_clock::now() >= groups_paused_until_.load();
    Jobs steps;
    Jobs prepares;
    Jobs commits;
    Jobs pre_commits;
    for (std::size_t index = 0; index < orders.size(); ++index) {
        Job job{
            .order = std::move(orders[index]),
            .trace = std::move(traces[index]),
            .tell = [batch, index](wire::BranchAnswer done) { batch->set(index, std::move(done)); },
            .index = index};
        if (needs_no_run(job.order, job.tell)) {
            static_cast<void>(batch->begin(index)); // it is not dropped, whatever it waits for
        } else if (job.order.operation == wire::Operation::prepare && !job.order.joined) {
            prepares.push_back(std::move(job));
        } else if (has_groups && delivery_.may_share(job.order)) {
            steps.push_back(std::move(job));
        } else if (job.order.operation == wire::Operation::commit) {
            commits.push_back(std::move(job));
        } else if (job.order.operation == wire::Operation::pre_commit) {
            pre_commits.push_back(std::move(job));
        } else {
            submit(batch, std::move(job));
        }
    }
    // An abort may wait too: for its branch's prepare, which waits for a row.
    const bool may_wait_for_lock = commits.size() + pre_commits.size() < orders.size();
    submit_steps(batch, std::move(steps));
    submit_prepares(batch, std::move(prepares));
    submit_together(batch, std::move(commits), commits_at_a_time);
    submit_together(batch, std::move(pre_commits), pre_commits_at_a_time);
    patience_.watch(batch, may_wait_for_lock);
}

void Operations::submit(const BatchPointer& batch, Job&& job, bool is_announced) {
    const std::size_t index = job.index;
    if (!hand_over(std::move(job), [this, batch, is_announced](Job&& its) {
            if (batch->begin(its.index)) {
                run_now(std::move(its), is_announced);
            }
        })) {
        batch->set(index, overloaded());
    }
}

void Operations::submit_steps(const BatchPointer& batch, Jobs&& steps) {
    if (steps.size() == 1) {
        submit(batch, std::move(steps.front()));
        return;
    }
    const std::size_t groups = (steps.size() + steps_at_a_time - 1) / steps_at_a_time;
    for (std::size_t number = 0, at = 0; number < groups; ++number) {
        const std::size_t end = steps.size() * (number + 1) / groups;
        for (const auto group = std::make_shared<StepGroup>(end - at); at < end; ++at) {
            const std::size_t index = steps[at].index;
            if (!hand_over(std::move(steps[at]), [this, batch, group](Job&& its) {
                    batch->begin(its.index) ? run_step(*group, std::move(its)) : group->leave();
                })) {
                group->leave();
                batch->set(index, overloaded());
            }
        }
    }
}

void Operations::run_step(StepGroup& group, Job&& job) {
    tracing::Span span = begin_span(job.order, std::move(job.trace));
    std::unique_ptr<store::BegunStep> begun;
    {
        const store::CallScope call({keys_, {&job.order, 1}});
        const tracing::Scope scope(span);
        begun = delivery_.begin_step(job.order);
    }
    StepGroup::Member member{.step = begun.get()};
    member.finish = [this, job = std::move(job), span = std::move(span),
                     begun = std::move(begun)]() mutable {
        const store::CallScope call({keys_, {&job.order, 1}});
        const tracing::Scope scope(span);
        const wire::BranchAnswer done = delivery_.end_step(*begun);
        end_span(span, done);
        CONCORDAT_FAILPOINT("participant.*.answer.before", name_of(job.order.operation));
        job.tell(done);
    };
    if (member.step->end) {
        group.leave();
        member.finish();
    } else {
        commit_group(group.join(std::move(member)));
    }
}

// A step that is left over may wait for a row, so it gets a worker of its own.
void Operations::commit_group(std::vector<StepGroup::Member> members) {
    if (members.size() > 1) {
        std::vector<store::BegunStep*> steps;
        std::ranges::transform(members, std::back_inserter(steps), &StepGroup::Member::step);
        if (const auto pause = delivery_.commit_together(steps); pause.count() > 0) {
            groups_paused_until_ =
                std::max(groups_paused_until_.load(), std::chrono::steady_clock::now() + pause);
        }
    }
    std::vector<Places::Task> here; // if the queue takes no more
    for (auto& [step, finish] : members) {
        if (step->end || members.size() == 1) {
            finish();
        } else if (!preparers_.submit(step->order.key.xid.value(), std::move(finish))) {
            here.push_back(std::move(finish)); // NOLINT(bugprone-use-after-move): it was not taken
        }
    }
    for (Places::Task& finish : here) {
        finish();
    }
}

void Operations::submit_prepares(const BatchPointer& batch, Jobs&& prepares) {
    const auto all = std::make_shared<Jobs>(std::move(prepares));
    const auto submit_all = [this, batch, all](bool are_announced) {
        for (Job& job : *all) {
            submit(batch, std::move(job), are_announced);
        }
    };
    const auto announce = [this, all, submit_all] {
        std::vector<wire::BranchRequest> orders;
        orders.reserve(all->size());
        std::ranges::transform(*all, std::back_inserter(orders), &Job::order);
        submit_all(delivery_.announce(std::move(orders)));
    };
    // It takes no place: one of these prepares may be what all places wait for.
    if (all->size() <= few || !finishers_.submit(announce)) {
        submit_all(false);
    }
}

void Operations::submit_together(const BatchPointer& batch, Jobs&& jobs, std::size_t at_a_time) {
    while (!jobs.empty()) {
        const std::size_t count = std::min(jobs.size(), at_a_time);
        const auto first = jobs.end() - static_cast<std::ptrdiff_t>(count);
        const auto some =
            std::make_shared<Jobs>(std::move_iterator(first), std::move_iterator(jobs.end()));
        jobs.erase(first, jobs.end());
        if (finishers_.submit([this, batch, some] {
                std::erase_if(*some, [&](const Job& job) { return !batch->begin(job.index); });
                if (!some->empty()) {
                    run_together(std::move(*some));
                }
            })) {
            continue;
        }
        for (const Job& job : *some) {
            batch->set(job.index, overloaded());
        }
    }
}

wire::BranchAnswer Operations::overloaded() {
    ++counters_.overloaded;
    wire::BranchAnswer answer;
    answer.status = 503;
    answer.reason = "all workers are busy";
    answer.retry_after = retry_after_;
    return answer;
}

wire::BranchAnswer Operations::not_begun() const {
    wire::BranchAnswer answer;
    answer.status = 503;
    answer.reason = "no worker was free in time";
    answer.retry_after = retry_after_;
    return answer;
}

// A prepare that is not voted on yet may be said to come later, and its repetition waits for the
// vote at no cost. A commit in one phase may take effect any moment, so the only honest answer is
// that its effect is unknown.
wire::BranchAnswer Operations::still_running(wire::Operation operation) const {
    const bool is_prepare = operation == wire::Operation::prepare;
    wire::BranchAnswer answer;
    answer.status = is_prepare ? 503 : 500;
    answer.reason = "still running";
    answer.retry_after = is_prepare ? std::chrono::milliseconds(0) : retry_after_;
    return answer;
}

bool Operations::hand_over(Job&& job, std::move_only_function<void(Job&&)> run) {
    const bool is_prepare = job.order.operation == wire::Operation::prepare;
    const bool is_work = brings_work(job.order);
    const std::string xid = is_work ? job.order.xid : std::string();
    auto task = [job = std::move(job), run = std::move(run)]() mutable { run(std::move(job)); };
    return is_work ? preparers_.submit(xid, std::move(task))
                   : (is_prepare ? voters_ : finishers_).submit(std::move(task));
}

} // namespace concordat::participant
