package io.etcdagent.protocol;

import org.jspecify.annotations.Nullable;

/**
 * What an operator has asked for. Invariant: a kind is declared after those of its parts, so the greatest one names the
 * whole. A restore, for example, includes joins.
 */
public enum RequestKind implements WireEnum {
    START("start", ""),
    STOP("stop", ""),
    STOP_AND_START("stop and start", ""),
    GUARDED_RESTART("guarded restart", ""),
    GUARDED_REBOOT("guarded reboot", ""),
    RESTART("restart", "with"),
    REBOOT("reboot", "after"),
    UPGRADE("upgrade", "to"),
    DEFRAGMENT("defragmentation", ""),
    CLEAR_ALARM("NOSPACE cleanup", ""),
    UNDELETE("undelete", "of"),
    LEAVE("leave", ""),
    REMOVE("removal", "of"),
    RECOVER("recovery", ""),
    JOIN("join", "in place of"),
    REBUILD("rebuild", ""),
    RESTORE("restore", "of"),
    ROLLING_RESTART("rolling restart", "with"),
    ROLLING_REBOOT("rolling reboot", "after"),
    ROLLING_UPGRADE("upgrade", "to"),
    ROLLING_DEFRAGMENT("rolling defragmentation", "");

    private final String noun;
    private final String preposition;

    RequestKind(String noun, String preposition) {
        this.noun = noun;
        this.preposition = preposition;
    }

    /** Returns the operator's words, such as {@code restore of etcd.db}. */
    public String describe(@Nullable String subject) {
        if (this == JOIN && subject != null && subject.matches("\\p{XDigit}{12,16}")) {
            // The request has only the ID of the member, which is no longer listed.
            return "join as a replacement";
        }
        return subject == null || preposition.isEmpty() ? noun : noun + " " + preposition + " " + subject;
    }

    public boolean isRollout() {
        return compareTo(ROLLING_RESTART) >= 0;
    }

    public boolean createsCluster() {
        return this == REBUILD || this == RESTORE;
    }
}
