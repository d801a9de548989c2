package concordat;

import concordat.internal.shared.Ids;
import concordat.internal.shared.Urls;

import java.util.List;

/**
 * A group of coordinators.
 *
 * @param name matches `[a-z0-9-]{1,16}`. It decides which keys the group gets, so it must never
 *     change
 * @param coordinators the base URLs of the group's nodes
 */
public record Group(String name, List<String> coordinators) {

    /**
     * Checks the name and the URLs.
     *
     * @throws IllegalArgumentException one is invalid, or there is no URL
     */
    public Group {
        if (name == null || !Ids.GROUP_NAME.matcher(name).matches()) {
            throw new IllegalArgumentException(
                    "the group's name \"" + name + "\" does not match " + Ids.GROUP_NAME);
        }
        coordinators =
                coordinators == null ? List.of() : Urls.bases(coordinators.toArray(String[]::new));
        if (coordinators.isEmpty()) {
            throw new IllegalArgumentException(
                    "the group " + name + " needs the URL of a coordinator");
        }
    }

    /** Returns a group with these nodes. */
    public static Group of(String name, String... coordinators) {
        return new Group(name, List.of(coordinators));
    }
}
