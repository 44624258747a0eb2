package io.curvefs.cli.server;

import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static java.nio.charset.StandardCharsets.UTF_16;
import static java.nio.charset.StandardCharsets.UTF_16LE;
import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.io.IOException;
import java.nio.charset.Charset;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;
import picocli.CommandLine;

class ConfigFileTest {
  @TempDir private Path directory;

  private String dataDirectory(String text, Charset encoding) throws IOException {
    Path file = Files.write(directory.resolve("config"), text.getBytes(encoding));
    CommandLine command = new CommandLine(new MetaServerCommand());
    return new ConfigFile(file, command)
        .defaultValue(command.getCommandSpec().findOption("--data-dir"));
  }

  private String dataDirectory(String text) throws IOException {
    return dataDirectory(text, UTF_8);
  }

  @ParameterizedTest
  @ValueSource(
      strings = {
        "data-dir=/data",
        "data-dir = /data \t",
        "data-dir: /data",
        "\u00A0data-dir\u00A0=\u00A0/data\u00A0",
        "data-dir\u202F/data\u00A0# from a web page",
        "data-dir =\u00A0'/data'\u00A0# quoted",
        "data-dir /data",
        "data-dir = /data # on the new disk",
        "data-dir = \"/data\"",
        "data-dir = '/data' # quoted",
        "data-dir = /data\r\nid = 1\r\n",
        "data-dir = \\\n  /data",
        "# a comment that ends with \\\ndata-dir = /data",
        "data-dir = /data\ndata-dir = /data",
        "\uFEFFdata-dir = /data"
      })
  void a_value_is_what_a_person_reads(String text) throws IOException {
    assertThat(dataDirectory(text)).isEqualTo("/data");
    assertThat(dataDirectory("\uFEFF" + text.replace("\uFEFF", ""), UTF_16LE)).isEqualTo("/data");
    assertThat(dataDirectory(text.replace("\uFEFF", ""), UTF_16)).isEqualTo("/data");
  }

  @Test
  void a_switch_can_be_set() throws IOException {
    Path file = Files.writeString(directory.resolve("config"), "no-auth = true");
    CommandLine command = new CommandLine(new MetaServerCommand());
    assertThat(
            new ConfigFile(file, command)
                .defaultValue(command.getCommandSpec().findOption("--no-auth")))
        .isEqualTo("true");
  }

  @Test
  void what_stands_in_quotes_or_without_a_blank_before_it_belongs_to_the_value()
      throws IOException {
    assertThat(dataDirectory("data-dir = \"/data # 1 \"")).isEqualTo("/data # 1 ");
    assertThat(dataDirectory("data-dir = /data#1")).isEqualTo("/data#1");
  }

  @ParameterizedTest
  @CsvSource(
      delimiter = '|',
      quoteCharacter = '^',
      value = {
        "\u201C/data\u201D | typographic quotes",
        "\u2018/data\u2019 # pasted | typographic quotes",
        "\u201E/data\u201C | typographic quotes",
        "\u00AB /data \u00BB | typographic quotes",
        "/data\" | no opening one",
        "$HOME/data | not expanded",
        "/srv/${USER} | write its value",
        "'/srv/${USER}' | write its value",
        "\"$HOME/data\" | not expanded",
        "\"~/data\" | not expanded",
        "$(pwd)/data | not expanded",
        "`/data` | not expanded",
        "%h/data | not expanded",
        "/srv/{{ name }} | not expanded",
        "/data ; on the new disk | start the comment with ' #'",
        "/data; | semicolon",
        "/data# on the new disk | comment",
        "/data // on the new disk | comment",
        "= /data | second equals sign",
        "/data established = true | its own line",
        "/data --established | its own line",
        "\\data\\meta | backslash",
        "/data\u200B | U+200B after '/data'",
        "\uFEFF/data | U+FEFF",
        "'/da\u00ADta' | U+00AD after '/da'",
        "/my\u00A0data | U+00A0",
        "/data\u200D | U+200D",
        "/data\uFE0F | U+FE0F",
        "/data\\new | U+000A",
        "/da\\u0000ta | U+0000"
      })
  void text_that_is_not_meant_literally_is_refused_for_every_key(String value, String problem) {
    for (String key : List.of("data-dir", "token-file", "zone", "listen", "peers", "join")) {
      assertThatThrownBy(() -> dataDirectory("id = 1\n" + key + " = " + value))
          .hasMessageContainingAll(directory.resolve("config") + ", line 2: " + key, problem);
    }
  }

