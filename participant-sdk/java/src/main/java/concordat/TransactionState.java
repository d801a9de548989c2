package concordat;

import com.fasterxml.jackson.databind.JsonNode;

import java.util.LinkedHashMap;
import java.util.Map;

/**
 * What the coordinators know of a transaction.
 *
 * @param answer the coordinator's document
 */
public record TransactionState(String xid, JsonNode answer) {
    /** Returns true if the transaction is committed. */
    public boolean committed() {
        return answer.path("outcome").asText().equals("committed");
    }

    /** Returns true if the transaction is aborted. */
    public boolean aborted() {
        return answer.path("outcome").asText().equals("aborted");
    }

    /** Returns true if the transaction is committed or aborted. */
    public boolean decided() {
        return committed() || aborted();
    }

    /** Returns true if all participants have carried out the decision. */
    public boolean completed() {
        return decided() && answer.path("state").equals(answer.path("outcome"));
    }

    /**
     * Returns true if the transaction is aborted, and the same work may succeed under a new xid.
     */
    public boolean conflict() {
        return answer.path("conflict").booleanValue();
    }

    /** Returns why the transaction was decided, or an empty text. */
    public String reason() {
        return answer.path("detail").asText(answer.path("reason").asText());
    }

    /** Returns the code of the refusal that has aborted the transaction, or an empty text. */
    public String code() {
        return answer.path("refusal_code").asText();
    }

    /** Returns the details of that refusal, or a missing node. */
    public JsonNode details() {
        return answer.path("details");
    }

    /** Returns the results of a saga's steps, by their names. */
    public Map<String, JsonNode> results() {
        Map<String, JsonNode> results = new LinkedHashMap<>();
        for (JsonNode branch : answer.path("branches")) {
            if (branch.has("step") && branch.has("result")) {
                results.put(branch.path("step").asText(), branch.path("result"));
            }
        }
        return results;
    }
}
