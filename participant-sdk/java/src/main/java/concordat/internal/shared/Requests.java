package concordat.internal.shared;

import com.fasterxml.jackson.databind.JsonNode;

import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.net.ConnectException;
import java.net.HttpURLConnection;
import java.net.Proxy;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpConnectTimeoutException;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.HashMap;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Executor;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;

import javax.net.ssl.SSLContext;

/**
 * Sends requests to coordinators and to other participants. They go through no proxy and follow no
 * redirects. Thread-safe.
 */
public final class Requests {
    /**
     * Runs what follows a request or a pause, so that no code of the application runs on a timer's
     * thread.
     */
    public static final Executor THREADS =
            Executors.newCachedThreadPool(Threads.named("concordat-http"));

    private static final Duration SHORT = Duration.ofSeconds(3);

    /** The node may first ask the holder of the name for 3 s. */
    private static final Duration FOR_REGISTRATION = Duration.ofSeconds(5);

    private static final Duration FOR_THE_BODY = Duration.ofSeconds(1);

    /** `body` is a JSON text, or null. */
    public record Request(
            String method,
            String url,
            Map<String, String> headers,
            String body,
            Duration timeout) {}

    /**
     * An answer. The status 0 is none, and `why` says what happened. A request that was not sent
     * had no effect.
     */
    public record Response(int status, JsonNode body, String why, boolean isSent) {
        /** Returns true if repeating the request cannot help. */
        public boolean isRejection() {
            return status / 100 == 4 && status != 408 && status != 425 && status != 429;
        }

        public String code() {
            return body.path("code").asText();
        }

        public String detail() {
            return body.path("detail").asText(body.path("title").asText(why));
        }

        public static Response none(String why, boolean isSent) {
            return new Response(0, Json.object(), why, isSent);
        }

        static Response of(URI uri, int status, byte[] body) {
            JsonNode members;
            try {
                members = Json.MAPPER.readTree(body);
            } catch (IOException e) {
                members = Json.object();
            }
            return new Response(
                    status,
                    members.isObject() ? members : Json.object(),
                    uri.getAuthority() + " answered " + status,
                    true);
        }
    }

    private final SSLContext tls; // or null
    private final Token token;
    private HttpClient http;

    public Requests(Token token, SSLContext tls) {
        this.tls = tls;
        this.token = token;
    }

    /** Creates the client for the first request, because that reads all certificates. */
    private synchronized HttpClient http() {
        if (http == null) {
            HttpClient.Builder builder =
                    HttpClient.newBuilder()
                            .version(HttpClient.Version.HTTP_1_1)
                            .connectTimeout(SHORT)
                            .proxy(HttpClient.Builder.NO_PROXY)
                            .followRedirects(HttpClient.Redirect.NEVER);
            http = (tls == null ? builder : builder.sslContext(tls)).build();
        }
        return http;
    }

    /** Asks a coordinator, with the token. The future does not fail. */
    public CompletableFuture<Response> coordinatorAsync(Request request) {
        Map<String, String> headers = new HashMap<>(request.headers);
        token.authorization().ifPresent(value -> headers.put("Authorization", value));
        return send(
                new Request(request.method, request.url, headers, request.body, request.timeout));
    }

    /** Asks a coordinator, and waits a few seconds. */
    public Response coordinator(
            String method, String url, Map<String, String> headers, String body) {
        return await(coordinatorAsync(new Request(method, url, headers, body, SHORT)));
    }

    public Response register(String url, Map<String, String> headers, String body) {
        return await(coordinatorAsync(new Request("PUT", url, headers, body, FOR_REGISTRATION)));
    }

    /** Asks another participant, which must not see the token, and waits a few seconds. */
    public Response participant(
            String method, String url, Map<String, String> headers, String body) {
        return await(send(new Request(method, url, headers, body, SHORT)));
    }

    /** Sends GET without the token. The future does not fail. */
    public CompletableFuture<Response> probe(String url, Duration timeout) {
        return send(new Request("GET", url, Map.of(), null, timeout));
    }

    private static Response await(CompletableFuture<Response> response) {
        try {
            return response.get();
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            return Response.none("the thread was interrupted", true);
        } catch (ExecutionException e) {
            return Response.none(reason(e.getCause()), true);
        }
    }

