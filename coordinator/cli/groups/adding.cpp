#include "coordinator/cli/groups/adding.hpp"

#include "coordinator/cli/documents.hpp"
#include "coordinator/cli/groups/listed_groups.hpp"
#include "coordinator/cli/groups/registrations.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <deque>
#include <utility>

namespace concordat::cli {
namespace {

using AddStep = std::expected<void, ExitCode>;

std::unexpected<ExitCode> refuse_to_add(const std::string& why) {
    fmt::print(stderr, "concordat: {}\n", why);
    return std::unexpected(ExitCode::refused);
}

std::string runs_with_dev(const std::string& name) {
    return fmt::format("shard {} runs with --dev. Start it without that option", name);
}

bool begins_with(const std::vector<ListedGroup>& list, const std::vector<ListedGroup>& start) {
    return std::ranges::mismatch(start, list, {}, &ListedGroup::name, &ListedGroup::name).in1 ==
           start.end();
}

class Adding {
public:
    Adding(Session& session, const NewGroup& wanted) : session_(session), wanted_(wanted) {}

    [[nodiscard]] AddStep run() {
        for (const auto step : {&Adding::read_list, &Adding::place_group, &Adding::check_groups,
                                &Adding::copy_missing}) {
            if (const AddStep done = (this->*step)(); !done) {
                if (moves_ && step == &Adding::check_groups &&
                    done.error() == ExitCode::unreachable) {
                    return move_in_part();
                }
                fmt::print(stderr, "concordat: the list of shards is unchanged\n");
                return done;
            }
        }
        // The second round tells each group how far the others remember.
        for (const auto step : {&Adding::store_list, &Adding::store_list, &Adding::copy_changed,
                                &Adding::check_paths}) {
            if (const AddStep done = (this->*step)(); !done) {
                fmt::print(stderr, "concordat: the shards may refuse requests until this command "
                                   "succeeds. Correct the cause, and repeat it\n");
                return done;
            }
        }
        fmt::print(stderr,
                   "concordat: {} shards share the work. Save a backup of each now: an older one "
                   "lacks this list\n",
                   list_.size());
        return {};
    }

private:
    /// A group without a list refuses requests that name it.
    [[nodiscard]] Settings settings_at(std::size_t group) const {
        Settings settings = settings_for(session_.settings(), list_[group]);
        if (group >= views_.size() || views_[group].groups.empty()) {
            settings.group.clear();
        }
        return settings;
    }

    AddStep read_list() {
        auto view = read_groups(session_);
        if (view && !view->groups.empty() && view->groups.front().name != wanted_.name) {
            list_ = view->groups; // the first group has the newest one
            Session first(settings_at(0));
            view = read_groups(first);
        }
        if (!view) {
            return std::unexpected(view.error());
        }
        if (view->groups.size() >= list_.size()) {
            list_ = view->groups;
        }
        if (!list_.empty()) {
            return {};
        }
        if (view->id.empty()) {
            return refuse_to_add(runs_with_dev(wanted_.first));
        }
        if (wanted_.name == wanted_.first) {
            return refuse_to_add("the shard at --server is called " + wanted_.first +
                                 ": choose another NAME, or another --first");
        }
        list_.push_back({wanted_.first, view->id, own_urls()});
        return {};
    }

    [[nodiscard]] std::vector<std::string> own_urls() {
        std::vector<std::string> urls;
        if (const auto cluster = ask_for_cluster(session_)) {
            for (const Json& node : items(parse(cluster->body).value_or(Json::object()), "nodes")) {
                if (!cell(node, "api_url").empty()) {
                    urls.push_back(cell(node, "api_url"));
                }
            }
        }
        return urls.empty() ? session_.settings().servers : urls;
    }

