package io.etcdagent.daemon;

import static com.tngtech.archunit.base.DescribedPredicate.alwaysTrue;
import static com.tngtech.archunit.base.DescribedPredicate.describe;
import static com.tngtech.archunit.base.DescribedPredicate.not;
import static com.tngtech.archunit.core.domain.JavaClass.Predicates.assignableTo;
import static com.tngtech.archunit.core.domain.JavaClass.Predicates.resideInAPackage;
import static com.tngtech.archunit.core.domain.JavaClass.Predicates.resideInAnyPackage;
import static com.tngtech.archunit.core.domain.JavaClass.Predicates.resideOutsideOfPackages;
import static com.tngtech.archunit.lang.syntax.ArchRuleDefinition.noClasses;
import static com.tngtech.archunit.library.dependencies.SlicesRuleDefinition.slices;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.tngtech.archunit.base.DescribedPredicate;
import com.tngtech.archunit.core.domain.JavaAccess;
import com.tngtech.archunit.core.domain.JavaClass;
import com.tngtech.archunit.core.domain.JavaClasses;
import com.tngtech.archunit.core.importer.ClassFileImporter;
import com.tngtech.archunit.core.importer.ImportOption;
import io.etcdagent.daemon.decision.report.Concern;
import io.etcdagent.daemon.decision.report.Concerns;
import io.etcdagent.daemon.etcd.keyspace.ClientDisconnectedException;
import io.etcdagent.daemon.etcd.keyspace.Output;
import io.etcdagent.daemon.host.systemd.EtcdUnit;
import io.etcdagent.protocol.Action;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.Reason;
import io.etcdagent.protocol.Step;
import java.io.IOException;
import java.io.InputStream;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.time.Instant;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.TreeSet;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

/** Tests the architecture: packages depend only on lower layers, and large libraries are confined to a few packages. */
class LayersTest {

    private static final String DAEMON = "io.etcdagent.daemon";

    /** The layers from top to bottom. The root package, which wires them together, is above all of them. */
    private static final List<String> LAYERS = List.of(
            "config",
            "api",
            "api.http",
            "api.watchdog",
            "api.metrics",
            "health",
            "operation.rollout",
            "operation.catalog",
            "operation.replace",
            "operation.membership",
            "operation.maintenance",
            "operation.restart",
            "operation.guard",
            "operation.engine",
            "operation",
            "operation.member",
            "operation.state",
            "backup",
            "decision.report",
            "decision.diagnosis",
            "decision.advice",
            "decision.gates",
            "decision.preflight",
            "decision.steps",
            "decision.assessment",
            "observation.network",
            "observation.resources",
            "observation.rollback",
            "observation.monitor",
            "observation.history",
            "observation.probe",
            "observation.cluster",
            "etcd.coordination",
            "etcd.settings",
            "etcd.keyspace",
            "etcd.grpc",
            "etcd.client",
            "etcd.net",
            "etcd.tls",
            "etcd.model",
            "host.certificates",
            "host.kubelet",
            "host.systemd",
            "host.files",
            "host.time",
            "spelling");

    /** The generated registry of JSON adapters, which is loaded only through the service loader. */
    private static final String ADAPTERS = "jsonb";

    /** The shipped classes of all modules. */
    static final JavaClasses CLASSES = new ClassFileImporter()
            .withImportOption(ImportOption.Predefined.DO_NOT_INCLUDE_TESTS)
            .withImportOption(location -> !location.contains("/testkit/") && !location.contains("-tests.jar"))
            .importPackages("io.etcdagent");

    @Test
    void layers_listEveryPackage() {
        Set<String> expected = new HashSet<>(LAYERS);
        expected.add(ADAPTERS);

        assertEquals(
                new TreeSet<>(expected),
                CLASSES.stream()
                        .map(JavaClass::getPackageName)
                        .filter(name -> name.startsWith(DAEMON + "."))
                        .map(name -> name.substring(DAEMON.length() + 1))
                        .collect(Collectors.toCollection(TreeSet::new)));
    }

    @Test
    void layers_dependOnlyOnLowerLayers() {
        for (int index = 0; index < LAYERS.size(); index++) {
            String[] higherLayers = Stream.concat(
                            Stream.of(DAEMON, packageName(ADAPTERS)),
                            LAYERS.subList(0, index).stream().map(LayersTest::packageName))
                    .toArray(String[]::new);
            noClasses()
                    .that()
                    .resideInAPackage(packageName(LAYERS.get(index)))
                    .should()
                    .dependOnClassesThat()
                    .resideInAnyPackage(higherLayers)
                    .check(CLASSES);
        }
    }

