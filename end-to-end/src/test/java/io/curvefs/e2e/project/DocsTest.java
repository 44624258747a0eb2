package io.curvefs.e2e.project;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.e2e.fixture.Checkout;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.FileVisitResult;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.SimpleFileVisitor;
import java.nio.file.attribute.BasicFileAttributes;
import java.util.Locale;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.regex.MatchResult;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/** The pages, and what they and the program name of each other. */
@Tag("extended")
class DocsTest {
  private static final Set<String> NOT_OURS = Set.of(".git", "target", "dist");
  private static final Pattern SOURCE = Pattern.compile("[^.]+|.*\\.(java|proto|xml|json|sh|py)");
  private static final Pattern WORD = Pattern.compile("\\w+");

  /** A page that code names, in a message or a comment. */
  private static final Pattern NAMED_PAGE = Pattern.compile("\\bdocs/[\\w/-]+\\.(md|json)\\b");

  /** To another page, a heading of it, or of the same page. */
  private static final Pattern LINK = Pattern.compile("]\\(([^)#\\s]*)(?:#([^)\\s]*))?\\)");

  private static final Pattern HEADING = Pattern.compile("(?m)^#+ (.*)$");
  private static final Pattern CODE = Pattern.compile("`([^`\n]+)`");

  /** Not those with a star behind them, which stand for several. */
  private static final Pattern CLASS =
      Pattern.compile("\\b[A-Z][a-z0-9]+([A-Z][a-z0-9]*)+\\b(?!\\*)");

  private static final Pattern DEVELOPER_PAGE =
      Pattern.compile("CONTRIBUTING\\.md|docs/(internals/.*|reference/formats\\.md)");

  /** Each step of {@code Type.Nested.member}. A trailing ellipsis or star marks a prefix. */
  private static final Pattern MEMBER =
      Pattern.compile("(?<![\\w-])([A-Z][a-z0-9]\\w*)\\.(?=(\\w+)([…*]?))");

  private static final Set<String> JDK_TYPES = Set.of("System", "Process");
  private static final Pattern TYPE_DECLARATION =
      Pattern.compile("\\b(?:class|interface|enum|record|message) ([A-Z]\\w*)");
  private static final Pattern COMMENT_OR_LITERAL =
      Pattern.compile(
          "(?s)/\\*.*?\\*/|//[^\n]*|\"{3}.*?\"{3}|\"(?:[^\"\\\\]++|\\\\.)*+\"|'\\\\?.'");
  private static final Pattern UNQUALIFIED_NAME = Pattern.compile("(?<![\\w.:])\\w+");

  /** By their path in the checkout. */
  private static final Map<String, String> PAGES = new TreeMap<>();

  private static final Map<String, String> SOURCES = new TreeMap<>();

  @BeforeAll
  static void read() throws IOException {
    Files.walkFileTree(
        Checkout.HOME,
        new SimpleFileVisitor<>() {
          @Override
          public FileVisitResult preVisitDirectory(Path directory, BasicFileAttributes is) {
            return NOT_OURS.contains(directory.getFileName().toString())
                ? FileVisitResult.SKIP_SUBTREE
                : FileVisitResult.CONTINUE;
          }

          @Override
          public FileVisitResult visitFile(Path file, BasicFileAttributes is) throws IOException {
            String name = file.getFileName().toString();
            String path = Checkout.HOME.relativize(file).toString();
            if (name.endsWith(".md")) {
              PAGES.put(path, Files.readString(file));
            } else if (is.isRegularFile() && SOURCE.matcher(name).matches()) {
              SOURCES.put(path, Files.readString(file, StandardCharsets.ISO_8859_1));
            }
            return FileVisitResult.CONTINUE;
          }
        });
  }

  @Test
  void links_lead_to_pages_and_headings_that_are_there() {
    Set<String> broken = new TreeSet<>();
    PAGES.forEach(
        (page, text) ->
            all(LINK, text)
                .filter(link -> !link.group(1).contains(":") && !isThere(page, link))
                .forEach(link -> broken.add(page + ": " + link.group())));
    assertThat(broken).isEmpty();
  }

