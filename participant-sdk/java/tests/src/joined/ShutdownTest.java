package joined;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import concordat.Aborted;
import concordat.Client;
import concordat.Joining;
import concordat.JoiningRehearsal;
import concordat.NotBegun;
import concordat.OutgoingCall;
import concordat.Participants;
import concordat.Submission;
import concordat.internal.events.Outages;
import concordat.spring.ConcordatParticipant;
import concordat.spring.JoiningAutoConfiguration;
import concordat.spring.ParticipantsAutoConfiguration;

import org.junit.jupiter.api.Test;
import org.springframework.boot.autoconfigure.AutoConfigurations;
import org.springframework.boot.test.context.runner.ApplicationContextRunner;
import org.springframework.context.ApplicationContext;
import org.springframework.context.SmartLifecycle;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.jdbc.support.JdbcTransactionManager;
import org.springframework.kafka.listener.AbstractMessageListenerContainer;

import store.Databases;
import store.NeedsDatabase;
import store.NeedsNode;

import java.io.IOException;
import java.net.InetSocketAddress;
import java.net.Socket;
import java.net.URI;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.UUID;

import javax.sql.DataSource;

/** A graceful shutdown lets the application finish its work, and an outage drops no record. */
@SuppressWarnings("try") // a rehearsal works by being open
@NeedsDatabase
@NeedsNode
class ShutdownTest {
    private static final int LISTENERS = AbstractMessageListenerContainer.DEFAULT_PHASE;
    private static final int WEB_SERVER = SmartLifecycle.DEFAULT_PHASE - 1024;
    private static final DataSource DATABASE = Cluster.withPurses(Databases.empty());

    private final ApplicationContextRunner application =
            new ApplicationContextRunner()
                    .withConfiguration(
                            AutoConfigurations.of(
                                    ParticipantsAutoConfiguration.class,
                                    JoiningAutoConfiguration.class))
                    .withBean(DataSource.class, () -> DATABASE)
                    .withBean(
                            JdbcTransactionManager.class,
                            () -> new JdbcTransactionManager(DATABASE))
                    .withBean(Handler.class)
                    .withPropertyValues(
                            "concordat.coordinators=" + Peer.URL,
                            "concordat.secret-file=" + Databases.SECRET_FILE,
                            "concordat.joining.name=draining");
    private final List<Integer> statuses = new ArrayList<>();
    private Participants service;
    private Joining joining;

    static class Handler {
        @ConcordatParticipant("draining-steps")
        void run() {}
    }

    /** Stands for a component that finishes its work in a phase of the shutdown. */
    record Draining(int getPhase, Runnable work) implements SmartLifecycle {
        @Override
        public void start() {}

        @Override
        public void stop() {
            work.run();
        }

        @Override
        public boolean isRunning() {
            return true;
        }
    }

    private void findBeans(ApplicationContext context) {
        service = context.getBean(Participants.class);
        joining = context.getBean(Joining.class);
    }

    private void sendStep() {
        String xid = UUID.randomUUID().toString();
        statuses.add(Databases.send(service, "commit-one-phase", xid, "draining-steps").status());
    }

    private void work() {
        sendStep();
        String insert = "INSERT INTO purse VALUES (gen_random_uuid(), 1)";
        try (JoiningRehearsal rehearsal = new JoiningRehearsal(joining)) {
            joining.transaction("drain", connection -> new JdbcTemplate(DATABASE).update(insert));
        }
    }

    @Test
    void callersCommitInEachPhaseAndHandlersRunUntilTheListenersHaveStopped() {
        application
                .withBean("listeners", Draining.class, () -> new Draining(LISTENERS, this::work))
                .withBean("server", Draining.class, () -> new Draining(WEB_SERVER, this::work))
                .run(this::findBeans);
        assertThat(new JdbcTemplate(DATABASE).queryForList("SELECT id FROM purse")).hasSize(2);
        assertThat(statuses).containsExactly(200, 503);
    }

    @Test
    void aContextThatWasOnlyPausedTakesWorkAgain() {
        application.run(context -> {
            findBeans(context);
            context.stop();
            context.start();
            sendStep();
        });
        assertThat(statuses).containsExactly(200);
    }

    @Test
    void aRecordWaitsForTheCoordinatorsUnlessItsXidIsInvalid() throws IOException {
        try (Socket closed = new Socket()) {
            closed.bind(new InetSocketAddress("127.0.0.1", 0));
            Client client =
                    Client.builder("http://127.0.0.1:" + closed.getLocalPort())
                            .deadline(Duration.ofSeconds(1))
                            .build();
            Submission order = new Submission().branch("orders", 1);
            assertThatThrownBy(() -> client.joining("shop").transaction("buy", none -> 1))
                    .isInstanceOf(NotBegun.class)
                    .matches(Outages::isOutage);
            assertThatThrownBy(() -> client.submit("order-17", order))
                    .isInstanceOf(NotBegun.class)
                    .matches(Outages::isOutage);
            assertThatThrownBy(() -> client.submit("order:17", order))
                    .isInstanceOf(NotBegun.class)
                    .matches(thrown -> !Outages.isOutage(thrown));
        }
    }

    @Test
    void aRecordWhoseSubmissionIsRejectedDoesNotBlockItsPartition() {
        Submission order = new Submission().branch("not-registered", 1);
        assertThatThrownBy(() -> Cluster.NODE.client().submit("rejected-order", order))
                .isInstanceOf(NotBegun.class)
                .matches(thrown -> !Outages.isOutage(thrown));
    }

    @Test
    void aRecordWaitsOnlyForACalleeThatAnswers503() {
        Joining caller = Cluster.NODE.client().joining("shop");
        for (int status : new int[] {503, 500}) {
            Joining.Work<Object, IOException> work =
                    none -> {
                        OutgoingCall.begin("POST", URI.create("/take"))
                                .orElseThrow()
                                .answered(status, Map.of());
                        throw new IOException("the HTTP client reports " + status);
                    };
            assertThatThrownBy(() -> caller.transaction("buy", work))
                    .isInstanceOf(IOException.class)
                    .matches(thrown -> Outages.isOutage(thrown) == (status == 503));
        }
    }

    @Test
    void aRecordWaitsWhileItsOwnServiceIsOverloaded() {
        application.run(context -> {
            findBeans(context);
            joining.setServerThreads(1);
            assertThatThrownBy(this::work).isInstanceOf(Aborted.class).matches(Outages::isOutage);
        });
    }
}
