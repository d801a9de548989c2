package concordat.internal.recovery;

import concordat.Group;
import concordat.internal.participant.Secrets;
import concordat.internal.shared.Requests;

import java.time.Duration;
import java.util.List;

/**
 * `url` is the service's own, or null. With `groups` there are no `coordinators`, so inquiries go
 * only to the nodes that a branch names.
 */
public record RecoverySettings(
        Requests requests,
        Secrets secrets,
        List<String> coordinators,
        List<Group> groups,
        String url,
        Duration grace,
        List<String> metadataKeys) {}
