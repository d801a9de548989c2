#include "participant-sdk/src/joining/tickets.hpp"

#include "participant-sdk/base/transport/secrets.hpp"
#include "participant-sdk/base/transport/uri.hpp"
#include "participant-sdk/base/wire/equal_secrets.hpp"
#include "participant-sdk/base/wire/hex.hpp"
#include "participant-sdk/base/wire/participant_contract.hpp"
#include "participant-sdk/src/joining/joining_messages.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <mutex>
#include <utility>

namespace concordat::service {
namespace {

constexpr std::size_t most_tickets = 64;
constexpr std::size_t mac_digits = 32;
constexpr char mark_of_entrance = 'v'; ///< begins an id that shows one; other ids are hexadecimal
constexpr std::size_t half_of_id = 16;

bool has_only(std::string_view text, std::string_view characters) {
    return !text.empty() && text.find_first_not_of(characters) == std::string_view::npos;
}

bool is_owner(std::string_view url) {
    constexpr std::size_t longest = 200;
    const std::string_view scheme = url.starts_with("https") ? "https://" : "http://";
    return url.starts_with(scheme) && url.size() <= scheme.size() + longest &&
           has_only(url.substr(scheme.size()), "abcdefghijklmnopqrstuvwxyz"
                                               "ABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._:[]-");
}

std::string without_last_slash(std::string url) {
    if (url.ends_with('/')) {
        url.pop_back();
    }
    return url;
}

std::optional<Ticket> read_ticket(std::string_view text) {
    constexpr std::size_t fields_of_a_ticket = 5;
    constexpr std::size_t count_digits = 9;
    const NameList fields = pieces_of(text, '~');
    if (fields.size() != fields_of_a_ticket ||
        text.find_first_of(" \t") != std::string_view::npos) {
        return std::nullopt;
    }
    const std::string& count = fields[2];
    if (!wire::is_participant_name(fields[0]) || !is_step_name(fields[1]) ||
        !has_only(count, "0123456789") || count.starts_with('0') || count.size() > count_digits ||
        !is_owner(fields[3]) || fields[4].size() != mac_digits ||
        !has_only(fields[4], "0123456789abcdef")) {
        return std::nullopt;
    }
    return Ticket{fields[0], fields[1], static_cast<std::uint32_t>(std::stoul(count)), fields[3],
                  fields[4]};
}

std::string signed_fields(const Ticket& ticket) {
    return fmt::format("{}~{}~{}~{}", ticket.participant, ticket.id, ticket.count, ticket.owner);
}

// secret_for() is HMAC-SHA256 in hexadecimal digits.
std::string mac_of(const Xid& xid, const Ticket& ticket, std::string_view secret) {
    const std::string key =
        wire::from_hex(transport::secret_for("concordat-ticket", secret)).value_or("");
    return transport::secret_for(xid.value() + '~' + signed_fields(ticket), key)
        .substr(0, mac_digits);
}

/// The mark and the rest of the first half of `id`, then a digest of that and the entrance's name.
std::string id_with_entrance(const std::string& id, const Entrance& entrance) {
    const std::string random = mark_of_entrance + id.substr(1, half_of_id - 1);
    return random + transport::digest_of(random + entrance.name).substr(0, half_of_id);
}

/// A handler may use any service object, so no option can list them.
class IssuersOfProcess {
public:
    void add(const std::shared_ptr<TicketIssuer>& issuer) {
        const std::lock_guard lock(mutex_);
        std::erase_if(all_, [](const auto& one) { return one.expired(); });
        all_.push_back(issuer);
    }

