package io.etcdagent.daemon.cluster.view;

import io.etcdagent.daemon.etcd.model.Member;
import java.util.List;
import java.util.Optional;

/**
 * The members that could not start again from their files, as their own agents say. It is the only thing that a gate takes
 * from another agent, because no other host can see those files. It can be forged, so it may refuse but never permit.
 */
public record LostFiles(List<Finding> findings) {

    public static final LostFiles NONE = new LostFiles(List.of());

    public Optional<Finding> find(Member member) {
        return findings.stream()
                .filter(finding -> finding.member().equals(member.id()))
                .findFirst();
    }

    public boolean includes(Member member) {
        return find(member).isPresent();
    }

    public List<Finding> damagedDatabases() {
        return findings.stream()
                .filter(finding -> finding.symptom() == Symptom.DATABASE_DAMAGED)
                .toList();
    }
}
