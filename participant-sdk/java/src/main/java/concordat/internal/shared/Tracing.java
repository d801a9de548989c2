package concordat.internal.shared;

import concordat.Branch;

import io.opentelemetry.api.trace.Span;
import io.opentelemetry.api.trace.SpanContext;

import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.StringJoiner;
import java.util.function.UnaryOperator;

/** Finds the W3C trace context of this thread. */
public final class Tracing {
    /** A scope that has the trace context of its request. */
    interface Carrier extends Scopes.Scope {
        Map<String, String> trace();
    }

    public static final String PARENT = "traceparent";
    private static final String STATE = "tracestate";
    private static final boolean HAS_OPENTELEMETRY =
            Reflection.isPresent("io.opentelemetry.api.trace.Span");

    private Tracing() {}

    /**
     * Returns the headers of OpenTelemetry's active span, or else those of the coordinator's call.
     */
    public static Map<String, String> headers() {
        if (Scopes.current() instanceof Carrier scope) {
            return headers(scope.trace()::get);
        }
        return headers(name -> Branch.find().flatMap(branch -> branch.header(name)).orElse(null));
    }

    /** Returns the headers of the active span, or else those of the request. */
    static Map<String, String> headers(UnaryOperator<String> request) {
        Map<String, String> headers = new HashMap<>();
        if (HAS_OPENTELEMETRY) {
            ActiveSpan.addTo(headers);
        }
        if (headers.isEmpty()) {
            for (String name : List.of(PARENT, STATE)) {
                Optional.ofNullable(request.apply(name))
                        .ifPresent(value -> headers.put(name, value));
            }
        }
        return headers;
    }

    /** This class is loaded only with OpenTelemetry. */
    private static final class ActiveSpan {
        static void addTo(Map<String, String> headers) {
            SpanContext span = Span.current().getSpanContext();
            if (!span.isValid()) {
                return;
            }
            headers.put(
                    PARENT,
                    String.join(
                            "-",
                            "00",
                            span.getTraceId(),
                            span.getSpanId(),
                            span.getTraceFlags().asHex()));
            StringJoiner state = new StringJoiner(",");
            span.getTraceState().forEach((key, value) -> state.add(key + "=" + value));
            if (state.length() > 0) {
                headers.put(STATE, state.toString());
            }
        }
    }
}
