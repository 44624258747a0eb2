/**
 * Operations on local files and directory trees, and checksums. The package knows no stored format.
 */
@NullMarked
package io.curvefs.runtime.io;

import org.jspecify.annotations.NullMarked;
