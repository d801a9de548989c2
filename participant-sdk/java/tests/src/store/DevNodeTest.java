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
        try (DevNode node = DevNode.start();
                DevNode second = DevNode.start()) {
            assertThat(node.client().status("order-17")).isEmpty();
            new ApplicationContextRunner()
                    .withConfiguration(
                            AutoConfigurations.of(
                                    ClientAutoConfiguration.class, JoiningAutoConfiguration.class))
                    .withPropertyValues(
                            "concordat.groups[0].name=a",
                            "concordat.groups[0].coordinators=" + node.url(),
                            "concordat.groups[1].name=b",
                            "concordat.groups[1].coordinators=http://127.0.0.1:1," + second.url())
                    .run(context -> {
                        Groups groups = context.getBean(Groups.class);
                        assertThat(groups.route("order-2").xid()).isEqualTo("order-2._b");
                        String xid =
                                context.getBean(Joining.class)
                                        .transaction(
                                                "test",
                                                none -> TransactionContext.xid().orElseThrow());
                        DevNode owner = xid.endsWith("._b") ? second : node;
                        assertThat(owner.client().status(xid).orElseThrow().committed()).isTrue();
                    });
        }
    }
}
