package concordat;

import java.io.IOException;
import java.io.InputStream;
import java.util.List;
import java.util.Map;

/**
 * A request as it has arrived, for {@link Endpoints#forward}. Implement it for a server that the
 * package `concordat.http` does not support. One thread uses it.
 */
public interface ForwardableExchange {
    /** Returns the method in capitals. */
    String method();

    /** Returns the whole path and the query, still encoded. */
    String target();

    /** Returns a header, whose name has any case, or null. */
    String header(String name);

    /** Returns all headers. */
    Map<String, List<String>> headers();

    /** Returns the length of the body in bytes, or -1 if it is unknown. */
    long bodyLength();

    /** Returns the body, or null if something has read from it. */
    InputStream body() throws IOException;

    /** Sends a response. */
    void respond(int status, Map<String, List<String>> headers, byte[] body) throws IOException;
}
