package scenes;

import concordat.Transactions;
import concordat.spring.SpringTransactions;

import org.apache.ibatis.annotations.Insert;
import org.apache.ibatis.annotations.Param;
import org.apache.ibatis.annotations.Select;
import org.apache.ibatis.annotations.Update;
import org.apache.ibatis.mapping.Environment;
import org.apache.ibatis.session.Configuration;
import org.apache.ibatis.session.ExecutorType;
import org.apache.ibatis.session.SqlSessionFactoryBuilder;
import org.mybatis.spring.SqlSessionTemplate;
import org.mybatis.spring.transaction.SpringManagedTransactionFactory;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.jdbc.support.JdbcTransactionManager;
import org.springframework.transaction.support.TransactionSynchronization;
import org.springframework.transaction.support.TransactionSynchronizationManager;

import java.sql.Connection;

import javax.sql.DataSource;

/** The store with batches of MyBatis and JdbcTemplate. It saves the start of a Spring context. */
final class MyBatisStore extends Store {
    interface Items {
        @Insert("INSERT INTO item (id) VALUES (#{id})")
        void add(String id);

        @Select("${sql}")
        String read(@Param("sql") String sql);

        @Update("${sql}")
        void write(@Param("sql") String sql);
    }

    private final SqlSessionTemplate session;
    private final JdbcTransactionManager manager;

    MyBatisStore(DataSource pool) {
        super(pool);
        manager = SpringTransactions.watch(new JdbcTransactionManager(pool));
        Configuration settings =
                new Configuration(
                        new Environment("scenes", new SpringManagedTransactionFactory(), pool));
        settings.addMapper(Items.class);
        session =
                new SqlSessionTemplate(
                        new SqlSessionFactoryBuilder().build(settings), ExecutorType.BATCH);
    }

    @Override
    Transactions transactions() {
        return new SpringTransactions(manager, pool);
    }

    @Override
    Blocks blocks(Blocks.Library library) {
        return new SpringBlocks(this, library, manager) {
            @Override
            String read(Connection connection, String sql) {
                return session.getMapper(Items.class).read(sql);
            }

            @Override
            Void write(Connection connection, String sql) {
                session.getMapper(Items.class).write(sql);
                return null;
            }

            /** A savepoint knows nothing of the batch. */
            @Override
            Object savepoint(Connection connection, Body body) {
                session.flushStatements();
                return super.savepoint(
                        connection,
                        own -> {
                            Object value = body.run(own);
                            session.flushStatements();
                            return value;
                        });
            }
        };
    }

    @Override
    void insert(Connection connection, String id) {
        session.getMapper(Items.class).add(id);
    }

    @Override
    void sql(Connection connection, String sql) {
        session.flushStatements();
        new JdbcTemplate(pool).execute(sql);
    }

    @Override
    void performInFramework(Connection connection, String action, String id) {
        TransactionSynchronizationManager.registerSynchronization(
                new TransactionSynchronization() {
                    @Override
                    public void beforeCommit(boolean isReadOnly) {
                        if (action.equals("before-commit")) {
                            sql(connection, insertion("item", id));
                        }
                    }

                    @Override
                    public void afterCompletion(int status) {
                        if (action.equals("orm-hooks") && status != STATUS_UNKNOWN) {
                            note(id + (status == STATUS_COMMITTED ? ":commit" : ":abort"));
                        }
                    }
                });
    }
}
