package concordat.internal.participant;

/**
 * All routes of a service. Each needs the coordinators' secret, unless it is for peers. The path of
 * a route follows /v1/branches, or /v1/branches/{xid}/{branch} if the route is for one branch.
 */
public enum Route {
    BATCH("POST", "/batch", Kind.SERVICE),
    FACTS("GET", "/facts", Kind.SERVICE),
    PREPARE("POST", "/prepare", Kind.ORDER),
    COMMIT("POST", "/commit", Kind.ORDER),
    ABORT("POST", "/abort", Kind.ORDER),
    COMMIT_ONE_PHASE("POST", "/commit-one-phase", Kind.ORDER),
    LEARN("POST", "/learn", Kind.ORDER),
    SEAL("POST", "/seal", Kind.ORDER),
    PRE_COMMIT("POST", "/pre-commit", Kind.ORDER),
    STATUS("GET", "", Kind.PEER),
    PROMISE("POST", "/ballots/promise", Kind.PEER),
    ACCEPT("POST", "/ballots/accept", Kind.PEER);

    private enum Kind {
        SERVICE,
        ORDER,
        /** Other participants show the capability, which the database compares. */
        PEER
    }

    private final String method;
    private final String path;
    private final Kind kind;

    Route(String method, String path, Kind kind) {
        this.method = method;
        this.path = path;
        this.kind = kind;
    }

    public String method() {
        return method;
    }

    public String path() {
        return path;
    }

    public String operation() {
        return path.isEmpty() ? "status" : path.substring(path.lastIndexOf('/') + 1);
    }

    public boolean isOfBranch() {
        return kind != Kind.SERVICE;
    }

    boolean needsSecret() {
        return kind != Kind.PEER;
    }
}
