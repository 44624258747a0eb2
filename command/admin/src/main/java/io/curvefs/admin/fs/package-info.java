/** Manages a file system's bucket, its ownership and its replicas. */
@NullMarked
package io.curvefs.admin.fs;

import org.jspecify.annotations.NullMarked;
