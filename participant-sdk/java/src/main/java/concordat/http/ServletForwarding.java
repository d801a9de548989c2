package concordat.http;

import concordat.ForwardableExchange;

import jakarta.servlet.ServletInputStream;
import jakarta.servlet.http.HttpServletRequest;
import jakarta.servlet.http.HttpServletRequestWrapper;
import jakarta.servlet.http.HttpServletResponse;

import java.io.IOException;
import java.io.InputStream;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;

/** A request in a servlet container that may belong to another replica. */
record ServletForwarding(
        HttpServletRequest request, HttpServletRequest filtered, HttpServletResponse response)
        implements ForwardableExchange {
    ServletForwarding(HttpServletRequest request, HttpServletResponse response) {
        this(request, request, response);
    }

    /** The owner runs the filters again, so their changes to the request must not travel. */
    ServletForwarding {
        while (request instanceof HttpServletRequestWrapper wrapper) {
            request = (HttpServletRequest) wrapper.getRequest();
        }
    }

    @Override
    public String method() {
        return request.getMethod();
    }

    @Override
    public String target() {
        String query = request.getQueryString();
        return request.getRequestURI() + (query == null ? "" : "?" + query);
    }

    @Override
    public String header(String name) {
        return request.getHeader(name);
    }

    @Override
    public Map<String, List<String>> headers() {
        Map<String, List<String>> headers = new TreeMap<>(String.CASE_INSENSITIVE_ORDER);
        for (String name : Collections.list(request.getHeaderNames())) {
            headers.put(name, Collections.list(request.getHeaders(name)));
        }
        // HTTP/2 has no such header.
        headers.putIfAbsent(
                "Host", List.of(request.getServerName() + ":" + request.getServerPort()));
        return headers;
    }

    /** Only HTTP/1 announces each body. */
    @Override
    public long bodyLength() {
        long length = request.getContentLengthLong();
        boolean hasNone =
                request.getProtocol().startsWith("HTTP/1") || method().matches("GET|HEAD");
        return length < 0 && hasNone && header("Transfer-Encoding") == null ? 0 : length;
    }

    @Override
    public InputStream body() throws IOException {
        try {
            ServletInputStream body = request.getInputStream();
            boolean isAnnounced = bodyLength() > 0 || header("Transfer-Encoding") != null;
            // A filter with a stream of its own may hold the beginning.
            boolean isReplaced =
                    bodyLength() != 0 && filtered != request && filtered.getInputStream() != body;
            return isReplaced || (isAnnounced && body.isFinished()) ? null : body;
        } catch (IllegalStateException hasReader) {
            return null;
        }
    }

    @Override
    public void respond(int status, Map<String, List<String>> headers, byte[] body)
            throws IOException {
        response.setStatus(status);
        headers.forEach((name, values) -> {
            response.setHeader(name, values.get(0));
            values.stream().skip(1).forEach(value -> response.addHeader(name, value));
        });
        response.getOutputStream().write(body);
    }
}