    @Test
    void operationEngine_dependsOnNoProcedurePackage() {
        noClasses()
                .that()
                .resideInAnyPackage(packageName("operation"), packageName("operation.engine"))
                .should()
                .dependOnClassesThat()
                .resideInAnyPackage(
                        packageName("operation.restart"),
                        packageName("operation.guard"),
                        packageName("operation.replace"),
                        packageName("operation.membership"),
                        packageName("operation.maintenance"))
                .check(CLASSES);
    }

    @Test
    void procedurePackages_doNotDependOnEachOther() {
        slices().matching(DAEMON + ".operation.(*)..")
                .should()
                .notDependOnEachOther()
                .ignoreDependency(resideInAPackage(packageName("operation.catalog")), alwaysTrue())
                .ignoreDependency(
                        alwaysTrue(),
                        resideInAnyPackage(
                                packageName("operation.engine"),
                                packageName("operation.member"),
                                packageName("operation.state")))
                .check(CLASSES);
    }

    @Test
    void observation_givesNoAdvice() {
        noClasses()
                .that()
                .resideInAPackage(packageName("observation.."))
                .and()
                .resideOutsideOfPackage(packageName("observation.resources"))
                .should()
                .dependOnClassesThat()
                .belongToAnyOf(NextStep.class, Step.class)
                .check(CLASSES);
    }

    /** A command line that is built anywhere else would ignore the platform, and have no place. */
    @Test
    void commandLines_areBuiltOnlyBySpelling() {
        noClasses()
                .that()
                .resideInAPackage(DAEMON + "..")
                .and()
                .resideOutsideOfPackage(packageName("spelling"))
                .should()
                .accessTargetWhere(
                        member(NextStep.class, "<init>", "spelled", "forUnit", "forCaller", "withCallerCommand")
                                .or(member(Action.class, "line", "arguments")))
                .check(CLASSES);
    }

    /**
     * The equality of steps includes their wording. A stored rollout has nothing but the command to identify a step.
     */
    @Test
    void textOfSteps_isNeverRead() {
        noClasses()
                .that()
                .resideInAPackage(DAEMON + "..")
                .and()
                .doNotHaveSimpleName("RolloutNextSteps")
                .should()
                .accessTargetWhere(member(NextStep.class, "purpose", "command", "target", "equals")
                        .or(member(Step.class, "purpose", "equals")))
                .check(CLASSES);
    }

    private static DescribedPredicate<JavaAccess<?>> member(Class<?> owner, String... names) {
        return describe(
                "the target is one of " + List.of(names) + " in " + owner.getSimpleName(),
                access -> access.getTargetOwner().isAssignableTo(owner)
                        && List.of(names).contains(access.getName()));
    }

    /** Neither {@code --host} nor kubeadm reaches a command or a place that is inside a sentence or a shell line. */
    @Test
    void strings_containNoCommandOrPlace() throws IOException {
        Pattern text = Pattern.compile("etcd-agentctl |etcdctl (member|alarm|endpoint|del|defrag|compact|downgrade)"
                + "|systemctl (start|stop|restart|kill) (?!etcd-agent|kubelet|succeeded)|, run on ");
        Set<String> found = new TreeSet<>();
        for (JavaClass type :
                CLASSES.that(resideInAPackage(DAEMON + "..").and(resideOutsideOfPackages(packageName("spelling"))))) {
            try (InputStream bytes =
                    type.getSource().orElseThrow().getUri().toURL().openStream()) {
                text.matcher(new String(bytes.readAllBytes(), StandardCharsets.ISO_8859_1))
                        .results()
                        .forEach(match -> found.add(type.getSimpleName() + ": " + match.group()));
            }
        }

        assertEquals(Set.of(), found);
    }

    /** Every start of etcd goes through the preflight check. */
    @Test
    void unitStart_isCalledOnlyByEtcdStarter() {
        noClasses()
                .that()
                .resideOutsideOfPackage(packageName("host.systemd"))
                .and()
                .doNotHaveSimpleName("EtcdStarter")
                .should()
                .callMethod(EtcdUnit.class, "start")
                .check(CLASSES);
    }

