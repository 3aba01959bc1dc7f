databaseChangeLog:
  - changeSet:
      id: create-offices
      author: test
      changes:
        - sqlFile: {path: db/migration/V1__create_offices.sql}
  - changeSet:
      id: change-keys
      author: test
      changes:
        - sql: {sql: "CREATE TABLE permits (id int NOT NULL, office int NOT NULL)"}
        - addPrimaryKey: {tableName: permits, columnNames: id}
        - sql: {sql: "INSERT INTO permits VALUES (1, 1)"}
        - dropPrimaryKey: {tableName: permits}
        - addPrimaryKey: {tableName: permits, columnNames: "id, office"}
        - sql: {sql: "INSERT INTO permits VALUES (1, 2)"}
