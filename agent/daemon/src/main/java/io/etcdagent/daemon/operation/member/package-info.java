/**
 * Acts on the local member: its start, its leadership and the rescue timer. These classes are shared by operations and
 * crash recovery, and know neither.
 */
@NullMarked
package io.etcdagent.daemon.operation.member;

import org.jspecify.annotations.NullMarked;
