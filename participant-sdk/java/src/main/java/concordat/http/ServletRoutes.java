package concordat.http;

import concordat.Participants;
import concordat.Reply;
import concordat.internal.shared.Scopes;

import jakarta.servlet.Filter;
import jakarta.servlet.FilterChain;
import jakarta.servlet.ServletException;
import jakarta.servlet.ServletRequest;
import jakarta.servlet.ServletResponse;
import jakarta.servlet.http.HttpServletRequest;
import jakarta.servlet.http.HttpServletResponse;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.util.function.Consumer;

/**
 * The routes for a servlet container, at /v1/branches/*. It is a filter so that it can come before
 * those that want a login or a CSRF token: coordinators show a secret of their own.
 */
public final class ServletRoutes implements Filter {
    private final Participants participants;
    private final Consumer<HttpServletRequest> beforeCall;

    /** Creates the filter that passes requests to the participants. */
    public ServletRoutes(Participants participants) {
        this(participants, request -> {});
    }

    /**
     * Creates a filter that shows each request to `beforeCall` first, for example to name its span.
     */
    public ServletRoutes(Participants participants, Consumer<HttpServletRequest> beforeCall) {
        this.participants = participants;
        this.beforeCall = beforeCall;
    }

    @Override
    public void doFilter(ServletRequest request, ServletResponse response, FilterChain others)
            throws IOException, ServletException {
        // An application that only starts transactions has no routes.
        if (participants.names().isEmpty()) {
            others.doFilter(request, response);
            return;
        }
        // A function's calls would commit by themselves, so it must not pass for a plain request.
        Scopes.Scope outer = Scopes.enter(null);
        try {
            serve((HttpServletRequest) request, (HttpServletResponse) response);
        } finally {
            Scopes.enter(outer);
        }
    }

    private void serve(HttpServletRequest call, HttpServletResponse response) throws IOException {
        beforeCall.accept(call);
        Participants service = participants.serviceFor(call.getRequestURI());
        Reply reply =
                service.serve(
                        call.getMethod(),
                        call.getRequestURI(),
                        call::getHeader,
                        call.getInputStream());
        service.replyHeaders().forEach(response::setHeader);
        send(response, "application/json", reply);
    }

    static void send(HttpServletResponse response, String type, Reply reply) throws IOException {
        byte[] body = reply.body().getBytes(StandardCharsets.UTF_8);
        response.setStatus(reply.status());
        response.setContentType(type);
        response.setContentLength(body.length);
        response.getOutputStream().write(body);
    }
}
