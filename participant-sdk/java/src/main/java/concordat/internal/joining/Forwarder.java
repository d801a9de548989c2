package concordat.internal.joining;

import concordat.ForwardableExchange;
import concordat.internal.shared.Ticket;
import concordat.internal.shared.Urls;

import java.io.BufferedInputStream;
import java.io.BufferedOutputStream;
import java.io.EOFException;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.io.UncheckedIOException;
import java.net.InetSocketAddress;
import java.net.Proxy;
import java.net.Socket;
import java.net.URI;
import java.nio.charset.StandardCharsets;
import java.security.NoSuchAlgorithmException;
import java.util.Arrays;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;

import javax.net.ssl.SSLContext;
import javax.net.ssl.SSLParameters;
import javax.net.ssl.SSLSocket;

/**
 * Sends a request to the owner of a part. The JDK's clients replace the header Host, repeat
 * requests, and cannot demand a certificate for another host. So this class speaks HTTP/1.1 itself.
 * Each request has a new connection, because a failure on an idle one must not be repeated.
 * Thread-safe.
 *
 * @param tls null for Java's own authorities
 * @param url that of the service, or null
 */
public record Forwarder(SSLContext tls, String url) {
    private static final int CONNECT_MS = 2000;
    private static final int LONGEST_MINUTES = 10;

    /** The response has not been sent on when this throws. */
    public HttpAnswer send(String owner, ForwardableExchange request, InputStream body)
            throws IOException {
        URI address = URI.create(owner);
        boolean isSecure = address.getScheme().equals("https");
        String authority = address.getAuthority();
        int colon = authority.lastIndexOf(':');
        boolean hasPort = colon > authority.lastIndexOf(']') && colon < authority.length() - 1;
        int port = hasPort ? Integer.parseInt(authority.substring(colon + 1)) : isSecure ? 443 : 80;
        CompletableFuture<Void> done = new CompletableFuture<>();
        try (Socket plain = new Socket(Proxy.NO_PROXY)) {
            // A socket has no limit for writes.
            done.orTimeout(LONGEST_MINUTES, TimeUnit.MINUTES)
                    .whenComplete((none, late) -> close(plain));
            plain.setTcpNoDelay(true);
            plain.connect(new InetSocketAddress(Urls.host(owner), port), CONNECT_MS);
            try (Socket socket = isSecure ? secure(plain, url == null ? owner : url) : plain) {
                return exchange(socket, authority, request, body);
            }
        } finally {
            done.complete(null);
        }
    }

    private static void close(Socket socket) {
        try {
            socket.close();
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    private Socket secure(Socket plain, String certified) throws IOException {
        SSLContext context;
        try {
            context = tls == null ? SSLContext.getDefault() : tls;
        } catch (NoSuchAlgorithmException e) {
            throw new IOException(e);
        }
        String host = Urls.host(certified).replaceAll("[\\[\\]]", "");
        SSLSocket socket =
                (SSLSocket)
                        context.getSocketFactory().createSocket(plain, host, plain.getPort(), true);
        SSLParameters parameters = socket.getSSLParameters();
        parameters.setEndpointIdentificationAlgorithm("HTTPS");
        socket.setSSLParameters(parameters);
        socket.startHandshake();
        return socket;
    }

    private static HttpAnswer exchange(
            Socket socket, String authority, ForwardableExchange request, InputStream body)
            throws IOException {
        long length = request.bodyLength();
        StringBuilder head =
                new StringBuilder(request.method() + " " + request.target() + " HTTP/1.1\r\n");
        var headers = HttpAnswer.endToEnd(request.headers());
        headers.remove("Content-Length");
        headers.putIfAbsent("Host", List.of(authority));
        headers.put(Ticket.FORWARDED, List.of("1"));
        headers.put("Connection", List.of("close"));
        if (length < 0) {
            headers.put("Transfer-Encoding", List.of("chunked"));
        } else if (length > 0 || request.header("Content-Length") != null) {
            headers.put("Content-Length", List.of(Long.toString(length)));
        }
        headers.forEach((name, values) ->
                values.forEach(value ->
                        head.append(name + ": " + value.replaceAll("[\r\n]", " ") + "\r\n")));
        OutputStream output = new BufferedOutputStream(socket.getOutputStream());
        // The owner may answer before it has read the body.
        if (write(output, bytes(head + "\r\n"))) {
            sendBody(body, length, output);
        }
        return HttpAnswer.read(new BufferedInputStream(socket.getInputStream()), request.method());
    }

    /** It throws only if the request's own body breaks off. */
    private static void sendBody(InputStream body, long length, OutputStream output)
            throws IOException {
        byte[] buffer = new byte[16_384];
        for (long left = length < 0 ? Long.MAX_VALUE : length; left > 0; ) {
            int read = body.read(buffer, 0, (int) Math.min(left, buffer.length));
            if (read < 0 && length >= 0) {
                throw new EOFException("the body is shorter than its Content-Length");
            }
            byte[] chunk = Arrays.copyOf(buffer, Math.max(read, 0));
            boolean isSent =
                    length < 0
                            ? write(
                                    output,
                                    bytes(Integer.toHexString(chunk.length) + "\r\n"),
                                    chunk,
                                    bytes("\r\n"))
                            : write(output, chunk);
            left = read < 0 || !isSent ? 0 : left - read;
        }
    }

    private static boolean write(OutputStream output, byte[]... pieces) {
        try {
            for (byte[] piece : pieces) {
                output.write(piece);
            }
            output.flush();
            return true;
        } catch (IOException closedByOwner) {
            return false;
        }
    }

    private static byte[] bytes(String text) {
        return text.getBytes(StandardCharsets.ISO_8859_1);
    }
}
