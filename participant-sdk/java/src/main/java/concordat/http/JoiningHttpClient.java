package concordat.http;

import concordat.Callees;
import concordat.OutgoingCall;

import java.io.IOException;
import java.net.Authenticator;
import java.net.CookieHandler;
import java.net.ProxySelector;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.net.http.HttpResponse.BodyHandler;
import java.net.http.HttpResponse.PushPromiseHandler;
import java.net.http.WebSocket;
import java.time.Duration;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;

import javax.net.ssl.SSLContext;
import javax.net.ssl.SSLParameters;

/**
 * A JDK HttpClient whose calls to the listed services carry the thread's joined transaction.
 * Thread-safe.
 */
public final class JoiningHttpClient extends HttpClient {
    private final HttpClient target;
    private final Callees callees;

    /**
     * Wraps a client, which the application still owns and closes.
     *
     * @throws IllegalArgumentException the client follows redirects
     */
    public JoiningHttpClient(HttpClient target, Callees callees) {
        if (target.followRedirects() != Redirect.NEVER) {
            throw new IllegalArgumentException(
                    "a redirect loses receipts and shows the xid to other hosts: use Redirect.NEVER");
        }
        this.target = target;
        this.callees = callees;
    }

    @Override
    public <T> HttpResponse<T> send(HttpRequest request, BodyHandler<T> body)
            throws IOException, InterruptedException {
        OutgoingCall call = begin(request);
        if (call == null) {
            return target.send(withoutCopies(request), body);
        }
        HttpResponse<T> response = null;
        try {
            response = target.send(withHeaders(request, call), body);
            return response;
        } finally {
            end(call, response);
        }
    }

    @Override
    public <T> CompletableFuture<HttpResponse<T>> sendAsync(
            HttpRequest request, BodyHandler<T> body) {
        return sendAsync(request, body, null);
    }

    @Override
    public <T> CompletableFuture<HttpResponse<T>> sendAsync(
            HttpRequest request, BodyHandler<T> body, PushPromiseHandler<T> pushes) {
        OutgoingCall call = begin(request);
        if (call == null) {
            return target.sendAsync(withoutCopies(request), body, pushes);
        }
        return target.sendAsync(withHeaders(request, call), body, pushes)
                .whenComplete((response, thrown) -> end(call, response));
    }

    private OutgoingCall begin(HttpRequest request) {
        return callees.contains(request.uri())
                ? OutgoingCall.begin(request.method(), request.uri()).orElse(null)
                : null;
    }

    private static boolean isKept(String header) {
        return OutgoingCall.REMOVED_HEADERS.stream().noneMatch(header::equalsIgnoreCase);
    }

    private static HttpRequest withoutCopies(HttpRequest request) {
        return request.headers().map().keySet().stream().allMatch(JoiningHttpClient::isKept)
                ? request
                : HttpRequest.newBuilder(request, (name, value) -> isKept(name)).build();
    }

    private static HttpRequest withHeaders(HttpRequest request, OutgoingCall call) {
        HttpRequest.Builder copy = HttpRequest.newBuilder(request, (name, value) -> isKept(name));
        call.addHeaders(request.headers().map()::containsKey, copy::setHeader);
        return copy.build();
    }

    private static void end(OutgoingCall call, HttpResponse<?> response) {
        if (response == null) {
            call.failed();
        } else {
            call.answered(response.statusCode(), response.headers().map());
        }
    }

    @Override
    public Optional<CookieHandler> cookieHandler() {
        return target.cookieHandler();
    }

    @Override
    public Optional<Duration> connectTimeout() {
        return target.connectTimeout();
    }

    @Override
    public Redirect followRedirects() {
        return target.followRedirects();
    }

    @Override
    public Optional<ProxySelector> proxy() {
        return target.proxy();
    }

    @Override
    public SSLContext sslContext() {
        return target.sslContext();
    }

    @Override
    public SSLParameters sslParameters() {
        return target.sslParameters();
    }

    @Override
    public Optional<Authenticator> authenticator() {
        return target.authenticator();
    }

    @Override
    public HttpClient.Version version() {
        return target.version();
    }

    @Override
    public Optional<Executor> executor() {
        return target.executor();
    }

    @Override
    public WebSocket.Builder newWebSocketBuilder() {
        return target.newWebSocketBuilder();
    }
}
