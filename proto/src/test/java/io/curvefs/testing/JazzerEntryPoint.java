package io.curvefs.testing;

import java.lang.reflect.Constructor;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;

/** Runs a {@link FuzzTarget} in Jazzer, which finds these methods by name. */
public final class JazzerEntryPoint {
  private static FuzzTarget target;

  private JazzerEntryPoint() {}

  /** Creates the target whose class is the argument, and adds its seeds to {@code ./corpus}. */
  public static void fuzzerInitialize(String[] arguments) throws Exception {
    Constructor<? extends FuzzTarget> constructor =
        Class.forName(arguments[0]).asSubclass(FuzzTarget.class).getDeclaredConstructor();
    constructor.setAccessible(true);
    target = constructor.newInstance();
    target.directory = Files.createTempDirectory("fuzz");
    List<byte[]> seeds = target.seeds();
    for (int i = 0; i < seeds.size(); i++) {
      Files.write(Path.of("corpus", "seed-" + i), seeds.get(i));
    }
  }

  public static void fuzzerTestOneInput(byte[] input) throws Exception {
    target.accepts(input);
  }
}
