/**
 * Hadoop's file system API on top of the host's mounts. It runs in other programs, on Java 8 and
 * Hadoop 3.3.4 or later, and so uses no other part of CurveFS and no other library.
 *
 * <p>NullAway checks it without {@code @NullMarked}, which causes a warning for Java 8.
 */
package io.curvefs.hadoop;
