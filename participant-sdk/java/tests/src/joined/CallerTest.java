package joined;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import concordat.Aborted;
import concordat.Client;
import concordat.Joining;
import concordat.JoiningRehearsal;
import concordat.NotBegun;
import concordat.OutgoingCall;
import concordat.TransactionContext;
import concordat.spring.GlobalTransactional;
import concordat.spring.JoiningAutoConfiguration;

import feign.Capability;
import feign.Feign;
import feign.RequestLine;

import org.junit.jupiter.api.Test;
import org.springframework.boot.autoconfigure.AutoConfigurations;
import org.springframework.boot.restclient.RestTemplateBuilder;
import org.springframework.boot.restclient.autoconfigure.RestClientAutoConfiguration;
import org.springframework.boot.restclient.autoconfigure.RestTemplateAutoConfiguration;
import org.springframework.boot.test.context.runner.ApplicationContextRunner;
import org.springframework.boot.test.context.runner.ReactiveWebApplicationContextRunner;
import org.springframework.boot.test.context.runner.WebApplicationContextRunner;
import org.springframework.boot.web.servlet.FilterRegistrationBean;
import org.springframework.jdbc.datasource.DriverManagerDataSource;
import org.springframework.mock.web.MockHttpServletRequest;
import org.springframework.mock.web.MockHttpServletResponse;
import org.springframework.web.client.RestClient;
import org.springframework.web.client.RestTemplate;

import java.net.URI;
import java.util.List;
import java.util.Map;
import java.util.function.Function;

/** The annotation, the client hooks and the settings, in an application without a DataSource. */
@SuppressWarnings("removal") // RestTemplate
class CallerTest {
    private static final String STOCK = Peer.URL + "/stock";

    private final ApplicationContextRunner application =
            new ApplicationContextRunner()
                    .withConfiguration(AutoConfigurations.of(JoiningAutoConfiguration.class))
                    .withPropertyValues(
                            "concordat.coordinators=" + Peer.URL,
                            "concordat.joining.clients=account," + STOCK);

    interface AccountClient {
        @RequestLine("POST /debit")
        String debit(String price);
    }

    static class Shop {
        private final RestClient stock;
        private final AccountClient account;
        private final RestTemplate inField = new RestTemplate();

        Shop(RestClient.Builder builder, Capability capability) {
            stock = builder.baseUrl(STOCK).build();
            account =
                    Feign.builder()
                            .addCapability(capability)
                            .target(
                                    new feign.Target.HardCodedTarget<>(
                                            AccountClient.class, "account", Peer.URL));
        }

        @GlobalTransactional(timeout = "30s")
        public String purchase(String sku) {
            String price = stock.post().uri("/take/{sku}", sku).retrieve().body(String.class);
            return account.debit(price);
        }

        List<Function<String, String>> clients(RestTemplateBuilder templates) {
            return List.of(
                    url -> stock.post().uri(URI.create(url)).retrieve().body(String.class),
                    url -> inField.postForObject(url, "", String.class),
                    url -> templates.build().postForObject(url, "", String.class));
        }
    }

    static class Hidden {
        @GlobalTransactional
        private void purchase() {}
    }

    static class WithoutUnit {
        @GlobalTransactional(timeout = "30")
        public void purchase() {}
    }

    @Test
    @SuppressWarnings("try")
    void onlyCallsToListedServicesCarryTheTransaction() {
        application
                .withConfiguration(
                        AutoConfigurations.of(
                                RestClientAutoConfiguration.class,
                                RestTemplateAutoConfiguration.class))
                .withBean(Shop.class)
                .run(context -> {
                    Joining joining = context.getBean(Joining.class);
                    Shop shop = context.getBean(Shop.class);
                    try (JoiningRehearsal rehearsal = new JoiningRehearsal(joining)) {
                        assertThat(shop.purchase("lamp")).matches("[0-9a-f]{32}");
                        shop.clients(context.getBean(RestTemplateBuilder.class))
                                .forEach(client -> check(joining, client));
                    }
                });
    }

    private static void check(Joining joining, Function<String, String> post) {
        assertThatThrownBy(() -> post.apply(STOCK + "?card=1"))
                .hasMessageStartingWith("POST /stock would commit");
        joining.transaction(
                "check",
                none -> {
                    assertThat(TransactionContext.xid()).contains(post.apply(STOCK + "/take"));
                    return assertThat(post.apply(STOCK + "holm")).isEqualTo("none");
                });
    }

