/** Wrapping and escaping of text for a terminal, shared by both programs. These types are not API messages. */
@NullMarked
package io.etcdagent.protocol.text;

import org.jspecify.annotations.NullMarked;
