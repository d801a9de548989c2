package concordat.http;

import concordat.Endpoints;
import concordat.internal.shared.Failure;

import jakarta.servlet.DispatcherType;
import jakarta.servlet.Filter;
import jakarta.servlet.FilterChain;
import jakarta.servlet.ServletException;
import jakarta.servlet.ServletRequest;
import jakarta.servlet.ServletResponse;
import jakarta.servlet.http.HttpServletRequest;
import jakarta.servlet.http.HttpServletResponse;

import java.io.IOException;

/**
 * Lets the endpoints of a servlet container join their callers' transactions. Map it to all paths,
 * after the filters that authenticate.
 *
 * <p>Joining is beta: see docs/reference/stability.md.
 */
public final class JoiningFilter implements Filter {
    private final Endpoints endpoints;

    /** Creates the filter. The paths of the endpoints are those below the context path. */
    public JoiningFilter(Endpoints endpoints) {
        this.endpoints = endpoints;
    }

    /**
     * Returns a filter to map before all others. With it, SQL that those send through a {@link
     * concordat.JoiningDataSource} after the prepare waits at most 5 s for a lock, and names the
     * cause. In a request without a transaction, they may call listed services.
     */
    public static Filter outermost() {
        return outermost(Endpoints.NONE);
    }

    /**
     * Does the same as {@link #outermost()}, and forwards requests whose part is open at another
     * replica. That replica authenticates them. There, the queries of other filters see what the
     * part has written.
     */
    public static Filter outermost(Endpoints endpoints) {
        return (request, response, others) -> {
            var exchange =
                    new ServletForwarding(
                            (HttpServletRequest) request, (HttpServletResponse) response);
            if (request.getDispatcherType() == DispatcherType.REQUEST
                    && endpoints.forward(exchange)) {
                return;
            }
            try {
                endpoints.runFilters(exchange, () -> others.doFilter(request, response));
            } catch (Exception thrown) {
                throw Failure.<ServletException>rethrow(thrown);
            }
        };
    }

    @Override
    public void doFilter(ServletRequest request, ServletResponse response, FilterChain others)
            throws IOException, ServletException {
        if (request.getDispatcherType() == DispatcherType.REQUEST) {
            endpoints.serve(
                    new ServletExchange(
                            (HttpServletRequest) request, (HttpServletResponse) response, others));
        } else {
            others.doFilter(request, response);
        }
    }
}
