package concordat.spring;

import com.fasterxml.jackson.databind.JsonNode;

import concordat.PayloadCodec;
import concordat.Results;
import concordat.internal.shared.Json;
import concordat.internal.shared.Payloads;

import org.springframework.aop.support.AopUtils;
import org.springframework.beans.factory.config.ConfigurableListableBeanFactory;
import org.springframework.util.ReflectionUtils;

import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Method;
import java.lang.reflect.Type;

/** An annotated method of a bean. Calls go through the bean's proxy, if it has one. */
record BeanMethod(
        ConfigurableListableBeanFactory beans,
        PayloadCodec codec,
        String bean,
        Method method,
        boolean isNewWork) {
    /** Passes as many values as the method has parameters, and returns its result. */
    Object call(JsonNode... values) throws Exception {
        Object target = beans.getBean(bean);
        Method callable = AopUtils.selectInvocableMethod(method, target.getClass());
        ReflectionUtils.makeAccessible(callable);
        Type[] types = method.getGenericParameterTypes();
        Object[] arguments = new Object[types.length];
        for (int i = 0; i < types.length && i < values.length; i++) {
            arguments[i] = Payloads.read(codec, values[i], types[i], isNewWork);
        }
        try {
            return Results.await(callable.invoke(target, arguments));
        } catch (InvocationTargetException e) {
            if (e.getCause() instanceof Error error) {
                throw error;
            }
            throw e.getCause() instanceof Exception thrown ? thrown : e;
        }
    }

    /** Calls the method, and returns its result with the application's mapper. */
    Json.WithCodec callForJson(JsonNode payload) throws Exception {
        Object result = call(payload);
        return result == null ? null : new Json.WithCodec(result, codec);
    }
}
