@NullMarked
package io.etcdagent.daemon.etcd.coordination;

import org.jspecify.annotations.NullMarked;
