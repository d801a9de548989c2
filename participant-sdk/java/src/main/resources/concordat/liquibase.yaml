# Installs or upgrades Concordat's tables and functions. Include this file in the application's changelog.
databaseChangeLog:
  - changeSet:
      id: concordat
      author: concordat
      dbms: postgresql
      runOnChange: true
      changes:
        - sqlFile:
            path: participant.sql
            relativeToChangelogFile: true
            encoding: UTF-8
            splitStatements: false
            stripComments: false
  # Version 0.5.0 uses the id concordat-mysql. It would send its whole bundle again if that checksum changed.
  - changeSet:
      id: concordat-mysql-missing
      author: concordat
      dbms: mysql,mariadb
      runAlways: true
      runOnChange: true
      changes:
        - customChange:
            class: concordat.internal.mysql.LiquibaseChange