    std::vector<std::shared_ptr<TicketIssuer>> all() {
        std::vector<std::shared_ptr<TicketIssuer>> alive;
        const std::lock_guard lock(mutex_);
        for (const auto& one : all_) {
            if (auto issuer = one.lock()) {
                alive.push_back(std::move(issuer));
            }
        }
        return alive;
    }

private:
    std::mutex mutex_;
    std::vector<std::weak_ptr<TicketIssuer>> all_;
};

// Threads may still serve requests when the program ends, so it is never destroyed.
IssuersOfProcess& issuers_of_process() {
    static auto& only = *new IssuersOfProcess; // NOLINT(cppcoreguidelines-owning-memory)
    return only;
}

} // namespace

std::optional<Tickets> read_tickets(std::string_view header) {
    Tickets tickets;
    for (const std::string& piece : pieces_of(header, ',')) {
        if (piece == "-") {
            continue;
        }
        auto ticket = read_ticket(piece);
        if (!ticket || tickets.size() == most_tickets) {
            return std::nullopt;
        }
        tickets.push_back(std::move(*ticket));
    }
    return tickets;
}

std::string write_tickets(const Tickets& tickets) {
    NameList texts;
    texts.reserve(tickets.size());
    for (const Ticket& ticket : tickets) {
        texts.push_back(signed_fields(ticket) + '~' + ticket.mac);
    }
    return write_names(texts);
}

void merge_tickets(Tickets& known, const Tickets& more) {
    for (const Ticket& ticket : more) {
        const auto same = std::ranges::find(known, ticket.id, &Ticket::id);
        if (same == known.end()) {
            known.push_back(ticket);
        } else if (same->count < ticket.count) {
            *same = ticket;
        }
    }
}

client::PartCounts counts_of(const Tickets& tickets) {
    client::PartCounts counts;
    for (const Ticket& ticket : tickets) {
        counts.emplace(ticket.id, ticket.count);
    }
    return counts;
}

std::string check_instance_url(const std::string& url, const std::string& secret_file) {
    if (url.empty()) {
        return {};
    }
    const std::string owner = without_last_slash(url);
    const auto parsed = transport::parse_base_url(owner);
    if (!parsed || !is_owner(owner)) {
        return "must be like http://10.0.0.7:8080, without a path, unlike " +
               transport::without_user(url);
    }
    if (has_only(parsed->origin.host, "0.:")) {
        return "must be the address at which other replicas reach this one, not a wildcard: " + url;
    }
    if (secret_file.empty()) {
        return "needs a secret to sign tickets: set secret_file, or --secret-file";
    }
    const auto secrets = transport::read_secrets(secret_file);
    return secrets ? "" : "needs a secret to sign tickets: " + secrets.error();
}

std::shared_ptr<TicketIssuer> TicketIssuer::create(std::string name, std::string instance_url,
                                                   std::string secret_file) {
    std::shared_ptr<TicketIssuer> issuer(new TicketIssuer(
        {std::move(name), without_last_slash(std::move(instance_url))}, std::move(secret_file)));
    issuers_of_process().add(issuer);
    return issuer;
}

Ticket TicketIssuer::draft(const Entrance& entrance) const {
    const std::string id = Xid::random().value();
    if (entrance.instance_url.empty() || shares_server(entrance)) {
        return {own_.name, id, 1, own_.instance_url};
    }
    return {own_.name, id_with_entrance(id, entrance), 1, entrance.instance_url};
}

// The start has read the file, and Callers keeps the last secrets that it could read.
Ticket TicketIssuer::sign(const Xid& xid, Ticket ticket) {
    const std::vector<std::string> secrets = secrets_.secrets();
    ticket.mac = mac_of(xid, ticket, secrets.empty() ? transport::new_secret() : secrets.front());
    return ticket;
}

bool TicketIssuer::has_signed(const Xid& xid, const Ticket& ticket) {
    bool is_signed = false;
    for (const std::string& secret : secrets_.secrets()) {
        is_signed |= wire::are_equal_secrets(mac_of(xid, ticket, secret), ticket.mac);
    }
    return is_signed;
}

std::expected<const Ticket*, store::PartFailure> TicketIssuer::find_own(const Xid& xid,
                                                                        const Tickets& tickets) {
    const auto found = std::ranges::find(tickets, own_.name, &Ticket::participant);
    if (found == tickets.end()) {
        return nullptr;
    }
    if (std::ranges::count(tickets, own_.name, &Ticket::participant) > 1) {
        return store::part_failure(store::PartFailure::Kind::invalid_ticket,
                                   "the request has two tickets of " + own_.name);
    }
    if (!has_signed(xid, *found)) {
        return store::part_failure(store::PartFailure::Kind::invalid_ticket,
                                   "no secret of this replica of " + own_.name +
                                       " has signed the ticket for this transaction");
    }
    return &*found;
}

const Entrance& TicketIssuer::entrance_of(const Ticket& ticket, const Issuers& all) const {
    if (!ticket.id.starts_with(mark_of_entrance)) {
        return own_;
    }
    static const Entrance of_another_program; // it shares no server
    const auto shown = std::ranges::find_if(all, [&](const auto& other) {
        return id_with_entrance(ticket.id, other->own_) == ticket.id;
    });
    return shown == all.end() ? of_another_program : (*shown)->own_;
}

bool TicketIssuer::shares_server(const Entrance& entrance) const {
    return entrance.name == own_.name ||
           (!own_.instance_url.empty() && entrance.instance_url == own_.instance_url);
}

std::expected<TicketIssuer::Way, store::PartFailure> TicketIssuer::way_of(const Xid& xid,
                                                                          const Tickets& tickets) {
    if (tickets.empty()) {
        return Way{};
    }
    const auto own = find_own(xid, tickets);
    if (!own) {
        return std::unexpected(own.error());
    }
    const Issuers all = issuers_of_process().all();
    if (const Ticket* const ticket = *own) {
        // The server of another entrance would run another service's handler.
        const bool is_here =
            ticket->owner == own_.instance_url || !shares_server(entrance_of(*ticket, all));
        return Way{is_here, is_here ? "" : ticket->owner};
    }
    Way way;
    for (const auto& other : all) {
        const auto ticket = std::ranges::find(tickets, other->own_.name, &Ticket::participant);
        if (other->own_.name == own_.name || ticket == tickets.end() ||
            !shares_server(other->entrance_of(*ticket, all)) || !other->has_signed(xid, *ticket)) {
            continue;
        }
        if (ticket->owner == own_.instance_url) {
            return Way{.is_here = true};
        }
        way.owner = ticket->owner;
    }
    return way;
}

} // namespace concordat::service
