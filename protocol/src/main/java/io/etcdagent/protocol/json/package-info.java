/** JSON serialization of protocol messages. The messages themselves belong in the parent package. */
@NullMarked
package io.etcdagent.protocol.json;

import org.jspecify.annotations.NullMarked;
