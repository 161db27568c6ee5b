@NullMarked
package io.etcdagent.daemon.etcd.settings;

import org.jspecify.annotations.NullMarked;
