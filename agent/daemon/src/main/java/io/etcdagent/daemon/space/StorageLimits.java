package io.etcdagent.daemon.space;

import io.etcdagent.daemon.etcd.model.MemberId;
import io.etcdagent.daemon.etcd.model.Quota;
import io.etcdagent.daemon.inspect.ReadBudget;
import java.net.URI;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.function.Function;
import java.util.function.Supplier;

/**
 * What limits a defragmentation, with sizes in bytes. Each value is read on every call, and is empty if unknown.
 *
 * @param quota the quota of the local member
 * @param localFree the free space on the disk of the local member
 * @param reportedFree the free space on the disk of another member, as reported by its agent
 * @param sendingSnapshot whether the member at a client URL is sending a snapshot
 * @param reads the memory for reading the database
 */
public record StorageLimits(
        Supplier<Quota> quota,
        Supplier<OptionalLong> localFree,
        Function<MemberId, OptionalLong> reportedFree,
        Function<URI, Optional<Boolean>> sendingSnapshot,
        ReadBudget reads) {}
