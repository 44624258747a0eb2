<?xml version="1.0" encoding="UTF-8"?>
<!-- FileContext has no service loader. This is the only file that Hadoop always reads and that hides none of a site's own. -->
<configuration>
  <property>
    <name>fs.AbstractFileSystem.curvefs.impl</name>
    <value>io.curvefs.hadoop.CurvefsFileContext</value>
  </property>
</configuration>
