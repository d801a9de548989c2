package concordat.http;

import concordat.Reply;
import concordat.ServerExchange;
import concordat.internal.shared.Part;
import concordat.internal.shared.Scopes;

import jakarta.servlet.AsyncContext;
import jakarta.servlet.FilterChain;
import jakarta.servlet.RequestDispatcher;
import jakarta.servlet.ServletException;
import jakarta.servlet.ServletRequest;
import jakarta.servlet.ServletResponse;
import jakarta.servlet.http.HttpServletRequest;
import jakarta.servlet.http.HttpServletRequestWrapper;
import jakarta.servlet.http.HttpServletResponse;
import jakarta.servlet.http.MappingMatch;

import java.io.IOException;
import java.util.Map;
import java.util.Set;

/** A request in a servlet container. */
final class ServletExchange implements ServerExchange<ServletException> {
    /** Spring MVC sets one of these attributes when it turns an exception into a response. */
    private static final Set<String> EXCEPTION_ATTRIBUTES =
            Set.of(
                    "org.springframework.web.servlet.DispatcherServlet.EXCEPTION",
                    RequestDispatcher.ERROR_EXCEPTION);

    private static final String MATCHED_ROUTE =
            "org.springframework.web.servlet.HandlerMapping.bestMatchingPattern";

    private final HttpServletRequest request;
    private final HttpServletResponse response;
    private final FilterChain handler;
    private HeldResponse held; // null until the handler runs
    private boolean hasFailed;

    ServletExchange(HttpServletRequest request, HttpServletResponse response, FilterChain handler) {
        this.request = request;
        this.response = response;
        this.handler = handler;
    }

    @Override
    public String method() {
        return request.getMethod();
    }

    @Override
    public String path() {
        String path = request.getRequestURI();
        String root = request.getContextPath();
        return path.startsWith(root) ? path.substring(root.length()) : path;
    }

    @Override
    public String header(String name) {
        return request.getHeader(name);
    }

    @Override
    public void pass() throws IOException, ServletException {
        handler.doFilter(request, response);
    }

    @Override
    public boolean hold(Body body) throws IOException, ServletException {
        held = new HeldResponse(response, body);
        handler.doFilter(new WatchedRequest(), held);
        held.flushBuffer();
        return !hasFailed && held.getStatus() < 400;
    }

    @Override
    public int status() {
        return held.getStatus();
    }

    @Override
    public void release(Map<String, String> headers, byte[] body) throws IOException {
        headers.forEach(response::setHeader);
        held.send(body);
    }

    @Override
    public void reject(Reply problem) throws IOException {
        if (held != null) {
            held.discard();
        }
        ServletRoutes.send(response, "application/problem+json", problem);
    }

    /** Notices the route and handled exceptions, and refuses asynchronous handlers. */
    private final class WatchedRequest extends HttpServletRequestWrapper {
        WatchedRequest() {
            super(ServletExchange.this.request);
        }

        @Override
        public void setAttribute(String name, Object value) {
            hasFailed |= value != null && EXCEPTION_ATTRIBUTES.contains(name);
            // Open-in-view sets this attribute when it finds the session of the part.
            if (name.endsWith(".PARTICIPATE") && Scopes.current() instanceof Part part) {
                part.noteViewSession();
            } else if (name.equals(MATCHED_ROUTE)
                    && value instanceof String route
                    && Scopes.current() instanceof Part part) {
                boolean hasPrefix = getHttpServletMapping().getMappingMatch() == MappingMatch.PATH;
                part.noteRoute(method() + " " + (hasPrefix ? getServletPath() : "") + route);
            }
            super.setAttribute(name, value);
        }

        @Override
        public AsyncContext startAsync() {
            hasFailed = true;
            throw new IllegalStateException(
                    "an endpoint that joins cannot be asynchronous: do the work on the request's thread");
        }

        @Override
        public AsyncContext startAsync(ServletRequest wrapped, ServletResponse answer) {
            return startAsync();
        }
    }
}
