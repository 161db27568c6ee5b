/**
 * What every feature knows of the cluster: what is measured, what follows from it, and the keys that the agents share.
 */
@NullMarked
package io.etcdagent.daemon.cluster;

import org.jspecify.annotations.NullMarked;
