/** The error codes with which requests fail. Does not depend on clients or servers. */
@NullMarked
package io.curvefs.error;

import org.jspecify.annotations.NullMarked;
