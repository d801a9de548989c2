package joined;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import concordat.Endpoints;
import concordat.OutgoingCall;
import concordat.Participants;
import concordat.http.JoiningFilter;
import concordat.http.ServletRoutes;

import jakarta.servlet.Filter;

import org.junit.jupiter.api.Test;
import org.springframework.jdbc.datasource.DriverManagerDataSource;
import org.springframework.mock.web.MockHttpServletRequest;
import org.springframework.mock.web.MockHttpServletResponse;

import java.net.URI;

/** Calls to listed services from servlet filters, such as one that checks a login. */
class FiltersTest {
    private static final String REFUSAL = "in no running transaction";

    private final MockHttpServletRequest request = new MockHttpServletRequest("POST", "/pay");

    private static void call(String method) {
        assertThat(OutgoingCall.begin(method, URI.create("http://auth/token"))).isEmpty();
    }

    private void pass(Filter filter) throws Exception {
        JoiningFilter.outermost(Endpoints.NONE)
                .doFilter(
                        request,
                        new MockHttpServletResponse(),
                        (in, out) -> filter.doFilter(in, out, (last, answer) -> {}));
    }

    @Test
    void aRequestWithoutATransactionCallsAsUsual() throws Exception {
        pass((in, out, others) -> call("GET"));
        pass((in, out, others) -> call("POST"));
        assertThatThrownBy(() -> call("GET")).hasMessageContaining(REFUSAL);
    }

    @Test
    void aCallBeforeTheRequestJoinsIsRefused() {
        request.addHeader("Concordat-Transaction", "x");
        assertThatThrownBy(() -> pass((in, out, others) -> call("GET")))
                .hasMessageContaining(REFUSAL);
    }

    @Test
    void aCallInACoordinatorsRequestIsRefused() {
        try (Participants service =
                Participants.builder(new DriverManagerDataSource())
                        .coordinators(Peer.URL)
                        .build()) {
            service.on("orders", String.class, (connection, order) -> null);
            assertThatThrownBy(() -> pass(new ServletRoutes(service, seen -> call("POST"))))
                    .hasMessageContaining(REFUSAL);
        }
    }
}
