package concordat;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.MissingNode;

import concordat.internal.shared.DefaultCodec;
import concordat.internal.shared.Json;

/**
 * Thrown by the work: this participant refuses, so the transaction or the saga is aborted. Clients
 * read the reason.
 */
public final class Refused extends RuntimeException {
    private static final long serialVersionUID = 1;

    private final String code;
    private final transient Object details;

    /** Creates the exception with a reason of one line. */
    public Refused(String reason) {
        this(reason, null, null);
    }

    /**
     * Creates the exception with a code of at most 64 characters, and details of at most 16 KiB,
     * which are written as a result is. Each of the two may be null.
     */
    public Refused(String reason, String code, Object details) {
        super(reason, null, false, false);
        this.code = code == null ? "" : code;
        this.details = details instanceof MissingNode ? null : details;
    }

    /** Returns the code, or an empty text. */
    public String code() {
        return code;
    }

    /** Returns the details, or a missing node. */
    public JsonNode details() {
        return details(DefaultCodec.INSTANCE);
    }

    /** Does the same with this codec in place of a default mapper. */
    public JsonNode details(PayloadCodec codec) {
        return details == null ? MissingNode.getInstance() : Json.parse(Json.write(codec, details));
    }
}
