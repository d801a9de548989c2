package concordat.spring;

import concordat.Callees;
import concordat.OutgoingCall;

import org.springframework.core.Ordered;
import org.springframework.http.HttpHeaders;
import org.springframework.http.HttpRequest;
import org.springframework.http.client.ClientHttpRequestExecution;
import org.springframework.http.client.ClientHttpRequestInterceptor;
import org.springframework.http.client.ClientHttpResponse;

import java.io.IOException;
import java.util.HashMap;
import java.util.List;
import java.util.Map;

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
        OutgoingCall call =
                callees.contains(request.getURI())
                        ? OutgoingCall.begin(
                                        request.getMethod().name(),
                                        request.getURI(),
                                        callees.isStrict())
                                .orElse(null)
                        : null;
        if (call == null) {
            return execution.execute(request, body);
        }
        try {
            HttpHeaders sent = request.getHeaders();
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
