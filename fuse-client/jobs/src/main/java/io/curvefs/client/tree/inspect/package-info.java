/** Read-only jobs that report on an inode, the size of a tree or its quotas. Knows no other job. */
@NullMarked
package io.curvefs.client.tree.inspect;

import org.jspecify.annotations.NullMarked;
