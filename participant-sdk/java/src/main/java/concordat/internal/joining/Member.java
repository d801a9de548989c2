package concordat.internal.joining;

import concordat.internal.client.Coordination;

/** A service with a database, as joined work needs it. */
public record Member(
        String name, JoinedStore store, OpenParts openParts, Coordination coordinators) {
    OpenPart.Owner asOwner() {
        return new OpenPart.Owner(name, store, openParts, coordinators);
    }
}
