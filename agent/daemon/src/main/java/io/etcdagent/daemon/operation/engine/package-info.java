/**
 * Accepts requests, runs one operation at a time, and completes an interrupted one after a crash. It gets the
 * procedures from the catalog, and depends on none of them.
 */
@NullMarked
package io.etcdagent.daemon.operation.engine;

import org.jspecify.annotations.NullMarked;
