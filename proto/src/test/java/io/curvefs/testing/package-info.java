/** The seed that the randomized tests of all modules share. */
@NullMarked
package io.curvefs.testing;

import org.jspecify.annotations.NullMarked;
