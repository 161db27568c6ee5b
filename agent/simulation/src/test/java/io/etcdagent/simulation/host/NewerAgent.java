package io.etcdagent.simulation.host;

import io.etcdagent.daemon.etcd.client.EtcdConnection;
import io.etcdagent.daemon.etcd.client.EtcdConnections;
import io.etcdagent.daemon.etcd.client.Transaction;
import io.etcdagent.daemon.etcd.model.KeyValue;
import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Proxy;
import java.util.List;
import java.util.Optional;
import java.util.function.UnaryOperator;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * Imitates a later release of the agent, which has added a field to some of its values in etcd. The field is added to
 * what the agent writes and removed from what it reads, so only the agents of the current release encounter it.
 *
 * @param prefixes the prefixes of the keys whose values have the new field
 */
public record NewerAgent(List<String> prefixes) implements UnaryOperator<EtcdConnections> {

    private static final String SUFFIX = ",\"addedLater\":true}";

    public static boolean hasNewField(KeyValue entry) {
        return entry.value().endsWith(SUFFIX);
    }

    @Override
    public EtcdConnections apply(EtcdConnections connections) {
        return intercept(EtcdConnections.class, connections);
    }

    private <T> T intercept(Class<T> type, T target) {
        return type.cast(Proxy.newProxyInstance(
                type.getClassLoader(), new Class<?>[] {type}, (proxy, method, arguments) -> {
                    Object[] converted = arguments == null
                            ? null
                            : Stream.of(arguments).map(this::convertArgument).toArray();
                    try {
                        return convertResult(method.invoke(target, converted));
                    } catch (InvocationTargetException e) {
                        throw e.getCause();
                    }
                }));
    }

    private Object convertArgument(Object argument) {
        return argument instanceof Transaction transaction
                ? new Transaction(
                        transaction.comparisons(),
                        transaction.writes().stream().map(this::addField).toList())
                : argument;
    }

    private Transaction.Write addField(Transaction.Write write) {
        if (prefixes.stream().noneMatch(write.key()::startsWith)) {
            return write;
        }
        return new Transaction.Write(
                write.key(), write.value().map(json -> json.substring(0, json.length() - 1) + SUFFIX), write.lease());
    }

    private @Nullable Object convertResult(@Nullable Object result) {
        if (result instanceof EtcdConnection connection) {
            return intercept(EtcdConnection.class, connection);
        }
        if (result instanceof Optional<?> optional) {
            return optional.map(NewerAgent::removeField);
        }
        return result instanceof List<?> list
                ? list.stream().map(NewerAgent::removeField).toList()
                : result;
    }

    private static Object removeField(Object element) {
        return element instanceof KeyValue entry && hasNewField(entry)
                ? new KeyValue(
                        entry.key(),
                        entry.value().replace(SUFFIX, "}"),
                        entry.createRevision(),
                        entry.modRevision(),
                        entry.lease())
                : element;
    }
}
