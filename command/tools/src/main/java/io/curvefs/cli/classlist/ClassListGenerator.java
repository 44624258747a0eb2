package io.curvefs.cli.classlist;

import java.io.IOException;
import java.lang.invoke.MethodHandleInfo;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.Collections;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Set;
import java.util.zip.ZipEntry;
import java.util.zip.ZipFile;
import org.jspecify.annotations.Nullable;
import org.objectweb.asm.ClassReader;
import org.objectweb.asm.ClassVisitor;
import org.objectweb.asm.Handle;
import org.objectweb.asm.MethodVisitor;
import org.objectweb.asm.Opcodes;

/**
 * Lists the classes and lambdas in jars, in the format of {@code -XX:SharedClassListFile}. A lambda
 * that is not in the archive costs more at startup than a class, because the JVM generates its
 * code.
 */
public final class ClassListGenerator {
  private ClassListGenerator() {}

  /** The arguments are the list to append to, and then the jars. */
  public static void main(String[] args) throws IOException {
    Set<String> lines = new LinkedHashSet<>();
    for (String path : List.of(args).subList(1, args.length)) {
      try (ZipFile jar = new ZipFile(path)) {
        for (ZipEntry entry : Collections.list(jar.entries())) {
          if (entry.getName().endsWith(".class") && !entry.getName().endsWith("-info.class")) {
            addClass(new ClassReader(jar.getInputStream(entry)), lines);
          }
        }
      }
    }
    Files.write(Path.of(args[0]), lines, StandardOpenOption.APPEND);
  }

  private static void addClass(ClassReader reader, Set<String> lines) {
    lines.add(reader.getClassName());
    MethodVisitor lambdas = new LambdaCollector(reader.getClassName(), lines);
    reader.accept(
        new ClassVisitor(Opcodes.ASM9) {
          @Override
          public MethodVisitor visitMethod(
              int access,
              String name,
              String descriptor,
              @Nullable String signature,
              String @Nullable [] exceptions) {
            return lambdas;
          }
        },
        ClassReader.SKIP_DEBUG | ClassReader.SKIP_FRAMES);
  }

  private static final class LambdaCollector extends MethodVisitor {
    private final String caller;
    private final Set<String> lines;

    LambdaCollector(String caller, Set<String> lines) {
      super(Opcodes.ASM9);
      this.caller = caller;
      this.lines = lines;
    }

    @Override
    public void visitInvokeDynamicInsn(
        String name, String descriptor, Handle bootstrap, Object... arguments) {
      if (!bootstrap.getName().equals("metafactory")) {
        return;
      }
      Handle target = (Handle) arguments[1];
      String line =
          String.join(
              " ",
              "@lambda-proxy",
              caller,
              name,
              descriptor,
              arguments[0].toString(),
              "REF_" + MethodHandleInfo.referenceKindToString(target.getTag()),
              target.getOwner(),
              target.getName(),
              target.getDesc(),
              arguments[2].toString());
      // Picocli has Java 5 classes, which the JVM omits from the archive once a lambda links them.
      if (!line.contains("picocli/")) {
        lines.add(line);
      }
    }
  }
}