  private static boolean isThere(String page, MatchResult link) {
    Path target =
        link.group(1).isEmpty()
            ? Path.of(page)
            : Path.of(page).resolveSibling(link.group(1)).normalize();
    return Files.exists(Checkout.HOME.resolve(target))
        && (link.group(2) == null
            || all(HEADING, PAGES.getOrDefault(target.toString(), ""))
                .anyMatch(heading -> anchor(heading.group(1)).equals(link.group(2))));
  }

  /** As GitHub makes it of a heading. */
  private static String anchor(String heading) {
    return heading.toLowerCase(Locale.ROOT).replaceAll("[^\\w\\- ]", "").replace(' ', '-');
  }

  @Test
  void pages_that_messages_and_comments_name_are_there() {
    Set<String> missing = new TreeSet<>();
    SOURCES.forEach(
        (source, text) ->
            all(NAMED_PAGE, text)
                .filter(page -> Files.notExists(Checkout.HOME.resolve(page.group())))
                .forEach(page -> missing.add(source + ": " + page.group())));
    assertThat(missing).isEmpty();
  }

  @Test
  void classes_that_pages_for_developers_name_are_in_the_code() {
    Set<String> words =
        SOURCES.values().stream()
            .flatMap(source -> all(WORD, source))
            .map(MatchResult::group)
            .collect(Collectors.toSet());
    Set<String> unknown = new TreeSet<>();
    PAGES.forEach(
        (page, text) -> {
          if (DEVELOPER_PAGE.matcher(page).matches()) {
            all(CODE, text)
                .flatMap(code -> all(CLASS, code.group(1)))
                .filter(name -> !words.contains(name.group()))
                .forEach(name -> unknown.add(page + ": " + name.group()));
          }
        });
    assertThat(unknown).isEmpty();
  }

  @Test
  void members_named_in_developer_pages_exist_in_their_types() {
    Map<String, Set<String>> namesByType = namesByType();
    Set<String> unknown = new TreeSet<>();
    PAGES.forEach(
        (page, text) -> {
          if (DEVELOPER_PAGE.matcher(page).matches()) {
            all(CODE, text)
                .flatMap(code -> all(MEMBER, code.group(1)))
                .filter(member -> !JDK_TYPES.contains(member.group(1)))
                .filter(member -> !exists(member, namesByType))
                .forEach(member -> unknown.add(page + ": " + member.group() + member.group(2)));
          }
        });
    assertThat(unknown).isEmpty();
  }

  private static boolean exists(MatchResult member, Map<String, Set<String>> namesByType) {
    Set<String> names = namesByType.getOrDefault(member.group(1), Set.of());
    return member.group(3).isEmpty()
        ? names.contains(member.group(2))
        : names.stream().anyMatch(name -> name.startsWith(member.group(2)));
  }

  /**
   * Approximates the members of each type by the unqualified names in its Java file or top-level
   * protobuf definition. Reflection would miss the tests of other modules.
   */
  private static Map<String, Set<String>> namesByType() {
    Map<String, Set<String>> namesByType = new TreeMap<>();
    SOURCES.forEach(
        (path, text) -> {
          if (path.endsWith(".java") || path.endsWith(".proto")) {
            String code = COMMENT_OR_LITERAL.matcher(text).replaceAll(" ");
            for (String definition : code.split("\n(?=message |enum )", -1)) {
              Set<String> names =
                  all(UNQUALIFIED_NAME, definition)
                      .map(MatchResult::group)
                      .collect(Collectors.toSet());
              all(TYPE_DECLARATION, definition)
                  .forEach(
                      type ->
                          namesByType
                              .computeIfAbsent(type.group(1), name -> new TreeSet<>())
                              .addAll(names));
            }
          }
        });
    return namesByType;
  }

  private static Stream<MatchResult> all(Pattern pattern, String text) {
    return pattern.matcher(text).results();
  }
}
