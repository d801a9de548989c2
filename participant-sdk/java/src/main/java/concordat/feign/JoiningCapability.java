package concordat.feign;

import concordat.Callees;
import concordat.OutgoingCall;

import feign.AsyncClient;
import feign.Capability;
import feign.Client;
import feign.InvocationHandlerFactory;
import feign.Request;
import feign.RequestTemplate;
import feign.Response;

import java.net.URI;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.atomic.AtomicBoolean;

/**
 * Makes the calls of Feign clients to the listed services carry the thread's joined transaction.
 * Such calls follow no redirects. The transaction reaches the thread of a circuit breaker, and a
 * call that the breaker does not send has no receipt. Thread-safe.
 */
public final class JoiningCapability implements Capability {
    private final Callees callees;
    private final Invocations invocations;

    /** Creates the capability. The list may have base URLs, and names of Feign clients. */
    public JoiningCapability(Callees callees) {
        this.callees = callees;
        this.invocations = new Invocations(callees);
    }

    @Override
    public InvocationHandlerFactory enrich(InvocationHandlerFactory factory) {
        return invocations.watch(factory);
    }

    @Override
    public Client enrich(Client client) {
        return (request, options) -> {
            OutgoingCall call = begin(request);
            if (call == null) {
                Invocations.ending().set(true);
                return client.execute(withHeaders(request, null), options);
            }
            Response response = null;
            try {
                response = client.execute(withHeaders(request, call), withoutRedirects(options));
                return response;
            } finally {
                end(call, response, Invocations.ending());
            }
        };
    }

    @Override
    public AsyncClient<Object> enrich(AsyncClient<Object> client) {
        return (request, options, context) -> {
            OutgoingCall call = begin(request);
            AtomicBoolean ending = Invocations.ending();
            if (call == null) {
                ending.set(true);
                return client.execute(withHeaders(request, null), options, context);
            }
            return client.execute(withHeaders(request, call), withoutRedirects(options), context)
                    .whenComplete((response, thrown) -> end(call, response, ending));
        };
    }

    private OutgoingCall begin(Request request) {
        URI url = URI.create(request.url().split("\\?", 2)[0]);
        RequestTemplate template = request.requestTemplate();
        String name =
                template == null || template.feignTarget() == null
                        ? null
                        : template.feignTarget().name();
        return callees.containsName(name) || callees.contains(url)
                ? OutgoingCall.begin(request.httpMethod().name(), url).orElse(null)
                : null;
    }

    /** `call` is null outside a transaction. */
    private static Request withHeaders(Request request, OutgoingCall call) {
        Map<String, Collection<String>> headers = new TreeMap<>(String.CASE_INSENSITIVE_ORDER);
        headers.putAll(request.headers());
        int given = headers.size();
        OutgoingCall.REMOVED_HEADERS.forEach(headers::remove);
        if (call != null) {
            call.addHeaders(
                    headers::containsKey, (name, value) -> headers.put(name, List.of(value)));
        } else if (headers.size() == given) {
            return request;
        }
        return Request.create(
                request.httpMethod(),
                request.url(),
                headers,
                request.body(),
                request.charset(),
                request.requestTemplate());
    }

    private static Request.Options withoutRedirects(Request.Options options) {
        return new Request.Options(
                options.connectTimeout(),
                options.connectTimeoutUnit(),
                options.readTimeout(),
                options.readTimeoutUnit(),
                false);
    }

    private static void end(OutgoingCall call, Response response, AtomicBoolean ending) {
        ending.set(true);
        if (response == null) {
            call.failed();
        } else {
            call.answered(response.status(), response.headers());
        }
    }
}
