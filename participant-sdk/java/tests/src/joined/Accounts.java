package joined;

import concordat.TransactionContext;
import concordat.spring.GlobalTransactional;
import concordat.spring.JoiningAutoConfiguration;
import concordat.spring.ParticipantsAutoConfiguration;

import jakarta.persistence.ElementCollection;
import jakarta.persistence.Entity;
import jakarta.persistence.EntityManager;
import jakarta.persistence.Id;
import jakarta.servlet.Filter;
import jakarta.servlet.http.Cookie;
import jakarta.servlet.http.HttpServletResponse;

import org.apache.ibatis.annotations.Insert;
import org.apache.ibatis.annotations.Select;
import org.apache.ibatis.session.ExecutorType;
import org.mybatis.spring.SqlSessionFactoryBean;
import org.mybatis.spring.SqlSessionTemplate;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.boot.autoconfigure.ImportAutoConfiguration;
import org.springframework.boot.flyway.autoconfigure.FlywayAutoConfiguration;
import org.springframework.boot.hibernate.autoconfigure.HibernateJpaAutoConfiguration;
import org.springframework.boot.jdbc.autoconfigure.DataSourceAutoConfiguration;
import org.springframework.boot.tomcat.autoconfigure.servlet.TomcatServletWebServerAutoConfiguration;
import org.springframework.boot.transaction.autoconfigure.TransactionAutoConfiguration;
import org.springframework.boot.webmvc.autoconfigure.DispatcherServletAutoConfiguration;
import org.springframework.boot.webmvc.autoconfigure.WebMvcAutoConfiguration;
import org.springframework.context.ApplicationEventPublisher;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Configuration;
import org.springframework.context.annotation.Import;
import org.springframework.orm.jpa.persistenceunit.PersistenceManagedTypes;
import org.springframework.transaction.TransactionStatus;
import org.springframework.transaction.annotation.EnableTransactionManagement;
import org.springframework.transaction.annotation.Transactional;
import org.springframework.transaction.event.TransactionPhase;
import org.springframework.transaction.event.TransactionalEventListener;
import org.springframework.transaction.support.TransactionTemplate;
import org.springframework.web.bind.annotation.ExceptionHandler;
import org.springframework.web.bind.annotation.GetMapping;
import org.springframework.web.bind.annotation.PathVariable;
import org.springframework.web.bind.annotation.PostMapping;
import org.springframework.web.bind.annotation.RestController;

import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.Callable;

import javax.sql.DataSource;

/** A service with Spring MVC, JPA, open-in-view and MyBatis. Only its caller knows Concordat. */
@Configuration(proxyBeanMethods = false)
@EnableTransactionManagement(order = 0)
@Import({Accounts.Api.class, Accounts.Fees.class})
@ImportAutoConfiguration({
    TomcatServletWebServerAutoConfiguration.class,
    DispatcherServletAutoConfiguration.class,
    WebMvcAutoConfiguration.class,
    DataSourceAutoConfiguration.class,
    FlywayAutoConfiguration.class,
    HibernateJpaAutoConfiguration.class,
    TransactionAutoConfiguration.class,
    ParticipantsAutoConfiguration.class,
    JoiningAutoConfiguration.class
})
class Accounts {
    @Entity(name = "account")
    static class Account {
        @Id String id;
        int money;
        @ElementCollection List<String> cards;
    }

    interface Ledger {
        @Insert("INSERT INTO account (id, money) VALUES (#{id}, 100)")
        void open(String id);

        @Select("SELECT max(money) FROM account WHERE id = #{id}")
        Integer money(String id);
    }

    record Charged(List<String> heard) {}

    @Bean
    PersistenceManagedTypes entities() {
        return PersistenceManagedTypes.of(Account.class.getName());
    }

    /** A batch puts its statements off until the commit. */
    @Bean
    Ledger ledger(DataSource database) throws Exception {
        SqlSessionFactoryBean sessions = new SqlSessionFactoryBean();
        sessions.setDataSource(database);
        sessions.getObject().getConfiguration().addMapper(Ledger.class);
        return new SqlSessionTemplate(sessions.getObject(), ExecutorType.BATCH)
                .getMapper(Ledger.class);
    }

    @Bean
    Filter login() {
        return (request, response, others) -> {
            ((HttpServletResponse) response)
                    .setHeader("X-Login", TransactionContext.xid().orElse("first"));
            others.doFilter(request, response);
        };
    }

    static class Fees {
        @Autowired private ApplicationEventPublisher events;

        @GlobalTransactional
        @Transactional
        public void charge(Account account, int fee, List<String> heard) throws IOException {
            account.money -= fee;
            events.publishEvent(new Charged(heard));
            if (account.money < 0) {
                throw new IOException("overdrawn");
            }
        }

        @TransactionalEventListener
        void committed(Charged event) {
            event.heard.add("commit");
        }

        @TransactionalEventListener(phase = TransactionPhase.AFTER_ROLLBACK)
        void rolledBack(Charged event) {
            event.heard.add("rollback");
        }
    }

    @RestController
    static class Api {
        @jakarta.persistence.PersistenceContext private EntityManager entities;
        @Autowired private Ledger ledger;
        @Autowired private Fees fees;
        @Autowired private TransactionTemplate local;

        @Transactional
        @PostMapping("/accounts/{id}/debit")
        public String debit(@PathVariable String id) {
            return "left: " + (entities.find(Account.class, id).money -= 30);
        }

        /** Loads the entity before the transaction, and a lazy collection after it. */
        @PostMapping("/accounts/{id}/fee/{fee}")
        public String charge(@PathVariable String id, @PathVariable int fee) {
            Account account = entities.find(Account.class, id);
            List<String> heard = new ArrayList<>();
            try {
                fees.charge(account, fee, heard);
                return heard + " cards: " + account.cards.size();
            } catch (IOException e) {
                return heard + " " + e.getMessage();
            }
        }

        @GetMapping("/ledger/{id}")
        public String read(@PathVariable String id) {
            return ledger.money(id) + " " + entities.find(Account.class, id).money;
        }

        @PostMapping("/ledger/{id}/later")
        public Callable<String> later(@PathVariable String id) {
            return () -> {
                ledger.open(id);
                return "opened";
            };
        }

        @PostMapping("/ledger/{id}/{ending}")
        public void open(
                @PathVariable String id, @PathVariable String ending, HttpServletResponse response)
                throws IOException {
            ledger.open(id);
            response.setContentType("text/plain");
            response.addCookie(new Cookie("opened", id));
            response.setHeader("concordat-steps", "made-up");
            switch (ending) {
                case "handled" -> throw new ArithmeticException();
                case "marked" -> local.executeWithoutResult(TransactionStatus::setRollbackOnly);
                case "error" -> response.sendError(403);
                case "redirect" -> response.sendRedirect("/shop/ledger");
                default -> response.getWriter().print("eröffnet");
            }
            response.flushBuffer();
        }

        @ExceptionHandler
        public String apologize(ArithmeticException e) {
            return "sorry";
        }
    }
}
