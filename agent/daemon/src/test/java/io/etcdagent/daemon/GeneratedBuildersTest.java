package io.etcdagent.daemon;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;

import com.tngtech.archunit.core.domain.JavaAccess;
import com.tngtech.archunit.core.domain.JavaClass;
import io.etcdagent.daemon.cluster.view.ClusterView;
import io.etcdagent.daemon.operation.state.OperationCheckpoint;
import io.etcdagent.protocol.HealthReport;
import io.etcdagent.protocol.Notice;
import io.etcdagent.protocol.OperationRequest;
import io.etcdagent.protocol.OperationRequestBuilder;
import io.etcdagent.protocol.RolloutKind;
import io.etcdagent.protocol.RolloutView;
import java.util.List;
import org.junit.jupiter.api.Test;

/** Generated builders are public, and know nothing of their records' logic. Tests that the agent does not bypass it. */
class GeneratedBuildersTest {

    @Test
    void checkpoint_isNeverChangedWithoutRegardToPrevious() {
        assertUsedOnlyBy(OperationCheckpoint.class, "builder");
    }

    @Test
    void clusterView_isNeverBuiltWithoutRanking() {
        assertUsedOnlyBy(ClusterView.class, "builder", "<init>");
    }

    @Test
    void healthReport_isNeverChangedApartFromItsVerdict() {
        assertUsedOnlyBy(HealthReport.class, "builder");
    }

    /** {@link OperationRequest#derive} drops the options that do not apply to the other kind. */
    @Test
    void operationRequest_changesKindOnlyByDerive() {
        assertUsedOnlyBy(OperationRequest.class, "builder", "from", "with", "withKind");
    }

    @Test
    void rolloutView_neverChangesIdentityOrOnlyMessage() {
        assertUsedOnlyBy(RolloutView.class, "builder", "<init>", "message", "id", "kind", "requestedBy", "createdAt");
    }

    @Test
    void rolloutView_newNotice_replacesMessage() {
        RolloutView view = RolloutView.builder("r1", RolloutKind.RESTART, "uid 0", "2026-11-23T12:00:00Z")
                .notice(Notice.of("Running."))
                .build();

        assertEquals("Running.", view.message());
        assertEquals(view, view.toBuilder().build());
        assertEquals(
                "Done.", view.toBuilder().notice(Notice.of("Done.")).build().message());
    }

    @Test
    void build_requiredComponentUnset_throws() {
        NullPointerException e = assertThrows(NullPointerException.class, OperationRequestBuilder.builder()::build);

        assertEquals("kind is required", e.getMessage());
    }

    /** Asserts that only the record and its builder use the generated methods with the given names. */
    private static void assertUsedOnlyBy(Class<? extends Record> type, String... names) {
        String builder = LayersTest.CLASSES.get(type.getName() + "Builder").getName();
        List<String> violations = LayersTest.CLASSES.stream()
                .filter(origin -> !List.of(type.getName(), builder).contains(topLevelName(origin)))
                .flatMap(origin -> origin.getCodeUnitAccessesFromSelf().stream())
                .filter(access -> List.of(names).contains(access.getName()))
                .filter(access -> access.getTarget().resolveMember().stream()
                        .anyMatch(target -> topLevelName(target.getOwner()).equals(builder)))
                .map(JavaAccess::getDescription)
                .toList();

        assertEquals(List.of(), violations);
    }

    private static String topLevelName(JavaClass type) {
        return type.getEnclosingClass().map(GeneratedBuildersTest::topLevelName).orElse(type.getName());
    }
}
