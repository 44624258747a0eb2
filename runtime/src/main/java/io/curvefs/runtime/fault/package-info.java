/** Crash points at which processes can be halted to test recovery. */
@NullMarked
package io.curvefs.runtime.fault;

import org.jspecify.annotations.NullMarked;
