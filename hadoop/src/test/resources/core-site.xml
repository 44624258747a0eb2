<!-- FsShell requires this file. -->
<configuration/>
