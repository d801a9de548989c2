package store;

import static org.assertj.core.api.Assertions.assertThat;

import concordat.DevNode;
import concordat.Groups;
import concordat.Joining;
import concordat.TransactionContext;
import concordat.spring.ClientAutoConfiguration;
import concordat.spring.JoiningAutoConfiguration;

import org.junit.jupiter.api.Test;
import org.springframework.boot.autoconfigure.AutoConfigurations;
import org.springframework.boot.test.context.runner.ApplicationContextRunner;

/** Real nodes. tests/scenes has the behaviour of groups and of the fixture. */
@NeedsNode
class DevNodeTest {
    @Test
    void springBindsTheGroupsToClientsAndJoinedTransactions() {
        try (DevNode node = DevNode.start()) {
            assertThat(node.client().status("order-17")).isEmpty();
            new ApplicationContextRunner()
                    .withConfiguration(
                            AutoConfigurations.of(
                                    ClientAutoConfiguration.class, JoiningAutoConfiguration.class))
                    .withPropertyValues(
                            "concordat.groups[0].name=a",
                            "concordat.groups[0].coordinators=" + node.url(),
                            "concordat.groups[1].name=b",
                            "concordat.groups[1].coordinators=http://127.0.0.1:1,http://127.0.0.1:2",
                            "concordat.groups[1].adding=true")
                    .run(
                            context -> {
                                Groups groups = context.getBean(Groups.class);
                                assertThat(groups.route("order-2").xid()).isEqualTo("order-2._b");
                                assertThat(node.client().status("order-2"))
                                        .as("the claim")
                                        .isPresent();
                                String xid =
                                        context.getBean(Joining.class)
                                                .transaction(
                                                        "test",
                                                        none ->
                                                                TransactionContext.xid()
                                                                        .orElseThrow());
                                assertThat(node.client().status(xid).orElseThrow().committed())
                                        .isTrue();
                            });
        }
    }
}
