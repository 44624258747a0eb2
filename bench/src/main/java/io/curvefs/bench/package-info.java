/** The programs in {@code bench/} that start their own temporary cluster. */
@NullMarked
package io.curvefs.bench;

import org.jspecify.annotations.NullMarked;
