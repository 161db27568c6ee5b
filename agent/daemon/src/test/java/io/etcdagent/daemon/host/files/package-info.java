@NullMarked
package io.etcdagent.daemon.host.files;

import org.jspecify.annotations.NullMarked;