    AddStep place_group() {
        Settings settings = session_.settings();
        settings.servers = wanted_.urls;
        settings.group.clear();
        Session session(std::move(settings));
        const auto view = read_groups(session);
        if (!view) {
            return std::unexpected(view.error());
        }
        if (view->id.empty()) {
            return refuse_to_add(runs_with_dev(wanted_.name));
        }
        for (const std::string& url : wanted_.urls) {
            const auto answer = session.ask(url, {.target = "/v1/groups"});
            if (answer && answer->status == 200 && groups_in(answer->body).id != view->id) {
                return refuse_to_add("the URLs lead to different clusters");
            }
        }
        const auto twin = std::ranges::find(list_, view->id, &ListedGroup::id);
        const std::string twin_name = twin == list_.end() ? "" : twin->name;
        if (!twin_name.empty() && twin_name != wanted_.name) {
            return refuse_to_add(fmt::format("the URL leads to shard {}, or to one that was "
                                             "restored from its backup. A new shard starts empty",
                                             twin->name));
        }
        auto place = std::ranges::find(list_, wanted_.name, &ListedGroup::name);
        if (place == list_.end()) {
            place = list_.insert(place, {wanted_.name, view->id});
        } else if (place->id != view->id && !wanted_.replaces) {
            return refuse_to_add(
                fmt::format("another shard is called {}. Only if that one is lost and has no "
                            "backup, add --replace: its requests run again when they are repeated",
                            wanted_.name));
        } else if (place->id != view->id) {
            *place = {wanted_.name, view->id};
        }
        moves_ = twin_name == wanted_.name && place->urls != wanted_.urls;
        if (moves_ && has_copy_at(place->urls)) {
            return refuse_to_add(fmt::format("another copy of shard {} still runs at its listed "
                                             "URLs. Stop it, or isolate this one",
                                             wanted_.name));
        }
        place->urls = wanted_.urls;
        added_ = static_cast<std::size_t>(place - list_.begin());
        return {};
    }

    /// A restored group has the id of its original, but another stamp.
    [[nodiscard]] bool has_copy_at(const std::vector<std::string>& urls) {
        const auto stamp_at = [this](const std::vector<std::string>& nodes) {
            Settings settings = session_.settings();
            settings.servers = nodes;
            settings.group.clear();
            Session session(std::move(settings));
            const auto cluster = ask_for_cluster(session);
            return cluster ? cell(parse(cluster->body).value_or(Json::object()), "stamp") : "";
        };
        const std::string listed = stamp_at(urls);
        const std::string wanted = stamp_at(wanted_.urls);
        return listed != wanted && listed.starts_with(wanted.substr(0, wanted.find('-') + 1)) &&
               !wanted.empty();
    }

    /// Several groups may have moved at once, so those that answer get the new URLs.
    AddStep move_in_part() {
        for (const ListedGroup& group : list_) {
            Session session(settings_for(session_.settings(), group));
            if (const auto answer = ask_any(session, storing_request()); !answer) {
                fmt::print(stderr,
                           "concordat: shard {0} lacks the new URLs. If it has moved too, run "
                           "concordat group add {0} URL. Otherwise repeat this command\n",
                           group.name);
            }
        }
        return std::unexpected(ExitCode::unhealthy);
    }

    [[nodiscard]] ApiRequest storing_request() const {
        Json body{{"groups", Json::array()}};
        for (const ListedGroup& listed : list_) {
            body["groups"].push_back(json_of(listed));
        }
        return {.method = "PUT", .target = "/v1/groups", .body = body.dump()};
    }

    AddStep check_groups() {
        for (std::size_t group = 0; group < list_.size(); ++group) {
            Session session(settings_at(group));
            auto view = read_groups(session);
            if (!view) {
                return std::unexpected(view.error());
            }
            const std::string& name = list_[group].name;
            if (view->id != list_[group].id) {
                return refuse_to_add(
                    fmt::format("the URLs of shard {0} lead to another shard. Correct them first, "
                                "with concordat group add {0} URL",
                                name));
            }
            if (!begins_with(list_, view->groups)) {
                return refuse_to_add(fmt::format("shard {0} has another list. If the shard at "
                                                 "--server was restored, use a node of {0} instead",
                                                 name));
            }
            if (std::ranges::count(views_, view->xid_number, &GroupsView::xid_number) > 0) {
                return refuse_to_add(
                    fmt::format("the leaders of shard {} create the same xids as those of another "
                                "shard. Add a shard that starts empty instead",
                                name));
            }
            if (group != 0 && view->groups.empty()) {
                if (const AddStep unlocked = check_sessions(session, name); !unlocked) {
                    return unlocked;
                }
            }
            views_.push_back(std::move(*view));
        }
        return {};
    }

