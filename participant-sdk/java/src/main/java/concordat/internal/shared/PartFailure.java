package concordat.internal.shared;

import concordat.Reply;

import java.util.Locale;

/** The library has rejected a part, or could not prepare it. */
public final class PartFailure extends RuntimeException {
    private static final long serialVersionUID = 1;

    /** The codes of a callee's problem documents. */
    public enum Code {
        INVALID_XID(400),
        ENDPOINT_DOES_NOT_JOIN(400),
        INVALID_TICKET(400),
        TRANSACTION_REQUIRED(400),
        ALREADY_JOINED(409),
        OUT_OF_TURN(409),
        PART_LOST(409),
        TRANSACTION_CLOSED(409),
        PART_FAILED(409),
        RESPONSE_TOO_LARGE(500),
        UNAVAILABLE(503);

        private final int status;

        Code(int status) {
            this.status = status;
        }

        public Reply reply(String detail) {
            String code = name().toLowerCase(Locale.ROOT).replace('_', '-');
            return new Reply(
                    status,
                    Json.object()
                            .put("status", status)
                            .put("code", code)
                            .put("detail", detail)
                            .toString());
        }
    }

    private final Code code;
    private final boolean isOutage;

    public PartFailure(Code code, String detail) {
        this(code, detail, null);
    }

    public PartFailure(Code code, String detail, Throwable cause) {
        this(code, detail, cause, code == Code.UNAVAILABLE);
    }

    public PartFailure(Code code, String detail, Throwable cause, boolean isOutage) {
        super(detail, cause);
        this.code = code;
        this.isOutage = isOutage;
    }

    public static PartFailure alreadyJoined(String service) {
        return new PartFailure(
                Code.ALREADY_JOINED,
                service
                        + " already takes part in this transaction: "
                        + "set its instance_url, write in one request, or declare the endpoint independent");
    }

    /** Tells whether a consumer's record waits after this failure. */
    public boolean isOutage() {
        return isOutage;
    }

    public Reply reply() {
        return code.reply(getMessage());
    }
}
