package io.curvefs.e2e.project;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.platform.commons.support.AnnotationSupport.findAnnotatedMethods;
import static org.junit.platform.commons.support.AnnotationSupport.findRepeatableAnnotations;
import static org.junit.platform.commons.support.AnnotationSupport.isAnnotated;
import static org.junit.platform.commons.support.HierarchyTraversalMode.TOP_DOWN;

import io.curvefs.client.cli.Curvefs;
import io.curvefs.e2e.fixture.Covers;
import java.lang.reflect.AnnotatedElement;
import java.lang.reflect.Modifier;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.stream.Stream;
import org.junit.jupiter.api.Disabled;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.platform.commons.annotation.Testable;
import org.junit.platform.commons.support.ReflectionSupport;
import picocli.CommandLine;

/** Every command has an end-to-end test in the gate, which {@link Covers} declares and verifies. */
class CommandCoverageTest {
  @Test
  void every_command_is_covered_by_a_test_that_is_not_long() {
    List<String> covered =
        ReflectionSupport.streamAllClassesInPackage(
                "io.curvefs.e2e",
                type -> !Modifier.isAbstract(type.getModifiers()) && isInGate(type),
                name -> name.endsWith("Test"))
            .flatMap(type -> findAnnotatedMethods(type, Covers.class, TOP_DOWN).stream())
            .filter(method -> isAnnotated(method, Testable.class) && isInGate(method))
            .flatMap(method -> Stream.of(method.getAnnotation(Covers.class).value()))
            .toList();
    List<String> commands = commandsBelow(new CommandLine(Curvefs.class)).toList();

    assertThat(commands).contains("mount", "cluster", "cluster token create");
    assertThat(commands.stream().filter(command -> !covered.contains(command)))
        .as("commands without a test: add one to io.curvefs.e2e.smoke, with @Covers")
        .isEmpty();
  }

  private static boolean isInGate(AnnotatedElement test) {
    return !isAnnotated(test, Disabled.class)
        && findRepeatableAnnotations(test, Tag.class).stream()
            .noneMatch(tag -> tag.value().equals("long"));
  }

  /** Returns the commands that do something themselves, and do not only group others. */
  private static Stream<String> commandsBelow(CommandLine parent) {
    return parent.getSubcommands().values().stream()
        .flatMap(
            command -> {
              Object code = command.getCommand();
              boolean runs =
                  command.getSubcommands().isEmpty()
                      || code instanceof Callable
                      || code instanceof Runnable;
              String name = command.getCommandSpec().qualifiedName().replaceFirst("^curvefs ", "");
              return Stream.concat(runs ? Stream.of(name) : Stream.empty(), commandsBelow(command));
            });
  }
}
