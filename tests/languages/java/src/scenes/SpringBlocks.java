package scenes;

import concordat.Isolation;

import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.jdbc.datasource.DataSourceUtils;
import org.springframework.transaction.PlatformTransactionManager;
import org.springframework.transaction.TransactionDefinition;
import org.springframework.transaction.support.TransactionTemplate;

import java.sql.Connection;

/** The actions of the comparing suite with Spring's transactions and JdbcTemplate. */
class SpringBlocks extends Blocks {
    private final PlatformTransactionManager manager;

    SpringBlocks(Store store, Library library, PlatformTransactionManager manager) {
        super(store, library);
        this.manager = manager;
    }

    private Object transact(int propagation, Isolation level, Body body) {
        TransactionTemplate template = new TransactionTemplate(manager);
        template.setPropagationBehavior(propagation);
        template.setIsolationLevelName("ISOLATION_" + level);
        return template.execute(status -> {
            try {
                return body.run(DataSourceUtils.getConnection(store.pool));
            } catch (Exception e) {
                throw new IllegalStateException(e);
            }
        });
    }

    @Override
    Object block(Isolation level, Body body) {
        return transact(TransactionDefinition.PROPAGATION_REQUIRED, level, body);
    }

    @Override
    Object savepoint(Connection connection, Body body) {
        return transact(TransactionDefinition.PROPAGATION_NESTED, Isolation.DEFAULT, body);
    }

    @Override
    String read(Connection connection, String sql) {
        return new JdbcTemplate(store.pool).queryForObject(sql, String.class);
    }

    @Override
    Void write(Connection connection, String sql) {
        new JdbcTemplate(store.pool).execute(sql);
        return null;
    }

    @Override
    void bypass(String sql) {
        transact(
                TransactionDefinition.PROPAGATION_REQUIRES_NEW,
                Isolation.DEFAULT,
                own -> sql.startsWith("SELECT") ? read(own, sql) : write(own, sql));
    }
}
