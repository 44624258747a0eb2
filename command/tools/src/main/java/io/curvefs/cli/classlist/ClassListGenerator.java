package io.curvefs.cli.classlist;

import java.io.IOException;
import java.lang.invoke.MethodHandleInfo;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashSet;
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

  /**
   * The arguments are two lists to append to, and then the jars. The first list gets all classes
   * and lambdas, and the second only the lambdas of the classes that it names.
   */
  public static void main(String[] args) throws IOException {
    Set<String> named = new HashSet<>(Files.readAllLines(Path.of(args[1])));
    List<String> forAll = new ArrayList<>();
    List<String> forNamed = new ArrayList<>();
    for (String path : List.of(args).subList(2, args.length)) {
      try (ZipFile jar = new ZipFile(path)) {
        for (ZipEntry entry : Collections.list(jar.entries())) {
          if (entry.getName().endsWith(".class") && !entry.getName().endsWith("-info.class")) {
            ClassReader reader = new ClassReader(jar.getInputStream(entry));
            Set<String> lambdas = lambdasOf(reader);
            forAll.add(reader.getClassName());
            forAll.addAll(lambdas);
            if (named.contains(reader.getClassName())) {
              forNamed.addAll(lambdas);
            }
          }
        }
      }
    }
    Files.write(Path.of(args[0]), forAll, StandardOpenOption.APPEND);
    Files.write(Path.of(args[1]), forNamed, StandardOpenOption.APPEND);
  }

  private static Set<String> lambdasOf(ClassReader reader) {
    LambdaCollector lambdas = new LambdaCollector(reader.getClassName());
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
    // To archive one lambda, the JVM links the targets of the other method references in its class.
    return lambdas.refersToPicocli ? Set.of() : lambdas.lines;
  }

  private static final class LambdaCollector extends MethodVisitor {
    private final String caller;
    private final Set<String> lines = new LinkedHashSet<>();
    private boolean refersToPicocli;

    LambdaCollector(String caller) {
      super(Opcodes.ASM9);
      this.caller = caller;
    }

    @Override
    public void visitInvokeDynamicInsn(
        String name, String descriptor, Handle bootstrap, Object... arguments) {
      if (!bootstrap.getName().equals("metafactory")) {
        return;
      }
      Handle target = (Handle) arguments[1];
      refersToPicocli |= target.getOwner().startsWith("picocli/");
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
