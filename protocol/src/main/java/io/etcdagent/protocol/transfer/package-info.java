/** Progress reporting for long transfers, shared by the agent and its clients. These types are not API messages. */
@NullMarked
package io.etcdagent.protocol.transfer;

import org.jspecify.annotations.NullMarked;
