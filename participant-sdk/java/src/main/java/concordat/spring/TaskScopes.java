package concordat.spring;

import concordat.internal.participant.OtherConnection;
import concordat.internal.shared.Beside;
import concordat.internal.shared.Doubts;
import concordat.internal.shared.Scopes;

import org.springframework.beans.factory.config.BeanPostProcessor;
import org.springframework.core.PriorityOrdered;
import org.springframework.core.task.SimpleAsyncTaskExecutor;
import org.springframework.core.task.TaskDecorator;
import org.springframework.scheduling.concurrent.ThreadPoolTaskExecutor;
import org.springframework.util.ReflectionUtils;

import java.lang.reflect.Field;
import java.util.concurrent.atomic.AtomicInteger;

/**
 * Tells each task of Spring's executors which work has started it. That does not make the task part
 * of the work.
 */
final class TaskScopes implements BeanPostProcessor, PriorityOrdered {
    @Override
    public int getOrder() {
        return LOWEST_PRECEDENCE;
    }

    @Override
    public Object postProcessBeforeInitialization(Object bean, String name) {
        if (bean instanceof ThreadPoolTaskExecutor executor) {
            executor.setTaskDecorator(decoratorOf(executor));
        } else if (bean instanceof SimpleAsyncTaskExecutor executor) {
            executor.setTaskDecorator(decoratorOf(executor));
        }
        return bean;
    }

    private static TaskDecorator decoratorOf(Object executor) {
        Field field =
                ReflectionUtils.findField(
                        executor.getClass(), "taskDecorator", TaskDecorator.class);
        ReflectionUtils.makeAccessible(field);
        TaskDecorator own = (TaskDecorator) ReflectionUtils.getField(field, executor);
        return task -> {
            Runnable decorated = own == null ? task : own.decorate(task);
            Scopes.Scope scope = scopeOfNewTask();
            return scope == null
                    ? decorated
                    : () -> {
                        Scopes.Scope outer = Scopes.enter(scope);
                        try {
                            decorated.run();
                        } finally {
                            Scopes.enter(outer);
                        }
                    };
        };
    }

    private static Scopes.Scope scopeOfNewTask() {
        Scopes.Scope scope = Scopes.current();
        Doubts doubts = OtherConnection.currentDoubts();
        if (scope instanceof Beside) {
            return scope;
        } else if (doubts != null) {
            return OtherConnection.newTask(doubts);
        }
        boolean isInNoTransaction =
                scope instanceof Scopes.Outside
                        || (scope instanceof Scopes.Unjoined request
                                && request.transactions().get() == 0);
        return isInNoTransaction ? new Scopes.Unjoined(new AtomicInteger()) : null;
    }
}
