package io.etcdagent.daemon.operation.replace;

/** What the operations of a restore or a rebuild need in addition to {@code OperationServices}. */
public record RestoreServices(ReplacementServices replacement, RestoredData restoredData, Uploads uploads) {}
