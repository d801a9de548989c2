package scenes;

import concordat.flyway.ConcordatMigration;

import jakarta.persistence.Entity;
import jakarta.persistence.EntityManager;
import jakarta.persistence.EntityManagerFactory;
import jakarta.persistence.Id;
import jakarta.persistence.Version;
import jakarta.servlet.Filter;
import jakarta.servlet.http.HttpServletRequest;

import org.hibernate.Session;
import org.springframework.boot.autoconfigure.ImportAutoConfiguration;
import org.springframework.boot.flyway.autoconfigure.FlywayAutoConfiguration;
import org.springframework.boot.hibernate.autoconfigure.HibernateJpaAutoConfiguration;
import org.springframework.context.ApplicationEventPublisher;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Configuration;
import org.springframework.context.annotation.Import;
import org.springframework.orm.jpa.SharedEntityManagerCreator;
import org.springframework.orm.jpa.persistenceunit.PersistenceManagedTypes;
import org.springframework.orm.jpa.support.OpenEntityManagerInViewFilter;

import java.sql.Connection;
import java.sql.SQLException;

import javax.sql.DataSource;

/** The store with Spring Boot, JPA and Hibernate. Flyway runs its migration. */
class JpaStore extends SpringStore {
    @Entity(name = "item")
    static class Item {
        @Id String id;
        int quantity;
        @Version int version;
    }

    @Configuration(proxyBeanMethods = false)
    @Import({Common.class, JpaStore.class})
    @ImportAutoConfiguration({HibernateJpaAutoConfiguration.class, FlywayAutoConfiguration.class})
    static class Application {
        @Bean
        PersistenceManagedTypes entities() {
            return PersistenceManagedTypes.of(Item.class.getName());
        }

        @Bean
        Filter openInView() {
            return new OpenEntityManagerInViewFilter() {
                @Override
                protected boolean shouldNotFilter(HttpServletRequest request) {
                    return request.getHeader("X-Open-In-View") == null;
                }
            };
        }

        @Bean
        ConcordatMigration concordatMigration() {
            return new ConcordatMigration();
        }
    }

    private final EntityManager entities;

    JpaStore(DataSource pool, ApplicationEventPublisher events, EntityManagerFactory factory) {
        super(pool, events);
        entities = SharedEntityManagerCreator.createSharedEntityManager(factory);
    }

    /** unwrap() would return Spring's shared proxy. */
    private Session session() {
        return (Session) entities.getDelegate();
    }

    private static Item item(String id) {
        Item item = new Item();
        item.id = id;
        return item;
    }

    @Override
    Blocks blocks(Blocks.Library library) {
        return new SpringBlocks(this, library, manager) {
            @Override
            String read(Connection connection, String sql) {
                return (String) entities.createNativeQuery(sql).getSingleResult();
            }

            /** JPA writes only in a transaction. */
            @Override
            Void write(Connection connection, String sql) {
                if (connection == null) {
                    return super.write(null, sql);
                }
                entities.createNativeQuery(sql).executeUpdate();
                return null;
            }
        };
    }

    @Override
    void insert(Connection connection, String id) {
        entities.persist(item(id));
    }

    @Override
    void sql(Connection connection, String sql) {
        entities.flush();
        session().doWork(own -> execute(own, sql));
    }

    @Override
    void end(Connection connection, boolean commits) {
        var transaction = session().getTransaction();
        if (commits) {
            transaction.commit();
        } else {
            transaction.rollback();
        }
    }

    @Override
    Kept keep(Connection connection) {
        Session session = session();
        return id -> {
            session.getTransaction().begin();
            session.persist(item(id));
            session.getTransaction().commit();
        };
    }

    @Override
    void performInFramework(Connection connection, String action, String id) throws SQLException {
        if (action.equals("stale")) {
            Item item = entities.find(Item.class, id);
            sql(connection, "UPDATE item SET version = version + 1 WHERE id = '" + id + "'");
            item.quantity++;
        } else {
            super.performInFramework(connection, action, id);
        }
    }
}
