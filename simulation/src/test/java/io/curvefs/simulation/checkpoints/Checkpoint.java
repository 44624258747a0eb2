package io.curvefs.simulation.checkpoints;

import io.curvefs.id.InodeId;
import java.util.List;

/**
 * The files of one save.
 *
 * @param name of its directory in the job's directory, or of its only file there
 * @param directory contains the files
 */
record Checkpoint(String name, InodeId directory, List<SavedFile> files) {}
