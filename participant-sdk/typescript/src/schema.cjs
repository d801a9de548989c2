// Concordat's tables and functions, for the application's migration tool.
const { join, readFileSync } = require("./shared/builtins.cjs");

/** @param {string} name */
const read = (name) => readFileSync(join(__dirname, "..", "..", "..", "migrations", name), "utf8");

/** @param {string} sql */
function tablesIn(sql) {
  const created = sql.matchAll(/CREATE TABLE (?:IF NOT EXISTS )?(concordat_\w+)\s/g);
  return [...new Set([...created].map(([, name = ""]) => name))];
}

/** @type {typeof import("./index.cjs").schemaSql} */
const schemaSql = () => read("participant.sql");

/** @type {typeof import("./index.cjs").mysqlSchemaStatements} */
const mysqlSchemaStatements = () => read("participant-mysql.sql").split(/^-- statement-breakpoint\r?\n/m);

/** @type {typeof import("./index.cjs").installSchema} */
async function installSchema(store) {
  for (const sql of store.dialect === "mysql" ? mysqlSchemaStatements() : [schemaSql()]) await store.query(sql, []);
}

/** @type {typeof import("./index.cjs").tableNames} */
const tableNames = (schema = "public") => tablesIn(schemaSql()).map((name) => `${schema}.${name}`);

/** @type {typeof import("./index.cjs").mysqlTableNames} */
const mysqlTableNames = () => tablesIn(read("participant-mysql.sql"));

exports.installSchema = installSchema;
exports.mysqlSchemaStatements = mysqlSchemaStatements;
exports.mysqlTableNames = mysqlTableNames;
exports.schemaSql = schemaSql;
exports.tableNames = tableNames;
