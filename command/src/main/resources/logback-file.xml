<!-- For processes in the background: -Dlogback.configurationFile=logback-file.xml -Dcurvefs.log.file=FILE -->
<configuration>
  <appender name="FILE" class="ch.qos.logback.core.rolling.RollingFileAppender">
    <file>${curvefs.log.file}</file>
    <append>true</append>
    <rollingPolicy class="ch.qos.logback.core.rolling.FixedWindowRollingPolicy">
      <fileNamePattern>${curvefs.log.file}.%i</fileNamePattern>
      <minIndex>1</minIndex>
      <maxIndex>3</maxIndex>
    </rollingPolicy>
    <triggeringPolicy class="ch.qos.logback.core.rolling.SizeBasedTriggeringPolicy">
      <maxFileSize>32MB</maxFileSize>
    </triggeringPolicy>
    <encoder class="io.curvefs.cli.support.EscapingLogEncoder"/>
  </appender>
  <include resource="logback-levels.xml"/>
  <root level="${curvefs.log.level:-INFO}"><appender-ref ref="FILE"/></root>
</configuration>
