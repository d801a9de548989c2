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

/**
 * Leaves out what exists. Even IF NOT EXISTS waits for prepared branches, and stalls all claims meanwhile.
 * @param {Pick<import("./index.cjs").Store<any>, "query">} store
 */
async function neededOnMysql(store) {
  let names = "";
  for (const kind of ["table", "routine"]) {
    const sql = `SELECT CAST(JSON_ARRAYAGG(${kind}_name) AS CHAR) FROM information_schema.${kind}s
      WHERE ${kind}_schema = DATABASE() AND LEFT(${kind}_name, 10) = 'concordat_'`;
    names += await store.query(sql, []);
  }
  return mysqlSchemaStatements().filter((sql) => {
    const created = /^CREATE (?:TABLE|PROCEDURE) IF NOT EXISTS (\w+)/m.exec(sql);
    return !created || !names.includes(`"${created[1]}"`);
  });
}

/** @type {typeof import("./index.cjs").installSchema} */
async function installSchema(store) {
  for (const sql of store.dialect === "mysql" ? await neededOnMysql(store) : [schemaSql()]) await store.query(sql, []);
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
