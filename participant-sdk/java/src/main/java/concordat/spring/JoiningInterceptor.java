package concordat.spring;

import concordat.Callees;
import concordat.OutgoingCall;

import org.springframework.core.Ordered;
import org.springframework.http.HttpHeaders;
import org.springframework.http.HttpRequest;
import org.springframework.http.client.ClientHttpRequestExecution;
import org.springframework.http.client.ClientHttpRequestInterceptor;
import org.springframework.http.client.ClientHttpResponse;
import org.springframework.util.ReflectionUtils;

import java.io.IOException;
import java.lang.reflect.Method;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;

/**
 * Makes the calls of a RestClient or RestTemplate to the listed services carry the thread's joined
 * transaction. In Spring Boot it is a bean, which the starter adds to the clients that it can
 * reach. Thread-safe.
 *
 * <p>Spring buffers the request bodies of a client that has an interceptor. A client that follows a
 * redirect loses the receipt, and shows the xid to the new host. In Spring Boot 4 the injected
 * builders need the dependency spring-boot-restclient.
 */
public final class JoiningInterceptor implements ClientHttpRequestInterceptor, Ordered {
    /** Its parameter is an Object in Spring 6, and a String in Spring 7. */
    private static final Method REMOVE =
            Objects.requireNonNullElseGet(
                    ReflectionUtils.findMethod(HttpHeaders.class, "remove", String.class),
                    () -> ReflectionUtils.findMethod(HttpHeaders.class, "remove", Object.class));

    private final Callees callees;

    /** Creates the interceptor for calls to these services. */
    public JoiningInterceptor(Callees callees) {
        this.callees = callees;
    }

    /** Comes first, because a load balancer replaces the host that is listed. */
    @Override
    public int getOrder() {
        return HIGHEST_PRECEDENCE;
    }

    @Override
    public ClientHttpResponse intercept(
            HttpRequest request, byte[] body, ClientHttpRequestExecution execution)
            throws IOException {
        HttpHeaders sent = request.getHeaders();
        for (String copied : OutgoingCall.REMOVED_HEADERS) {
            if (sent.getFirst(copied) != null) {
                ReflectionUtils.invokeMethod(REMOVE, sent, copied);
            }
        }
        OutgoingCall call =
                callees.contains(request.getURI())
                        ? OutgoingCall.begin(request.getMethod().name(), request.getURI())
                                .orElse(null)
                        : null;
        if (call == null) {
            return execution.execute(request, body);
        }
        try {
            call.addHeaders(name -> sent.getFirst(name) != null, sent::set);
            ClientHttpResponse response = execution.execute(request, body);
            Map<String, List<String>> received =
                    new HashMap<>(); // HttpHeaders is no Map in Spring 7
            response.getHeaders().forEach(received::put);
            call.answered(response.getStatusCode().value(), received);
            return response;
        } catch (IOException | RuntimeException e) {
            call.failed();
            throw e;
        }
    }
}
