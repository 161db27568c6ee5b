package io.etcdagent.daemon;

import static com.tngtech.archunit.base.DescribedPredicate.describe;
import static com.tngtech.archunit.base.DescribedPredicate.not;
import static com.tngtech.archunit.core.domain.JavaClass.Predicates.assignableTo;
import static com.tngtech.archunit.core.domain.JavaClass.Predicates.resideInAPackage;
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
import io.etcdagent.daemon.cluster.view.Findings;
import io.etcdagent.daemon.cluster.view.HealthCheck;
import io.etcdagent.daemon.health.report.Concern;
import io.etcdagent.daemon.health.report.Concerns;
import io.etcdagent.daemon.host.systemd.EtcdUnit;
import io.etcdagent.daemon.inspect.ClientDisconnectedException;
import io.etcdagent.daemon.inspect.Output;
import io.etcdagent.daemon.operation.Operation;
import io.etcdagent.protocol.Action;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.Reason;
import io.etcdagent.protocol.Step;
import java.io.IOException;
import java.io.InputStream;
import java.nio.charset.StandardCharsets;
import java.time.Instant;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeSet;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

/** Tests the architecture: packages use only what the table allows, and large libraries are confined to a few packages. */
class LayersTest {

    private static final String DAEMON = "io.etcdagent.daemon";

    /**
     * Which top-level package may use which. A row can name only the rows above it. The root package, which starts them
     * all, may use every one, and none may use it.
     */
    private static final String ALLOWED_USES = """
            host       |
            etcd       | host
            cluster    | host etcd
            request    |
            operation  | host etcd cluster request
            restart    | host etcd cluster operation
            inspect    | host etcd cluster
            undelete   | host etcd cluster operation inspect
            recover    | host etcd cluster operation
            backup     | host etcd cluster operation inspect
            space      | host etcd cluster operation inspect
            restore    | host etcd cluster operation inspect recover backup
            rollout    | host etcd cluster operation space
            health     | host etcd cluster operation restart recover backup space restore rollout
            api        | host etcd cluster operation restart inspect undelete backup space restore rollout health
            config     | host etcd cluster operation backup space rollout health api
            """;

    /** The generated registry of JSON adapters, which is loaded only through the service loader. */
    private static final String ADAPTERS = "jsonb";

    /** The shipped classes of all modules. */
    static final JavaClasses CLASSES = new ClassFileImporter()
            .withImportOption(ImportOption.Predefined.DO_NOT_INCLUDE_TESTS)
            .withImportOption(location -> !location.contains("/testkit/") && !location.contains("-tests.jar"))
            .importPackages("io.etcdagent");

    private static Map<String, List<String>> readTable() {
        Map<String, List<String>> table = new LinkedHashMap<>();
        for (String row : ALLOWED_USES.lines().toList()) {
            List<String> names = List.of(row.split("[ |]+"));
            table.put(names.get(0), names.subList(1, names.size()));
        }
        return table;
    }

    @Test
    void table_listsEveryTopLevelPackage() {
        Set<String> expected = new TreeSet<>(readTable().keySet());
        expected.add(ADAPTERS);

        assertEquals(
                expected,
                CLASSES.stream()
                        .map(JavaClass::getPackageName)
                        .filter(name -> name.startsWith(DAEMON + "."))
                        .map(name -> name.substring(DAEMON.length() + 1).replaceFirst("[.].*", ""))
                        .collect(Collectors.toCollection(TreeSet::new)));
    }

    @Test
    void table_rowsNameOnlyRowsAboveThem() {
        Set<String> above = new HashSet<>();
        readTable().forEach((name, used) -> {
            assertTrue(above.containsAll(used), name);
            above.add(name);
        });
    }

    @Test
    void packages_useOnlyWhatTableAllows() {
        readTable().forEach((name, used) -> {
            String[] allowed = Stream.concat(Stream.of(name), used.stream())
                    .map(row -> packageName(row + ".."))
                    .toArray(String[]::new);
            noClasses()
                    .that()
                    .resideInAPackage(packageName(name + ".."))
                    .should()
                    .dependOnClassesThat(resideInAPackage(DAEMON + "..").and(resideOutsideOfPackages(allowed)))
                    .check(CLASSES);
        });
    }

    /** A procedure is a sequence of steps. Scheduling and crash recovery are not its business. */
    @Test
    void operations_doNotDependOnEngine() {
        noClasses()
                .that()
                .areAssignableTo(Operation.class)
                .should()
                .dependOnClassesThat()
                .resideInAPackage(packageName("operation.engine"))
                .check(CLASSES);
    }

    /** Any client of etcd can forge a published finding. Gates get the one kind that they need as {@code LostFiles}. */
    @Test
    void gatesAndOperations_seeNoPublishedFindingOrConclusion() {
        noClasses()
                .that()
                .resideInAnyPackage(Stream.of(
                                "operation", "restart", "recover", "restore", "backup", "space", "rollout", "undelete")
                        .map(name -> packageName(name + ".."))
                        .toArray(String[]::new))
                .should()
                .accessClassesThat()
                .belongToAnyOf(Findings.class, HealthCheck.class)
                .check(CLASSES);
    }

    @Test
    void observation_givesNoAdvice() {
        noClasses()
                .that()
                .resideInAnyPackage(
                        packageName("cluster.view"),
                        packageName("cluster.probe"),
                        packageName("cluster.monitor"),
                        packageName("cluster.history"),
                        packageName("cluster.network"),
                        packageName("cluster.rollback"))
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
                .resideOutsideOfPackage(packageName("host.spelling"))
                .should()
                .accessTargetWhere(
                        member(NextStep.class, "<init>", "spelled", "forUnit", "forCaller", "withCallerCommand")
                                .or(member(Action.class, "line", "arguments")))
                .check(CLASSES);
    }

    /** The equality of steps includes their wording. */
    @Test
    void textOfSteps_isNeverRead() {
        noClasses()
                .that()
                .resideInAPackage(DAEMON + "..")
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
        for (JavaClass type : CLASSES.that(
                resideInAPackage(DAEMON + "..").and(resideOutsideOfPackages(packageName("host.spelling"))))) {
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
                .and()
                .areNotAssignableTo(EtcdUnit.class)
                .should()
                .accessTargetWhere(member(EtcdUnit.class, "stop"))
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

    private static String packageName(String name) {
        return DAEMON + "." + name;
    }

    @Test
    void decisionsAndOperations_readNoReason() {
        noClasses()
                .that()
                .resideInAnyPackage(
                        packageName("operation.."),
                        packageName("restart.."),
                        packageName("recover.."),
                        packageName("restore"),
                        packageName("space"),
                        packageName("rollout"),
                        packageName("health.advice"),
                        packageName("cluster.assessment"))
                .or()
                .haveSimpleName("Assessor")
                .should()
                .dependOnClassesThat()
                .belongToAnyOf(Reason.class, Concern.class, Concerns.class)
                .check(CLASSES);
    }
}
