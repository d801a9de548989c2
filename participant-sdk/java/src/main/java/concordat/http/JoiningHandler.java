package concordat.http;

import com.sun.net.httpserver.Filter;
import com.sun.net.httpserver.HttpExchange;
import com.sun.net.httpserver.HttpHandler;
import com.sun.net.httpserver.HttpServer;

import concordat.Endpoints;

import java.io.IOException;
import java.util.concurrent.Executor;
import java.util.concurrent.SynchronousQueue;
import java.util.concurrent.ThreadPoolExecutor;

/**
 * Lets a handler of the JDK's HttpServer join its callers' transactions. It runs after the
 * context's filters and authenticator. The server needs an executor with several threads.
 *
 * <p>Wrap the server's other handlers too, so that they reject a transaction.
 *
 * <p>Joining is beta: see docs/reference/stability.md.
 */
public final class JoiningHandler implements HttpHandler {
    private final Endpoints endpoints;
    private final HttpHandler handler;

    /** Wraps a handler, which must answer before it returns. */
    public JoiningHandler(Endpoints endpoints, HttpHandler handler) {
        this.endpoints = endpoints;
        this.handler = handler;
    }

    /**
     * Returns a filter that forwards requests whose part is open at another replica. A context with
     * filters needs it as its first one, also so that their queries see what the part has written.
     * Without filters the handler forwards.
     */
    public static Filter outermost(Endpoints endpoints) {
        return new Filter() {
            @Override
            public void doFilter(HttpExchange exchange, Chain others) throws IOException {
                JdkForwarding request = new JdkForwarding(exchange);
                if (!endpoints.forward(request)) {
                    endpoints.runFilters(request, () -> others.doFilter(exchange));
                }
            }

            @Override
            public String description() {
                return "forwards joined requests to the replica that has their part";
            }
        };
    }

    @Override
    public void handle(HttpExchange exchange) throws IOException {
        if (exchange.getHttpContext().getFilters().isEmpty()
                && endpoints.forward(new JdkForwarding(exchange))) {
            return;
        }
        Executor executor = exchange.getHttpContext().getServer().getExecutor();
        if (executor instanceof ThreadPoolExecutor pool) { // it grows only when its queue is full
            endpoints.setServerThreads(
                    pool.getQueue() instanceof SynchronousQueue
                            ? pool.getMaximumPoolSize()
                            : pool.getCorePoolSize());
        } else if (executor == null
                || executor.getClass().getModule() == HttpServer.class.getModule()) {
            endpoints.setServerThreads(1); // the default executor uses the server's only thread
        }
        endpoints.serve(new JdkExchange(exchange, handler));
    }
}
