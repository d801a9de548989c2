databaseChangeLog:
  - include:
      file: concordat/liquibase.yaml
