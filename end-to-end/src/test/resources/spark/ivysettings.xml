<!-- Spark's default asks ~/.m2 first, and fails if Maven has left a POM there without its jar. -->
<ivysettings>
  <settings defaultResolver="central"/>
  <resolvers>
    <ibiblio name="central" m2compatible="true"/>
  </resolvers>
</ivysettings>
