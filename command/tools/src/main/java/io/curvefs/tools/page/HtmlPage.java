package io.curvefs.tools.page;

import static java.util.stream.Collectors.joining;

import io.curvefs.runtime.io.Checksums;
import java.io.IOException;
import java.io.InputStream;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.util.Base64;
import java.util.Objects;
import java.util.stream.Stream;

/**
 * Builds an HTML page that loads nothing from elsewhere, and runs only the script that it is given.
 * Titles are text, and all other arguments are HTML. The caller passes every name through {@link
 * #escape}, and places none in an attribute.
 */
public final class HtmlPage {
  private HtmlPage() {}

  /** Returns the whole page, with the given additional elements in its head. */
  public static String document(String title, String head, String header, String main) {
    return document(title, head, header, main, "");
  }

  /** Returns a page with a script, which may fetch from the page's own server. */
  public static String document(
      String title, String head, String header, String main, String script) {
    String hash =
        Base64.getEncoder()
            .encodeToString(Checksums.sha256(script.getBytes(StandardCharsets.UTF_8)));
    return """
        <!DOCTYPE html>
        <html lang="en"><head><meta charset="utf-8">
        <meta http-equiv="Content-Security-Policy"
          content="default-src 'none'; style-src 'unsafe-inline'; base-uri 'none'; form-action 'none'%s">
        <meta name="viewport" content="width=device-width, initial-scale=1">
        <title>%s</title>
        %s%s</head>
        <body>%s<main>%s</main>%s</body></html>
        """
        .formatted(
            script.isEmpty() ? "" : "; script-src 'sha256-" + hash + "'; connect-src 'self'",
            escape(title),
            style(HtmlPage.class, "page.css"),
            head,
            header,
            main,
            script.isEmpty() ? "" : "<script>" + script + "</script>");
  }

  public static String section(String title, String html) {
    return html.isEmpty()
        ? ""
        : "<section><h2>%s</h2>\n%s</section>\n".formatted(escape(title), html);
  }

  public static String table(CharSequence rows, String... headings) {
    return rows.isEmpty()
        ? ""
        : "<div class=\"table\"><table><thead>%s</thead>%s</table></div>"
            .formatted(row("th", headings), rows);
  }

  public static String row(String tag, String... cells) {
    return Stream.of(cells)
        .map(html -> "<" + tag + ">" + html + "</" + tag + ">")
        .collect(joining("", "<tr>", "</tr>\n"));
  }

  /** Returns a horizontal bar that is filled to a fraction from 0 to 1. */
  public static String bar(double fraction) {
    return "<span class=\"bar\"><span style=\"width: %s%%\"></span></span>"
        .formatted(Math.round(100 * Math.min(1, fraction)));
  }

  /**
   * Escapes text for use in an element. Also replaces control characters, characters that reorder
   * text, and the unpaired surrogates that stand for a file name's invalid bytes, which UTF-8
   * cannot encode.
   */
  public static String escape(String text) {
    return text.replace("&", "&amp;")
        .replace("<", "&lt;")
        .replace(">", "&gt;")
        .replaceAll("[\\p{Cc}\\p{Cs}\\x{202A}-\\x{202E}\\x{2066}-\\x{2069}]", "&#xFFFD;");
  }

  /** Returns a style element with a resource from the package of a class. */
  public static String style(Class<?> owner, String name) {
    return "<style>" + resource(owner, name) + "</style>";
  }

  /** Returns a text resource from the package of a class. */
  public static String resource(Class<?> owner, String name) {
    try (InputStream in = Objects.requireNonNull(owner.getResourceAsStream(name), name)) {
      return new String(in.readAllBytes(), StandardCharsets.UTF_8);
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }
}
