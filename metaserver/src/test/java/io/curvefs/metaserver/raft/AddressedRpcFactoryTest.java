package io.curvefs.metaserver.raft;

import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static org.assertj.core.api.Assertions.assertThat;

import ch.qos.logback.classic.Logger;
import ch.qos.logback.classic.spi.ILoggingEvent;
import ch.qos.logback.core.read.ListAppender;
import java.io.IOException;
import java.io.InputStream;
import java.lang.reflect.Method;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.slf4j.LoggerFactory;

@Tag("extended")
class AddressedRpcFactoryTest {
  @Test
  void the_current_netty_has_the_private_field() throws ReflectiveOperationException {
    assertThat(warningsOfSetup(getClass().getClassLoader())).isEmpty();
  }

  @Test
  void a_renamed_private_field_of_netty_is_only_logged() throws ReflectiveOperationException {
    assertThat(warningsOfSetup(new RenamingLoader()))
        .singleElement()
        .asString()
        .contains("unexpected version of Bolt or Netty");
  }

  private static List<ILoggingEvent> warningsOfSetup(ClassLoader loader)
      throws ReflectiveOperationException {
    Class.forName(JRaftHost.class.getName(), true, loader); // configures Bolt
    Method setup =
        loader
            .loadClass(AddressedRpcFactory.class.getName())
            .getDeclaredMethod("reduceBoltWakeUps");
    setup.setAccessible(true);
    ListAppender<ILoggingEvent> lines = new ListAppender<>();
    lines.start();
    Logger log = (Logger) LoggerFactory.getLogger(AddressedRpcFactory.class);
    log.addAppender(lines);
    try {
      setup.invoke(null);
    } finally {
      log.detachAppender(lines);
    }
    return lines.list;
  }

  /** Loads the Raft classes again, with a Netty whose timer has another name for its tick. */
  private static final class RenamingLoader extends ClassLoader {
    @Override
    protected synchronized Class<?> loadClass(String name, boolean resolve)
        throws ClassNotFoundException {
      if (!name.matches("(io.netty|com.alipay|io.curvefs)[.].*")) {
        return super.loadClass(name, resolve);
      }
      Class<?> loaded = findLoadedClass(name);
      if (loaded != null) {
        return loaded;
      }
      try (InputStream in = getResourceAsStream(name.replace('.', '/') + ".class")) {
        if (in == null) {
          throw new ClassNotFoundException(name);
        }
        String code = new String(in.readAllBytes(), ISO_8859_1);
        if (name.startsWith("io.netty.")) {
          code = code.replace("tickDuration", "tickInterval"); // of the same length
        }
        return defineClass(name, code.getBytes(ISO_8859_1), 0, code.length());
      } catch (IOException e) {
        throw new ClassNotFoundException(name, e);
      }
    }
  }
}
