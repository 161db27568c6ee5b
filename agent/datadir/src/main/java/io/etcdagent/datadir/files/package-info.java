/**
 * Lets root use directories that another user can write. {@link PinnedPath} decides which symbolic links are followed,
 * and {@link SafeFiles} has the file operations that are built on it.
 */
@NullMarked
package io.etcdagent.datadir.files;

import org.jspecify.annotations.NullMarked;
