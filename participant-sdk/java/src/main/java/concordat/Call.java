package concordat;

import com.fasterxml.jackson.databind.node.ObjectNode;

import java.util.List;
import java.util.regex.Pattern;

/**
 * What a coordinator or another participant asks of a branch. `work` is the header Concordat-Work,
 * or null.
 */
record Call(
        String operation, String xid, int branch, ObjectNode body, String work, String capability) {
    /**
     * Operations that only coordinators may ask for. The others show the capability, which the
     * database compares.
     */
    static final List<String> ORDERS =
            List.of(
                    "prepare",
                    "commit",
                    "abort",
                    "commit-one-phase",
                    "learn",
                    "seal",
                    "pre-commit");

    static final Pattern ROUTE =
            Pattern.compile(
                    ".*/([A-Za-z0-9._-]{1,64})/(0|[1-9][0-9]{0,4})(?:/("
                            + String.join("|", ORDERS)
                            + "|ballots/promise|ballots/accept))?");

    boolean isWork() {
        return operation.equals("prepare") || operation.equals("commit-one-phase");
    }
}
