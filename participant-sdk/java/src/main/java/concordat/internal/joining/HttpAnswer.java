package concordat.internal.joining;

import java.io.ByteArrayOutputStream;
import java.io.EOFException;
import java.io.IOException;
import java.io.InputStream;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** The response of an owner, without the headers of one hop. */
public record HttpAnswer(int status, Map<String, List<String>> headers, byte[] body) {
    private static final int MOST_LINE_BYTES = 65_536;
    private static final int MOST_HEADERS = 1000;

    /** A joined handler may write 1 MiB. Filters around it may add to that. */
    private static final int MOST_BODY_BYTES = 4 << 20;

    private static final Pattern STATUS = Pattern.compile("HTTP/1\\.[01] ([1-5][0-9]{2})( .*)?");
    private static final Set<String> OF_ONE_HOP =
            Set.of(
                    "connection",
                    "keep-alive",
                    "proxy-authenticate",
                    "proxy-authorization",
                    "proxy-connection",
                    "te",
                    "trailer",
                    "transfer-encoding",
                    "upgrade",
                    "expect");

    /**
     * A request that lost its transaction would commit by itself, and its Host may choose a tenant.
     * So Connection cannot name those.
     */
    static Map<String, List<String>> endToEnd(Map<String, List<String>> all) {
        Map<String, List<String>> headers = new TreeMap<>(String.CASE_INSENSITIVE_ORDER);
        headers.putAll(all);
        for (String named :
                String.join(",", headers.getOrDefault("Connection", List.of())).split(",")) {
            if (!named.strip().toLowerCase(Locale.ROOT).matches("host|concordat-.*")) {
                headers.remove(named.strip());
            }
        }
        OF_ONE_HOP.forEach(headers::remove);
        return headers;
    }

    static HttpAnswer read(InputStream input, String method) throws IOException {
        int status;
        Map<String, List<String>> headers;
        do {
            Matcher line = STATUS.matcher(readLine(input));
            if (!line.matches()) {
                throw new IOException("the answer is no HTTP");
            }
            status = Integer.parseInt(line.group(1));
            headers = readHeaders(input);
        } while (status < 200);
        boolean isEmpty = method.equals("HEAD") || status == 204 || status == 304;
        return new HttpAnswer(
                status, endToEnd(headers), isEmpty ? new byte[0] : readBody(input, headers));
    }

    private static Map<String, List<String>> readHeaders(InputStream input) throws IOException {
        Map<String, List<String>> headers = new TreeMap<>(String.CASE_INSENSITIVE_ORDER);
        int count = 0;
        for (String line = readLine(input); !line.isEmpty(); line = readLine(input)) {
            int colon = line.indexOf(':');
            if (colon < 1 || ++count > MOST_HEADERS) {
                throw new IOException("the headers of the answer are malformed");
            }
            headers.computeIfAbsent(line.substring(0, colon), name -> new ArrayList<>())
                    .add(line.substring(colon + 1).strip());
        }
        return headers;
    }

    private static byte[] readBody(InputStream input, Map<String, List<String>> headers)
            throws IOException {
        if (headers.containsKey("Transfer-Encoding")) {
            ByteArrayOutputStream body = new ByteArrayOutputStream();
            while (true) {
                String size = readLine(input).split(";", 2)[0];
                byte[] chunk = readExactly(input, size, 16, MOST_BODY_BYTES - body.size());
                if (chunk.length == 0) {
                    readHeaders(input);
                    return body.toByteArray();
                }
                body.write(chunk);
                readLine(input);
            }
        } else if (headers.containsKey("Content-Length")) {
            return readExactly(input, headers.get("Content-Length").get(0), 10, MOST_BODY_BYTES);
        }
        byte[] body = input.readNBytes(MOST_BODY_BYTES + 1);
        if (body.length > MOST_BODY_BYTES) {
            throw new IOException("the answer is too long");
        }
        return body;
    }

    private static byte[] readExactly(InputStream input, String size, int radix, int most)
            throws IOException {
        int length;
        try {
            length = Integer.parseInt(size.strip(), radix);
        } catch (NumberFormatException e) {
            throw new IOException("the length of the answer is malformed", e);
        }
        if (length < 0 || length > most) {
            throw new IOException("the answer is too long");
        }
        byte[] bytes = input.readNBytes(length);
        if (bytes.length < length) {
            throw new EOFException("the answer breaks off");
        }
        return bytes;
    }

    private static String readLine(InputStream input) throws IOException {
        StringBuilder line = new StringBuilder();
        for (int next = input.read(); next != '\n'; next = input.read()) {
            if (next < 0) {
                throw new EOFException("the connection was closed");
            } else if (line.length() == MOST_LINE_BYTES) {
                throw new IOException("a line of the answer is too long");
            } else if (next != '\r') {
                line.append((char) next);
            }
        }
        return line.toString();
    }
}