    private CompletableFuture<Response> send(Request request) {
        URI uri;
        CompletableFuture<Response> response;
        try {
            uri = URI.create(request.url);
            response =
                    uri.getHost() == null
                                    && request.url.startsWith("http://")
                                    && Urls.host(request.url) != null
                            ? CompletableFuture.supplyAsync(
                                    () -> sendByUrlConnection(uri, request), THREADS)
                            : sendByHttpClient(uri, request);
        } catch (IllegalArgumentException e) { // another service has registered this URL
            return CompletableFuture.completedFuture(
                    Response.none(request.url + ": " + e.getMessage(), false));
        }
        // The request's own timeout ends when the headers arrive. It comes first, because it tells
        // whether a connection was made.
        return response.orTimeout(
                        request.timeout.plus(FOR_THE_BODY).toNanos(), TimeUnit.NANOSECONDS)
                .exceptionallyAsync(thrown -> failed(uri, thrown), THREADS);
    }

    private CompletableFuture<Response> sendByHttpClient(URI uri, Request request) {
        HttpRequest.Builder builder = HttpRequest.newBuilder(uri).timeout(request.timeout);
        request.headers.forEach(builder::setHeader);
        if (request.body == null) {
            builder.method(request.method, HttpRequest.BodyPublishers.noBody());
        } else {
            builder.setHeader("Content-Type", "application/json")
                    .method(request.method, HttpRequest.BodyPublishers.ofString(request.body));
        }
        CompletableFuture<HttpResponse<byte[]>> exchange =
                http().sendAsync(builder.build(), HttpResponse.BodyHandlers.ofByteArray());
        CompletableFuture<Response> response =
                exchange.thenApply(reply -> Response.of(uri, reply.statusCode(), reply.body()));
        response.whenComplete((reply, thrown) -> exchange.cancel(true));
        return response;
    }

    /** HttpClient rejects host names with an underscore. The older API takes them. */
    private static Response sendByUrlConnection(URI uri, Request request) {
        boolean isConnected = false;
        try {
            HttpURLConnection connection =
                    (HttpURLConnection) uri.toURL().openConnection(Proxy.NO_PROXY);
            connection.setRequestMethod(request.method);
            connection.setInstanceFollowRedirects(false);
            connection.setConnectTimeout(
                    (int) Math.min(SHORT.toMillis(), request.timeout.toMillis() + 1));
            connection.setReadTimeout((int) request.timeout.toMillis() + 1);
            request.headers.forEach(connection::setRequestProperty);
            connection.setRequestProperty("Accept", "application/json");
            if (request.body != null) {
                connection.setRequestProperty("Content-Type", "application/json");
                connection.setDoOutput(true);
                // Otherwise the JDK silently repeats a request that may have had an effect.
                connection.setFixedLengthStreamingMode(
                        request.body.getBytes(StandardCharsets.UTF_8).length);
            }
            connection.connect();
            isConnected = true;
            return exchange(uri, connection, request.body);
        } catch (IOException e) {
            return Response.none(uri.getAuthority() + ": " + reason(e), isConnected);
        }
    }

    private static Response exchange(URI uri, HttpURLConnection connection, String body)
            throws IOException {
        if (body != null) {
            try (OutputStream output = connection.getOutputStream()) {
                output.write(body.getBytes(StandardCharsets.UTF_8));
            }
        }
        int status = connection.getResponseCode();
        if (status == 401 && body != null) { // the JDK discards this answer to a streamed request
            return Response.of(
                    uri, status, "{\"effect\": \"none\"}".getBytes(StandardCharsets.UTF_8));
        }
        try (InputStream input =
                status < 400 ? connection.getInputStream() : connection.getErrorStream()) {
            return Response.of(uri, status, input == null ? new byte[0] : input.readAllBytes());
        }
    }

    private static Response failed(URI uri, Throwable thrown) {
        Throwable error = thrown instanceof CompletionException ? thrown.getCause() : thrown;
        String why = error instanceof TimeoutException ? "no answer in time" : reason(error);
        return Response.none(uri.getAuthority() + ": " + why, !isNoConnection(error));
    }

    private static boolean isNoConnection(Throwable error) {
        return error instanceof ConnectException || error instanceof HttpConnectTimeoutException;
    }

    /** The JDK leaves many of its exceptions without a message. */
    private static String reason(Throwable error) {
        Throwable cause = error;
        while (cause.getMessage() == null && cause.getCause() != null) {
            cause = cause.getCause();
        }
        String what = isNoConnection(error) ? "no connection" : error.getClass().getSimpleName();
        return cause.getMessage() == null ? what : what + ", " + cause.getMessage();
    }
}
