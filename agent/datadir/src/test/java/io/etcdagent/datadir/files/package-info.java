@NullMarked
package io.etcdagent.datadir.files;

import org.jspecify.annotations.NullMarked;
