/**
 * {@link Quickstart} shows the four main tasks on one machine, and is run by {@code packaging/quickstart.sh}.
 *
 * <p>Its agents run etcd as a child process, so they need neither systemd nor root. The classes for that are in the
 * daemon's packages, because they replace parts of it that are not public; see {@code ChildProcessPlatform}.
 */
@NullMarked
package io.etcdagent.demo;

import org.jspecify.annotations.NullMarked;
