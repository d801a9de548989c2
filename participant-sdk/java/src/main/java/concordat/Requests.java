package concordat;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import com.fasterxml.jackson.databind.node.JsonNodeFactory;

import java.io.IOException;
import java.net.ConnectException;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpConnectTimeoutException;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.time.Duration;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;

import javax.net.ssl.SSLContext;

/**
 * Requests to coordinators and to other participants. They go through no proxy and follow no
 * redirects. Thread-safe.
 */
final class Requests {
    static final Duration SHORT = Duration.ofSeconds(3);
    private static final Duration FOR_THE_BODY = Duration.ofSeconds(1);
    private static final ObjectMapper JSON = ExactJson.builder().build();

    /**
     * An answer; status 0 is none, and `why` says what happened. A request that was not sent had no
     * effect.
     */
    record Heard(int status, JsonNode body, String why, boolean isSent) {}

    private final HttpClient http;
    private final String authorization; // or null

    Requests(String token, SSLContext tls) {
        HttpClient.Builder builder =
                HttpClient.newBuilder()
                        .version(HttpClient.Version.HTTP_1_1)
                        .connectTimeout(SHORT)
                        .proxy(HttpClient.Builder.NO_PROXY)
                        .followRedirects(HttpClient.Redirect.NEVER);
        this.http = (tls == null ? builder : builder.sslContext(tls)).build();
        this.authorization = token == null || token.isBlank() ? null : "Bearer " + token.strip();
    }

    /**
     * Base URLs without a slash at their end. Empty texts are left out, as splitting an empty
     * setting gives them.
     */
    static List<String> bases(String... urls) {
        return Arrays.stream(urls)
                .map(String::strip)
                .filter(url -> !url.isEmpty())
                .map(Requests::base)
                .toList();
    }

    static String base(String url) {
        URI uri = URI.create(url);
        if (!List.of("http", "https").contains(String.valueOf(uri.getScheme()))
                || uri.getHost() == null) {
            throw new IllegalArgumentException(url + " is no http:// or https:// URL");
        }
        return url.replaceFirst("/+$", "");
    }

    /** Asks a coordinator, with the token. */
    Heard coordinator(
            String method,
            String url,
            Map<String, String> headers,
            JsonNode body,
            Duration timeout) {
        return send(method, url, headers, body, timeout, authorization);
    }

    /** Asks another participant, which has no use for the token. */
    Heard participant(String url, String capability) {
        return send("GET", url, Map.of("Concordat-Capability", capability), null, SHORT, null);
    }

    private Heard send(
            String method,
            String url,
            Map<String, String> headers,
            JsonNode body,
            Duration timeout,
            String authorization) {
        URI uri;
        HttpRequest.Builder request;
        try {
            uri = URI.create(url);
            request = HttpRequest.newBuilder(uri).timeout(timeout);
        } catch (IllegalArgumentException e) { // others registered it so
            return new Heard(
                    0, JsonNodeFactory.instance.objectNode(), url + ": " + e.getMessage(), false);
        }
        headers.forEach(request::setHeader);
        if (authorization != null) {
            request.setHeader("Authorization", authorization);
        }
        if (body == null) {
            request.method(method, HttpRequest.BodyPublishers.noBody());
        } else {
            request.setHeader("Content-Type", "application/json")
                    .method(method, HttpRequest.BodyPublishers.ofString(body.toString()));
        }
        CompletableFuture<HttpResponse<byte[]>> answer =
                http.sendAsync(request.build(), HttpResponse.BodyHandlers.ofByteArray());
        try {
            // The request's own timeout ends when the headers arrive. It comes first here, because
            // it tells whether a connection was made.
            HttpResponse<byte[]> reply =
                    answer.get(timeout.plus(FOR_THE_BODY).toNanos(), TimeUnit.NANOSECONDS);
            return new Heard(
                    reply.statusCode(),
                    objectIn(reply.body()),
                    uri.getAuthority() + " answered " + reply.statusCode(),
                    true);
        } catch (TimeoutException e) {
            return new Heard(
                    0,
                    JsonNodeFactory.instance.objectNode(),
                    uri.getAuthority() + ": no answer in time",
                    true);
        } catch (ExecutionException failed) {
            Throwable e = failed.getCause();
            boolean isSent =
                    !(e instanceof ConnectException || e instanceof HttpConnectTimeoutException);
            return new Heard(
                    0,
                    JsonNodeFactory.instance.objectNode(),
                    uri.getAuthority() + ": " + reason(e),
                    isSent);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            return new Heard(
                    0, JsonNodeFactory.instance.objectNode(), "the thread was interrupted", true);
        } finally {
            answer.cancel(true);
        }
    }

    /** The JDK leaves many of its exceptions without a message. */
    private static String reason(Throwable thrown) {
        Throwable cause = thrown;
        while (cause.getMessage() == null && cause.getCause() != null) {
            cause = cause.getCause();
        }
        String what =
                thrown instanceof ConnectException || thrown instanceof HttpConnectTimeoutException
                        ? "no connection"
                        : thrown.getClass().getSimpleName();
        return cause.getMessage() == null ? what : what + ", " + cause.getMessage();
    }

    private static JsonNode objectIn(byte[] body) {
        try {
            JsonNode told = JSON.readTree(body);
            return told.isObject() ? told : JsonNodeFactory.instance.objectNode();
        } catch (IOException e) {
            return JsonNodeFactory.instance.objectNode();
        }
    }
}
