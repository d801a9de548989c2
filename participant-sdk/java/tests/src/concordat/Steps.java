package concordat;

import com.fasterxml.jackson.databind.JsonNode;

import concordat.internal.client.Coordination;
import concordat.internal.shared.Proxies;

import java.util.function.Consumer;

/** Shows a test the steps that a service adds during a rehearsal. */
public final class Steps {
    private Steps() {}

    /** The end of the rehearsal also ends the watch. */
    public static void watch(Joining joining, Consumer<JsonNode> listener) {
        Coordination rehearsal = joining.coordinateBy(null);
        joining.coordinateBy(
                Proxies.of(
                        rehearsal,
                        Coordination.class,
                        (self, method, arguments) -> {
                            if (method.getName().equals("addStep")) {
                                listener.accept((JsonNode) arguments[1]);
                            }
                            return Proxies.forward(rehearsal, method, arguments);
                        }));
    }
}
