/**
 * Tests the connections between the members, and the addresses of this host. Each fault becomes a finding.
 */
@NullMarked
package io.etcdagent.daemon.cluster.network;

import org.jspecify.annotations.NullMarked;
