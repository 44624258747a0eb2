<configuration>
  <appender name="STDERR" class="ch.qos.logback.core.ConsoleAppender">
    <target>System.err</target>
    <encoder class="io.curvefs.cli.support.EscapingLogEncoder"/>
  </appender>
  <include resource="logback-levels.xml"/>
  <root level="${curvefs.log.level:-WARN}"><appender-ref ref="STDERR"/></root>
</configuration>
