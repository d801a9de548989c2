#pragma once

// The base of a Resource that wraps another one, for example to measure its calls.
//
// Most methods of Resource have a default. A wrapper that forgets one still compiles, and silently
// loses a feature such as database ids or draining. This class passes every call on.
//
// Threading and errors: as Resource. Give Joining::open() the inner resource.

#include <concordat/resource.hpp>

#include <memory>
#include <utility>

namespace concordat {

/// To see every decision, override commit_all() with commit(), and abort_use() with abort().
class ForwardingResource : public Resource {
public:
    explicit ForwardingResource(std::shared_ptr<Resource> inner) : inner_(std::move(inner)) {}

    bool announce(std::span<const PrepareOrder> orders) override {
        return inner_->announce(orders);
    }
    std::expected<VoteCast, NotDone> prepare(const PrepareOrder& order) override {
        return inner_->prepare(order);
    }
    std::expected<void, NotDone> commit(const BranchKey& key) override {
        return inner_->commit(key);
    }
    std::vector<std::expected<void, NotDone>> commit_all(std::span<const BranchKey> keys) override {
        return inner_->commit_all(keys);
    }
    std::expected<void, NotDone> abort(const BranchKey& key) override { return inner_->abort(key); }
    std::expected<OnePhaseResult, NotDone> commit_one_phase(const PrepareOrder& order) override {
        return inner_->commit_one_phase(order);
    }
    std::expected<AcceptorState, NotDone> change_acceptor(const BranchKey& key,
                                                          const AcceptorRule& rule) override {
        return inner_->change_acceptor(key, rule);
    }
    std::vector<bool> accept_first(std::span<const BranchKey> keys) override {
        return inner_->accept_first(keys);
    }
    std::expected<std::vector<InDoubtBranch>, NotDone> in_doubt(std::chrono::milliseconds min_age,
                                                                std::size_t limit) override {
        return inner_->in_doubt(min_age, limit);
    }
    std::expected<std::size_t, NotDone> forget_finished() override {
        return inner_->forget_finished();
    }
    std::string problem() override { return inner_->problem(); }
    [[nodiscard]] bool holds_locks() const override { return inner_->holds_locks(); }
    void wait_for_hooks() override { inner_->wait_for_hooks(); }
    std::expected<VoteCast, NotDone> vote_joined(const PrepareOrder& order) override {
        return inner_->vote_joined(order);
    }
    std::expected<void, NotDone> abort_use(const BranchKey& key, const std::string& use) override {
        return inner_->abort_use(key, use);
    }
    std::expected<DatabaseIds, NotDone> database_ids(const std::string& earlier) override {
        return inner_->database_ids(earlier);
    }
    Blockers blockers() override { return inner_->blockers(); }
    std::expected<std::string, NotDone> database_facts() override {
        return inner_->database_facts();
    }
    std::expected<std::string, NotDone> stored_result(const BranchKey& key) override {
        return inner_->stored_result(key);
    }
    [[nodiscard]] std::vector<std::string> metadata_keys() const override {
        return inner_->metadata_keys();
    }

private:
    std::shared_ptr<Resource> inner_;
};

} // namespace concordat
