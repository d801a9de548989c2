// Who calls, and whether they may: what a request's head decides.
#include "coordinator/api/api.hpp"
#include "coordinator/calls/plain/bodies.hpp"
#include "participant-sdk/base/transport/other_site.hpp"
#include "participant-sdk/base/transport/peer_certificate.hpp"
#include "participant-sdk/base/transport/tls.hpp"
#include "participant-sdk/base/transport/uri.hpp"

#include <algorithm>

namespace concordat::api {
namespace {

/// Whether `fits` accepts the host of a node, of this group or of another one in its list.
bool is_any_members_host(const Gateway& gateway, const auto& fits) {
    const auto is_for = [&fits](const std::string& api_url) {
        const auto url = transport::parse_base_url(api_url);
        return url && fits(url->origin.host);
    };
    const auto list = gateway.groups();
    return std::ranges::any_of(gateway.cluster().nodes, is_for, &NodeView::api_url) ||
           (list && std::ranges::any_of(list->groups, [&is_for](const auto& group) {
                return std::ranges::any_of(group.urls, is_for);
            }));
}

/// Whether the access file gives this certificate limited roles, under a name that is no node's
/// host. A service's certificate can fit a node's host too, if they share a machine or a wildcard.
bool is_listed_as_service(const std::string& name, const AccessTable& access,
                          const Gateway& gateway) {
    const auto listed = access.identify_certificate(name);
    return listed && !holds(listed->roles, Role::operations) &&
           !is_any_members_host(gateway, [&name](const std::string& host) {
               return transport::equals_ignoring_case(host, name);
           });
}

/// A member that passes a request on shows its own certificate, and names the caller's. Returns
/// false if a service names another caller.
bool take_callers_place(transport::Request& request, const Gateway& gateway,
                        const AccessTable& access, const transport::TlsContext* tls) {
    if (request.peer_certificate == nullptr) {
        return true;
    }
    auto caller = caller_named_in(request);
    if (!caller || *caller == request.peer_identity ||
        !is_any_members_host(gateway, [&request](const std::string& host) {
            return request.peer_certificate->is_for(host);
        })) {
        return true;
    }
    // If the file lists this node's own certificate like a service's, it cannot tell the two apart.
    if (!caller->empty() && is_listed_as_service(request.peer_identity, access, gateway) &&
        (tls == nullptr || !is_listed_as_service(tls->own_name(), access, gateway))) {
        return false;
    }
    request.peer_identity = std::move(*caller);
    return true;
}

std::optional<Problem> objection_to_host(const transport::Request& request,
                                         const Gateway& gateway) {
    const std::string_view host = transport::host_named_in(request);
    if (transport::names_local_host(request) ||
        is_any_members_host(gateway, [host](const std::string& members) {
            return transport::equals_ignoring_case(members, host);
        })) {
        return std::nullopt;
    }
    return Problem{
        .code = ProblemCode::forbidden,
        .detail =
            "without an access file, this node serves only addresses and local "
            "names, not " +
            std::string{host} +
            ". Set api.access_file. Inside a trusted network, api.insecure without --dev does too"};
}

Problem unknown_caller(const transport::Request& request) {
    const bool counts =
        !request.peer_identity.empty() && !request.headers.contains("Authorization");
    return {.code = ProblemCode::unauthenticated,
            .detail =
                "the request has no token or certificate that the nodes' access file lists" +
                (counts ? ". Its certificate has the name '" + request.peer_identity + "'" : "")};
}

std::string role_names(RoleSet roles, std::string_view separator) {
    std::string names;
    for (const Role role : vocabulary::all<Role>) {
        if (holds(roles, role)) {
            names.append(names.empty() ? "" : separator).append(vocabulary::name_of(role));
        }
    }
    return names;
}

bool has_known_type(const Route& route, const transport::Request& request) {
    const auto type = request.headers.find("Content-Type");
    if (!type || request.body.empty()) {
        return true;
    }
    std::string_view media = type->substr(0, type->find(';'));
    while (media.ends_with(' ')) {
        media.remove_suffix(1);
    }
    return route.pattern.starts_with("/v1/hooks/")
               ? calls::plain::is_media_type_of_hooks(media)
               : transport::equals_ignoring_case(media, "application/json");
}

/// Empty without one.
std::string_view coding_of(const transport::Request& request) {
    const auto coding = request.headers.find("Content-Encoding");
    return !coding || request.body.empty() || transport::equals_ignoring_case(*coding, "identity")
               ? std::string_view{}
               : *coding;
}

} // namespace

std::optional<transport::Response> refusal_of_body(const Route& route,
                                                   const transport::Request& request) {
    if (!has_known_type(route, request)) {
        return render({.code = ProblemCode::unsupported_media_type});
    }
    const std::string_view coding = coding_of(request);
    if (coding.empty()) {
        return std::nullopt;
    }
    transport::Response response = render(
        {.code = ProblemCode::unsupported_media_type,
         .detail = "Content-Encoding " + std::string(coding) + " is not taken: send plain JSON"});
    response.headers.add("Accept-Encoding", "identity");
    return response;
}

std::optional<transport::Response> Api::refusal_of(transport::Request& head) {
    const RouteMatch match = match_route(head.method, head.path());
    if (match.route == nullptr) {
        return render_missing(match);
    }
    Identity caller;
    auto problem = objection(*match.route, head, caller);
    if (!problem) {
        head.caller = caller.listed_name();
        return std::nullopt;
    }
    note_refusal(problem->code, *match.route, head, caller);
    transport::Response response = render(*problem);
    metrics.count(match.route, response.status, {});
    return response;
}

std::optional<Problem> Api::objection(const Route& route, transport::Request& request,
                                      Identity& caller) const {
    if (route.roles == anyone) {
        return std::nullopt;
    }
    const auto callers = access();
    if (options.serves_only_local_names && callers->is_open()) {
        if (auto problem = objection_to_host(request, gateway)) {
            return problem;
        }
    }
    const bool is_believed = take_callers_place(request, gateway, *callers, options.tls.get());
    auto identified = callers->identify(request);
    if (!identified) {
        return unknown_caller(request);
    }
    caller = std::move(*identified);
    if (!is_believed && caller.proof == Proof::certificate) {
        return Problem{.code = ProblemCode::forbidden,
                       .detail = "the access file lists the certificate " + caller.name +
                                 " as a caller, so it may not forward requests as a node does"};
    }
    if (!have_common(route.roles, caller.roles)) {
        return Problem{.code = ProblemCode::forbidden,
                       .detail =
                           "the caller '" + caller.name + "' has the role " +
                           role_names(caller.roles, " and ") + ", but this request needs " +
                           role_names(route.roles, " or ") +
                           ". Use other credentials, or add the role in the nodes' access file"};
    }
    // A browser sends no token by itself.
    if (!route.changes_nothing() && caller.proof != Proof::token &&
        transport::comes_from_another_site(request)) {
        return Problem{.code = ProblemCode::forbidden,
                       .detail = std::string{transport::another_site_may_not}};
    }
    return std::nullopt;
}

} // namespace concordat::api
