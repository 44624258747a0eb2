package io.curvefs.client.cli;

import picocli.CommandLine.Command;

/** The place of {@code curvefs dump}. */
@Command(name = "dump", hidden = true)
final class DumpCommand {}
