package io.curvefs.client.cli;

import picocli.CommandLine.Command;

/** The place of {@code curvefs csi}. */
@Command(name = "csi", hidden = true)
final class CsiCommand {}