  @ParameterizedTest
  @ValueSource(
      strings = {
        "/my data/meta 1",
        "/srv/données/数据\u3000一",
        "/home/o'brien/l\u2019été/meta",
        "/srv/\u0645\u06CC\u200C\u0631\u0648\u062F",
        "/srv/\u2764\uFE0F",
        "/srv/share$/a;b/100%/zone=a/x - y (old)",
        "relative/meta"
      })
  void an_unusual_name_is_taken_as_it_is(String name) throws IOException {
    for (String quote : List.of("", "\"")) {
      assertThat(ConfigValueParser.parse(quote + name + quote + " # $HOME; \u200B", true))
          .isEqualTo(name);
    }
  }

  @Test
  void lists_escapes_and_comments_are_not_mistaken() throws IOException {
    assertThat(dataDirectory("peers = 1=a:6700, 2=b:6700\ndata-dir = /a\\ b\\\\c # not C:\\data"))
        .isEqualTo("/a b\\c");
  }

  @ParameterizedTest
  @ValueSource(strings = {"data ; ssd", "$HOME"})
  void a_refusal_says_how_to_keep_the_data_under_the_literal_name(String name) throws IOException {
    Path literal = directory.resolve(name);
    assertThatThrownBy(() -> dataDirectory("data-dir = " + literal))
        .hasMessageEndingWith("write '" + literal + "'");
    Files.createDirectory(literal);
    assertThatThrownBy(() -> dataDirectory("data-dir = " + literal))
        .hasMessageContainingAll("write '" + literal + "'", "'" + literal + "' exists", "move it");
    assertThat(dataDirectory("data-dir = '" + literal + "'")).isEqualTo(literal.toString());
  }

  @Test
  void the_home_directory_is_found() throws IOException {
    assertThat(dataDirectory("data-dir = ~/meta"))
        .isEqualTo(System.getProperty("user.home") + "/meta");
  }

  @Test
  void text_in_another_encoding_is_refused() {
    assertThatThrownBy(() -> dataDirectory("data-dir = /data", UTF_16LE))
        .hasMessageContainingAll(directory.resolve("config") + ", line 1", "byte order mark");
    assertThatThrownBy(() -> dataDirectory("id = 1\ndata-dir = /für", ISO_8859_1))
        .hasMessageContainingAll("line 2", "UTF-8");
  }

  @Test
  void a_value_of_the_wrong_type_is_refused_with_its_file_and_line() throws IOException {
    Path file = Files.writeString(directory.resolve("config"), "data-dir = /data\nid = one");
    MetaServerCommand command = new MetaServerCommand();
    CommandLine parent = new CommandLine(CommandLine.Model.CommandSpec.create());
    parent.addSubcommand(command).parseArgs("metaserver", "--config", file.toString());

    assertThatThrownBy(command::call).hasMessageContainingAll(file + ", line 2", "'one'");
  }

  @Test
  void what_could_mean_two_things_is_refused_with_its_line() {
    assertThatThrownBy(() -> dataDirectory("data-dir = /a\n\ndata-dir = /b"))
        .hasMessageContainingAll("line 3", "'/b'", "'/a' in line 1");
    assertThatThrownBy(() -> dataDirectory("data-dir = \"/a")).hasMessageContaining("quote");
    assertThatThrownBy(() -> dataDirectory("data-dir = # later")).hasMessageContaining("no value");
    assertThatThrownBy(() -> dataDirectory("data-dir = ~meta/x")).hasMessageContaining("home");
    assertThatThrownBy(() -> dataDirectory("data-dri = /data"))
        .hasMessageContainingAll("line 1", "'data-dri'", "did you mean 'data-dir'?");
  }

  @Test
  void a_directory_that_an_earlier_version_made_of_the_same_line_is_not_passed_over()
      throws IOException {
    Path taken = Files.createDirectory(directory.resolve("data "));
    assertThatThrownBy(() -> dataDirectory("data-dir = " + taken))
        .hasMessageContainingAll("line 1", "'" + taken + "'", "quotes");
    assertThat(dataDirectory("data-dir = '" + taken + "'")).isEqualTo(taken.toString());
  }
}
