/**
 * Bindings for libc, libcrypto, raw system calls and native memory. Depends on no other CurveFS
 * package.
 */
@NullMarked
package io.curvefs.runtime.libc;

import org.jspecify.annotations.NullMarked;
