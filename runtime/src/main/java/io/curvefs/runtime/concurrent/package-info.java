/** Data structures that many threads share. The package starts no thread and performs no I/O. */
@NullMarked
package io.curvefs.runtime.concurrent;

import org.jspecify.annotations.NullMarked;
