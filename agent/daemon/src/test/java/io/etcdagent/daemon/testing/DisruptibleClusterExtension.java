package io.etcdagent.daemon.testing;

import io.etcdagent.testkit.EtcdProcess;
import io.etcdagent.testkit.LocalCluster;
import java.time.Duration;
import org.junit.jupiter.api.extension.AfterEachCallback;
import org.junit.jupiter.api.extension.ExtensionContext;
import org.junit.jupiter.api.extension.ExtensionContext.Namespace;
import org.junit.jupiter.api.extension.ExtensionContext.Store;
import org.junit.jupiter.api.extension.ExtensionContext.StoreScope;
import org.junit.jupiter.api.extension.ParameterContext;
import org.junit.jupiter.api.extension.ParameterResolver;

/**
 * Provides a three-member {@link LocalCluster} that is shared by all test classes in this JVM that stop, kill or pause
 * members. All members are restored after each test, and the cluster is replaced if a test fails. Tests that do not
 * disrupt members use {@link SharedClusterExtension}.
 */
public final class DisruptibleClusterExtension implements ParameterResolver, AfterEachCallback {

    private static final Namespace NAMESPACE = Namespace.create(DisruptibleClusterExtension.class);
    private static final Duration TIMEOUT = Duration.ofSeconds(60);

    @Override
    public boolean supportsParameter(ParameterContext parameter, ExtensionContext context) {
        return parameter.getParameter().getType() == LocalCluster.class;
    }

    @Override
    public Object resolveParameter(ParameterContext parameter, ExtensionContext context) {
        // JUnit closes the contents of the store when the session ends.
        return store(context).computeIfAbsent(LocalCluster.class, key -> LocalCluster.plain(3), LocalCluster.class);
    }

    @Override
    public void afterEach(ExtensionContext context) {
        LocalCluster cluster = store(context).get(LocalCluster.class, LocalCluster.class);
        if (cluster == null) {
            return;
        }
        boolean restored = false;
        try {
            if (context.getExecutionException().isEmpty()) {
                restoreMembers(cluster);
                restored = true;
            }
        } finally {
            if (!restored) {
                store(context).remove(LocalCluster.class);
                cluster.close();
            }
        }
    }

    private static void restoreMembers(LocalCluster cluster) {
        for (EtcdProcess member : cluster.members()) {
            if (member.isRunning()) {
                member.resume();
            } else {
                member.start();
            }
        }
        cluster.awaitHealthy(TIMEOUT);
    }

    /** See {@link SharedClusterExtension} for why this is not the root store. */
    private static Store store(ExtensionContext context) {
        return context.getStore(StoreScope.LAUNCHER_SESSION, NAMESPACE);
    }
}