    static AddStep check_sessions(Session& session, const std::string& name) {
        const auto answer = session.send({.target = "/v1/sessions?limit=1"});
        if (!answer) {
            return std::unexpected(answer.error());
        }
        if (!items(parse(answer->body).value_or(Json::object()), "sessions").empty()) {
            return refuse_to_add(fmt::format(
                "shard {} has sessions, and only the first shard keeps locks. End them first",
                name));
        }
        return {};
    }

    /// Any request may come to any group, so each needs all participants.
    AddStep copy_missing() {
        std::deque<Session> sessions;
        std::vector<Registrations> own;
        for (std::size_t group = 0; group < list_.size(); ++group) {
            auto read = read_registrations(sessions.emplace_back(settings_at(group)));
            if (!read) {
                return std::unexpected(read.error());
            }
            copied_.insert(read->begin(), read->end());
            for (const auto& [name, participant] : *read) {
                if (views_[group].groups.empty() && !is_same_service(copied_[name], participant)) {
                    return refuse_to_add(
                        fmt::format("the participant {} is another service in shard {} than in the "
                                    "others. Set or remove it there",
                                    name, list_[group].name));
                }
            }
            own.push_back(std::move(*read));
        }
        for (std::size_t group = 0; group < list_.size(); ++group) {
            for (const auto& [name, participant] : copied_) {
                const auto known = own[group].find(name);
                const bool lacks = known == own[group].end() || (participant.contains("paused") &&
                                                                 !known->second.contains("paused"));
                if (const AddStep done =
                        lacks ? copy_registration(sessions[group], participant) : AddStep{};
                    !done) {
                    return done;
                }
            }
        }
        return {};
    }

    /// Changes that were made before the first group had the list did not reach the new one.
    AddStep copy_changed() {
        Session first(settings_at(0));
        Session added(settings_at(added_));
        const auto now = read_registrations(first);
        if (!now) {
            return std::unexpected(now.error());
        }
        for (const auto& [name, participant] : *now) {
            if (const AddStep done = copied_[name] == participant
                                         ? AddStep{}
                                         : copy_registration(added, participant);
                !done) {
                return done;
            }
        }
        return {};
    }

    AddStep store_list() {
        std::vector<std::size_t> order{0};
        for (std::size_t group = 1; group < list_.size(); ++group) {
            order.insert(group == added_ ? order.begin() + 1 : order.end(), group);
        }
        for (const std::size_t group : order) {
            Session session(settings_at(group));
            const auto answer = session.send(storing_request());
            if (!answer) {
                return std::unexpected(answer.error());
            }
            views_[group] = groups_in(answer->body);
            if (views_[group].groups.size() != list_.size()) {
                return refuse_to_add("shard " + list_[group].name + " has not confirmed the list");
            }
            list_[group].remembers_from = views_[group].groups[group].remembers_from;
        }
        return {};
    }

    /// The nodes may not reach a URL that this command does.
    AddStep check_paths() {
        for (std::size_t other = 0; other < list_.size(); ++other) {
            for (const auto& [from, to] : {std::pair{other, added_}, std::pair{added_, other}}) {
                Settings settings = settings_at(from);
                settings.group = list_[to].name;
                Session session(std::move(settings));
                if (const auto view = read_groups(session); !view) {
                    fmt::print(stderr, "concordat: shard {} does not reach shard {}\n",
                               list_[from].name, list_[to].name);
                    return std::unexpected(view.error());
                }
            }
        }
        return {};
    }

    Session& session_;
    const NewGroup& wanted_;
    std::vector<ListedGroup> list_;
    std::vector<GroupsView> views_; ///< what each of them says
    std::size_t added_ = 0;
    bool moves_ = false; ///< it is listed, with other URLs
    Registrations copied_;
};

} // namespace

ExitCode add_group(Session& session, const NewGroup& wanted) {
    if (session.settings().curl) {
        fmt::print(stderr, "concordat: --curl cannot show the requests of group add\n");
        return ExitCode::usage;
    }
    const AddStep done = Adding(session, wanted).run();
    return done ? ExitCode::ok : done.error();
}

} // namespace concordat::cli
