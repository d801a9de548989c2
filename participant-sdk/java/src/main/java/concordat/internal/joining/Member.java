package concordat.internal.joining;

import concordat.internal.client.Coordination;

/** A service with a database, as joined work needs it. */
public record Member(String name, JoinedStore store, Coordination coordinators) {}
