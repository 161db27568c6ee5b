/** Maps each kind of operation to its implementation. The engine knows operations only by these specifications. */
@NullMarked
package io.etcdagent.daemon.operation.catalog;

import org.jspecify.annotations.NullMarked;
