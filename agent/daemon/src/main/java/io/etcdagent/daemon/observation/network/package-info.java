/**
 * Tests the connections between the members, and the addresses of this host. Each fault becomes a finding.
 */
@NullMarked
package io.etcdagent.daemon.observation.network;

import org.jspecify.annotations.NullMarked;
