package concordat;

/** The answer to a call of a coordinator: an HTTP status and a JSON text. */
public record Reply(int status, String body) {}
