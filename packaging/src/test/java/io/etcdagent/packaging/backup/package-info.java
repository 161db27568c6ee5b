/** Tests of the shipped backup hooks. */
@NullMarked
package io.etcdagent.packaging.backup;

import org.jspecify.annotations.NullMarked;
