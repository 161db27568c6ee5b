/** Lists the operations, which the engine knows only by their specifications. */
@NullMarked
package io.etcdagent.daemon.operation.catalog;

import org.jspecify.annotations.NullMarked;