    @Test
    void badSettingsStopTheStartAndNameTheRemedy() {
        var named = application.withPropertyValues("concordat.joining.name=shop");
        fails(named.withPropertyValues("concordat.coordinators="), "concordat.coordinators");
        fails(named.withPropertyValues("concordat.joining.name=My Shop"), "concordat.joining.name");
        fails(
                named.withPropertyValues("concordat.joining.client=stock"),
                "[concordat.joining.client]");
        fails(named.withPropertyValues("concordat.joining.clients=stock:8080"), "write a base URL");
        fails(named.withBean(DriverManagerDataSource.class), "database=false");
        fails(application.withBean(Hidden.class), "must not be private");
        fails(application.withBean(WithoutUnit.class), "as in 30s");
    }

    /** A batch job may share the properties of a servlet application. */
    @Test
    void endpointsStopOnlyAReactiveApplication() {
        String[] caller = {"concordat.coordinators=" + Peer.URL, "concordat.joining.name=shop"};
        String endpoints = "concordat.joining.endpoints=/debit";
        var joining = AutoConfigurations.of(JoiningAutoConfiguration.class);
        var reactive =
                new ReactiveWebApplicationContextRunner()
                        .withConfiguration(joining)
                        .withPropertyValues(caller);
        reactive.run(context -> assertThat(context).hasNotFailed());
        reactive.withPropertyValues(endpoints)
                .run(context ->
                        assertThat(context)
                                .getFailure()
                                .hasMessageContaining("WebFlux handlers cannot join"));
        new ApplicationContextRunner()
                .withConfiguration(joining)
                .withPropertyValues(caller)
                .withPropertyValues(endpoints)
                .run(context -> assertThat(context).hasNotFailed());
    }

    static class Checkout {
        @GlobalTransactional
        public void purchase() {
            throw new AssertionError("the work has run");
        }
    }

    /** An application's test may leave the DataSource out, and keep the settings. */
    @Test
    void endpointsWithoutADataSourceStartButDoNotJoin() {
        new WebApplicationContextRunner()
                .withConfiguration(AutoConfigurations.of(JoiningAutoConfiguration.class))
                .withPropertyValues(
                        "concordat.coordinators=" + Peer.URL, "concordat.joining.endpoints=/debit")
                .withBean(Checkout.class)
                .run(context -> {
                    var filter =
                            context.getBean("concordatJoiningFilter", FilterRegistrationBean.class);
                    assertThat(debit(filter, Map.of()).getContentAsString()).isEqualTo("debited");
                    var joined = debit(filter, Map.of("Concordat-Transaction", "x"));
                    assertThat(joined.getStatus()).isEqualTo(503);
                    assertThat(joined.getContentAsString())
                            .contains("unavailable", "database=false");
                    assertThatThrownBy(context.getBean(Checkout.class)::purchase)
                            .isInstanceOf(NotBegun.class)
                            .hasMessageContaining("database=false");
                });
    }

    private static MockHttpServletResponse debit(
            FilterRegistrationBean<?> filter, Map<String, String> headers) throws Exception {
        var request = new MockHttpServletRequest("POST", "/debit");
        request.setServletPath("/debit");
        headers.forEach(request::addHeader);
        var response = new MockHttpServletResponse();
        filter.getFilter()
                .doFilter(request, response, (in, out) -> out.getWriter().write("debited"));
        return response;
    }

    @Test
    void theAbortExplainsWhyAnAnswerHasNoReceipt() {
        assertThat(abortAfter(200)).contains("does not join");
        assertThat(abortAfter(302)).contains("302", "a redirect without a write", "login page");
        assertThat(abortAfter(409)).isEqualTo("POST /stock has answered 409");
    }

    @SuppressWarnings("try")
    private static String abortAfter(int status) {
        Joining joining = new Client(Peer.URL).joining("shop");
        try (JoiningRehearsal rehearsal = new JoiningRehearsal(joining)) {
            return joining.transaction(
                    "purchase",
                    none -> {
                        OutgoingCall.begin("POST", URI.create(STOCK))
                                .orElseThrow()
                                .answered(status, Map.of());
                        return "committed";
                    });
        } catch (Aborted aborted) {
            return aborted.reason();
        }
    }

    private static void fails(ApplicationContextRunner runner, String text) {
        runner.run(context -> assertThat(context).getFailure().hasStackTraceContaining(text));
    }
}
