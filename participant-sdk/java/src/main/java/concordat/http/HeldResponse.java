package concordat.http;

import concordat.ServerExchange;
import concordat.TransactionContext;

import jakarta.servlet.ServletOutputStream;
import jakarta.servlet.WriteListener;
import jakarta.servlet.http.HttpServletResponse;
import jakarta.servlet.http.HttpServletResponseWrapper;

import java.io.IOException;
import java.io.OutputStreamWriter;
import java.io.PrintWriter;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;

/**
 * Passes status and headers to a servlet response, but holds back everything that would send it.
 */
final class HeldResponse extends HttpServletResponseWrapper {
    private final HttpServletResponse target;
    private final ServerExchange.Body body;
    private final Map<String, List<String>> headersOfFilters = new LinkedHashMap<>();
    private PrintWriter writer;
    private TransactionContext.Action<IOException> ending; // an error or a redirect, or null

    HeldResponse(HttpServletResponse target, ServerExchange.Body body) {
        super(target);
        this.target = target;
        this.body = body;
        target.getHeaderNames()
                .forEach(name -> headersOfFilters.put(name, List.copyOf(target.getHeaders(name))));
    }

    void send(byte[] bytes) throws IOException {
        if (ending != null) {
            ending.run();
        } else if (bytes.length > 0) {
            target.getOutputStream().write(bytes);
        }
    }

    /** Removes the handler's headers and cookies, and keeps those of earlier filters. */
    void discard() {
        target.reset();
        headersOfFilters.forEach((name, values) -> {
            if (!target.containsHeader(name)) {
                values.forEach(value -> target.addHeader(name, value));
            }
        });
    }

    @Override
    public ServletOutputStream getOutputStream() {
        return new Output();
    }

    @Override
    public PrintWriter getWriter() throws IOException {
        if (writer == null) {
            setCharacterEncoding(
                    getCharacterEncoding()); // Content-Type must name the writer's charset
            writer = new PrintWriter(new OutputStreamWriter(body, getCharacterEncoding()));
        }
        return writer;
    }

    @Override
    public void flushBuffer() {
        if (writer != null) {
            writer.flush();
        }
    }

    @Override
    public void resetBuffer() {
        flushBuffer();
        body.reset();
    }

    @Override
    public void reset() {
        resetBuffer();
        writer = null;
        super.reset();
    }

    @Override
    public boolean isCommitted() {
        return ending != null;
    }

    @Override
    public void setStatus(int status) {
        if (ending == null) {
            super.setStatus(status);
        }
    }

    @Override
    public void setHeader(String name, String value) {
        if (!ServerExchange.RECEIPTS.equalsIgnoreCase(name)) {
            super.setHeader(name, value);
        }
    }

    @Override
    public void addHeader(String name, String value) {
        if (!ServerExchange.RECEIPTS.equalsIgnoreCase(name)) {
            super.addHeader(name, value);
        }
    }

    @Override
    public void sendError(int status) {
        sendError(status, null);
    }

    @Override
    public void sendError(int status, String message) {
        target.setStatus(status);
        ending = () -> target.sendError(status, message);
    }

    @Override
    public void sendRedirect(String location) {
        setStatus(SC_FOUND);
        ending = () -> target.sendRedirect(location);
    }

    /** Overrides a method of Servlet 6.1. */
    public void sendRedirect(String location, int status) {
        sendRedirect(location, status, true);
    }

    /** Overrides a method of Servlet 6.1. */
    public void sendRedirect(String location, boolean clearsBuffer) {
        sendRedirect(location, SC_FOUND, clearsBuffer);
    }

    /** Overrides a method of Servlet 6.1. */
    public void sendRedirect(String location, int status, boolean clearsBuffer) {
        if (clearsBuffer) {
            resetBuffer();
        }
        setStatus(status);
        setHeader("Location", location);
    }

    private final class Output extends ServletOutputStream {
        @Override
        public void write(int value) throws IOException {
            body.write(value);
        }

        @Override
        public void write(byte[] values, int offset, int length) throws IOException {
            body.write(values, offset, length);
        }

        @Override
        public boolean isReady() {
            return true;
        }

        @Override
        public void setWriteListener(WriteListener listener) {
            throw new IllegalStateException("an endpoint that joins cannot write asynchronously");
        }
    }
}
