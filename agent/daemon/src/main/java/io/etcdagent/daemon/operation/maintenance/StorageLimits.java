package io.etcdagent.daemon.operation.maintenance;

import io.etcdagent.daemon.etcd.MemberId;
import java.util.OptionalLong;
import java.util.function.Function;
import java.util.function.Supplier;

/**
 * The limits on the size of database files, in bytes. Each value is read on every call, and is empty if unknown.
 *
 * @param quota the quota of the local member, negative if disabled
 * @param localFree the free space on the disk of the local member
 * @param reportedFree the free space on the disk of another member, as reported by its agent
 */
public record StorageLimits(
        Supplier<OptionalLong> quota,
        Supplier<OptionalLong> localFree,
        Function<MemberId, OptionalLong> reportedFree) {}
