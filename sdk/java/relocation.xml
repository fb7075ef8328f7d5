<?xml version="1.0" encoding="UTF-8"?>
<!-- Applications written against release f3aa2d4 depend on these coordinates. mvn.sh installs this POM together with the SDK. -->
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>com.github.hoistflags</groupId>
  <artifactId>hoistflags</artifactId>
  <version>0.1.0</version>
  <packaging>pom</packaging>
  <distributionManagement>
    <relocation>
      <groupId>io.github.hoistflags</groupId>
      <version>0.0.0-SNAPSHOT</version>
    </relocation>
  </distributionManagement>
</project>