    /** Every stop of etcd verifies that its ports are closed. */
    @Test
    void unitStop_isCalledOnlyByMemberLifecycle() {
        noClasses()
                .that()
                .doNotHaveSimpleName("MemberLifecycle")
                .should()
                .callMethod(EtcdUnit.class, "stop", Duration.class)
                .check(CLASSES);
    }

    @Test
    void packages_haveNoCycles() {
        slices().matching("io.etcdagent.(**)").should().beFreeOfCycles().check(CLASSES);
    }

    @Test
    void grpc_isUsedOnlyByEtcdPackage() {
        noClasses()
                .that()
                .resideOutsideOfPackages(
                        packageName("etcd.grpc"),
                        packageName("etcd.client"),
                        packageName("etcd.model"),
                        packageName("etcd.tls"))
                .should()
                .dependOnClassesThat()
                .resideInAnyPackage("io.grpc..", "io.etcd..")
                .check(CLASSES);
    }

    /** The HTTP server is generic. It depends only on the interface for streaming a response body. */
    @Test
    void httpPackage_doesNotDependOnAgentLogic() {
        noClasses()
                .that()
                .resideInAPackage(packageName("api.http"))
                .should()
                .dependOnClassesThat(resideInAPackage(DAEMON + "..")
                        .and(resideOutsideOfPackages(
                                packageName("api.http"),
                                packageName("host.certificates"),
                                packageName("host.files"),
                                packageName("host.time")))
                        .and(not(assignableTo(Output.class)))
                        .and(not(assignableTo(ClientDisconnectedException.class))))
                .check(CLASSES);
    }

    @Test
    void netty_isUsedOnlyByNetworkCode() {
        noClasses()
                .that()
                .resideOutsideOfPackages(
                        packageName("api.http"),
                        packageName("api.watchdog"),
                        packageName("etcd.grpc"),
                        packageName("etcd.net"),
                        packageName("etcd.tls"))
                .and()
                .doNotHaveFullyQualifiedName(ThreadPools.class.getName())
                .should()
                .dependOnClassesThat()
                .resideInAPackage("io.netty..")
                .check(CLASSES);
    }

    /** This rule keeps the client library small. */
    @Test
    void protocolModule_doesNotDependOnDaemon() {
        noClasses()
                .that()
                .resideInAPackage("io.etcdagent.protocol..")
                .should()
                .dependOnClassesThat()
                .resideInAnyPackage("io.netty..", "io.grpc..", "io.etcd..", DAEMON + "..", "io.etcdagent.systemd..")
                .check(CLASSES);
    }

    /** The datadir module is also used offline by etcd-agentctl. */
    @Test
    void datadirModule_isSelfContained() {
        noClasses()
                .that()
                .resideInAPackage("io.etcdagent.datadir..")
                .should()
                .dependOnClassesThat()
                .resideOutsideOfPackages(
                        "io.etcdagent.datadir..", "java..", "org.jspecify..", "com.google.protobuf..", "io.avaje..")
                .check(CLASSES);
    }

    /** The wall clock can jump, so all timestamps come from an injected clock. */
    @Test
    void wallClock_isNeverReadDirectly() {
        noClasses().should().callMethod(System.class, "currentTimeMillis").check(CLASSES);
        noClasses().should().callMethod(Instant.class, "now").check(CLASSES);
    }

    /** The other rules would pass vacuously if the classes were not found. */
    @Test
    void importedClasses_coverAllModulesAndNoTests() {
        assertTrue(CLASSES.contain("io.etcdagent.daemon.Agent"));
        assertTrue(CLASSES.contain("io.etcdagent.protocol.json.Messages"));
        assertTrue(CLASSES.contain("io.etcdagent.systemd.UnitName"));
        assertTrue(CLASSES.contain("io.etcdagent.datadir.wal.WalReader"));
        assertTrue(CLASSES.stream().noneMatch(javaClass -> javaClass.getName().endsWith("Test")));
    }

    private static String packageName(String layer) {
        return DAEMON + "." + layer;
    }

    @Test
    void decisionsAndOperations_readNoReason() {
        noClasses()
                .that()
                .resideInAnyPackage(
                        packageName("operation.."),
                        packageName("decision.gates"),
                        packageName("decision.advice"),
                        packageName("decision.assessment"))
                .or()
                .haveSimpleName("Assessor")
                .should()
                .dependOnClassesThat()
                .belongToAnyOf(Reason.class, Concern.class, Concerns.class)
                .check(CLASSES);
    }
}
