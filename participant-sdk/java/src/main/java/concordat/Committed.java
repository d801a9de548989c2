package concordat;

import com.fasterxml.jackson.databind.JsonNode;

import java.util.Map;

/**
 * A transaction or saga that was committed.
 *
 * @param results those of a saga's steps, by their names
 * @param answer all that the coordinator said
 */
public record Committed(String xid, Map<String, JsonNode> results, JsonNode answer) {}
