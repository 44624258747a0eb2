/** Crash points at which processes can be halted to test recovery. */
@NullMarked
package io.curvefs.fault;

import org.jspecify.annotations.NullMarked;
