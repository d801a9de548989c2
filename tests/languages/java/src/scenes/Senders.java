package scenes;

import concordat.Callees;
import concordat.feign.JoiningCapability;
import concordat.http.JoiningHttpClient;

import feign.Feign;
import feign.Headers;
import feign.Request;
import feign.RequestLine;
import feign.RetryPolicy;
import feign.Target;

import org.springframework.http.MediaType;
import org.springframework.http.RequestEntity;
import org.springframework.http.client.JdkClientHttpRequestFactory;
import org.springframework.web.client.RestClient;
import org.springframework.web.client.RestTemplate;

import java.io.IOException;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.time.Duration;

/** The HTTP clients of the stores. */
@SuppressWarnings("removal") // RestTemplate
final class Senders {
    private static final Duration TIMEOUT = Duration.ofSeconds(30);
    private static final Callees LOOPBACK = Callees.of("127.0.0.1");

    /**
     * Sends GET if the body is null, and POST otherwise. A status of 400 or above is an exception.
     */
    interface Sender {
        byte[] send(URI url, byte[] body) throws Exception;
    }

    interface Api {
        @RequestLine("GET")
        byte[] get(URI url);

        @RequestLine("POST")
        @Headers("Content-Type: application/json")
        byte[] post(URI url, byte[] body);
    }

    private Senders() {}

    static Sender jdk() {
        HttpClient http = new JoiningHttpClient(Store.HTTP, LOOPBACK);
        return (url, body) -> {
            HttpRequest.Builder request = HttpRequest.newBuilder(url).timeout(TIMEOUT);
            if (body != null) {
                request.header("Content-Type", "application/json")
                        .POST(HttpRequest.BodyPublishers.ofByteArray(body));
            }
            var response = http.send(request.build(), HttpResponse.BodyHandlers.ofByteArray());
            if (response.statusCode() >= 400) {
                throw new IOException("the status is " + response.statusCode());
            }
            return response.body();
        };
    }

    static Sender feign() {
        Api api =
                Feign.builder()
                        .addCapability(new JoiningCapability(Callees.of("peer")))
                        .retryPolicy(RetryPolicy.never())
                        .options(new Request.Options(TIMEOUT, TIMEOUT, true))
                        .target(Target.EmptyTarget.create(Api.class, "peer"));
        return (url, body) -> body == null ? api.get(url) : api.post(url, body);
    }

    static JdkClientHttpRequestFactory requestFactory() {
        JdkClientHttpRequestFactory factory = new JdkClientHttpRequestFactory(Store.HTTP);
        factory.setReadTimeout(TIMEOUT);
        return factory;
    }

    static Sender of(RestClient rest) {
        return (url, body) ->
                body == null
                        ? rest.get().uri(url).retrieve().body(byte[].class)
                        : rest.post()
                                .uri(url)
                                .contentType(MediaType.APPLICATION_JSON)
                                .body(body)
                                .retrieve()
                                .body(byte[].class);
    }

    static Sender of(RestTemplate rest) {
        return (url, body) ->
                body == null
                        ? rest.getForObject(url, byte[].class)
                        : rest.exchange(
                                        RequestEntity.post(url)
                                                .contentType(MediaType.APPLICATION_JSON)
                                                .body(body),
                                        byte[].class)
                                .getBody();
    }
}
