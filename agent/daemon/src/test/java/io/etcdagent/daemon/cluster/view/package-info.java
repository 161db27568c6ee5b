@NullMarked
package io.etcdagent.daemon.cluster.view;

import org.jspecify.annotations.NullMarked;
