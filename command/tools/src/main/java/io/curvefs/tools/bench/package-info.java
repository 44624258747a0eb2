/** Measures a directory of any file system through ordinary file I/O. */
@NullMarked
package io.curvefs.tools.bench;

import org.jspecify.annotations.NullMarked;
