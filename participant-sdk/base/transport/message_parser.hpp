// Beast's parser, writing straight into this library's messages.
//
// Why not Beast's own message types: they allocate once per field; these two allocate twice per
// head. Trailer fields of a chunked message are dropped: nothing after the body may pose as a
// header.
#pragma once

#include "participant-sdk/base/transport/message.hpp"

#include <boost/asio/buffer.hpp>
#include <boost/beast/http/basic_parser.hpp>
#include <boost/beast/http/error.hpp>
#include <boost/version.hpp>

#include <string>
#include <string_view>

namespace concordat::transport::detail {

using ParseError = boost::beast::error_code;

// Of a connection's buffer for what arrives: room for a whole head and, with common limits, for a
// small body behind it.
inline constexpr std::size_t smallest_buffer_bytes = 16 * 1024;
// Beast asserts on a chunked rest shorter than this when the last chunk arrives byte by byte. Every
// unfinished chunked body still has at least this many bytes to come, so waiting for them is safe.
inline constexpr std::size_t shortest_chunked_rest_bytes = 5;

template <bool is_request>
class BodyParser : public boost::beast::http::basic_parser<is_request> {
public:
    BodyParser(Headers& headers, std::string& body) : headers_(headers), body_(body) {
        this->eager(true);
    }

    // Takes exactly one complete head.
    ParseError parse_head(std::string_view head, std::size_t body_limit_bytes) {
        namespace http = boost::beast::http;
        constexpr std::size_t usual_fields = 12;
        this->header_limit(static_cast<std::uint32_t>(head.size() + 1));
        this->body_limit(body_limit_bytes);
        headers_.reserve(head.size(), usual_fields);
        ParseError error;
        const bool is_whole = feed(head, error) == head.size() && this->is_header_done();
        if (!error || error == http::error::need_more) {
            return is_whole ? ParseError{} : http::error::partial_message;
        }
        return error;
    }

    // Feeds `bytes` and returns how many were used; what was not used comes again with more behind
    // it. Errors but need_more are final.
    std::size_t feed(std::string_view bytes, ParseError& error) {
        if (bytes.size() < shortest_chunked_rest_bytes && this->is_header_done() &&
            this->chunked() && !has_last_chunk_) {
            error = boost::beast::http::error::need_more;
            return 0;
        }
        return this->put(boost::asio::const_buffer(bytes.data(), bytes.size()), error);
    }

private:
    using View = boost::beast::string_view;

    void on_field_impl(boost::beast::http::field, View name, View value, ParseError&) final {
        if (!head_done_) {
            headers_.add({name.data(), name.size()}, {value.data(), value.size()});
        }
    }
#if BOOST_VERSION >= 109000 // older versions give trailers to on_field_impl(), which drops them too
    void on_trailer_field_impl(boost::beast::http::field, View, View, ParseError&) final {}
#endif
    void on_header_impl(ParseError&) final { head_done_ = true; }
    void on_body_init_impl(const boost::optional<std::uint64_t>& length, ParseError&) final {
        announced_bytes_ = static_cast<std::size_t>(length.value_or(0));
    }
    std::size_t on_body_impl(View bytes, ParseError&) final {
        // An announcement alone gets no memory. After a quarter of the body the rest is reserved
        // at once, because doubling to the end leaves holes.
        if (body_.size() + bytes.size() >= announced_bytes_ / 4) {
            body_.reserve(announced_bytes_);
        }
        body_.append(bytes.data(), bytes.size());
        return bytes.size();
    }
    // Newer versions of Beast take the last chunk before its trailer has come, and count the
    // trailer against the limit that the head has used up.
    void on_chunk_header_impl(std::uint64_t size, View, ParseError&) final {
        if (size == 0) {
            has_last_chunk_ = true;
            this->header_limit(smallest_buffer_bytes);
        }
    }
    std::size_t on_chunk_body_impl(std::uint64_t, View bytes, ParseError&) final {
        body_.append(bytes.data(), bytes.size());
        return bytes.size();
    }
    void on_finish_impl(ParseError&) final {}

    Headers& headers_;
    std::string& body_;
    std::size_t announced_bytes_ = 0;
    bool has_last_chunk_ = false;
    bool head_done_ = false;
};

class RequestParser final : public BodyParser<true> {
public:
    explicit RequestParser(Request& request)
        : BodyParser(request.headers, request.body), request_(request) {}

private:
    void on_request_impl(boost::beast::http::verb, boost::beast::string_view method,
                         boost::beast::string_view target, int, ParseError&) final {
        request_.method.assign(method.data(), method.size());
        request_.target.assign(target.data(), target.size());
    }
    void on_response_impl(int, boost::beast::string_view, int, ParseError&) final {}

    Request& request_;
};

class ResponseParser final : public BodyParser<false> {
public:
    explicit ResponseParser(Response& response)
        : BodyParser(response.headers, response.body), response_(response) {}

private:
    void on_request_impl(boost::beast::http::verb, boost::beast::string_view,
                         boost::beast::string_view, int, ParseError&) final {}
    void on_response_impl(int status, boost::beast::string_view, int, ParseError&) final {
        response_.status = status;
    }

    Response& response_;
};

} // namespace concordat::transport::detail
