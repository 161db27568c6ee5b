package io.etcdagent.daemon.restore;

import io.etcdagent.daemon.recover.ReplacementServices;

/** What the operations of a restore or a rebuild need in addition to {@code OperationServices}. */
public record RestoreServices(ReplacementServices replacement, RestoredData restoredData, Uploads uploads) {}
