// Prints what the TypeScript library reads from each statement. ../test_statement_readers.py describes the format.
const { readFileSync } = require("node:fs");
const { readStatement } = require("../../../participant-sdk/typescript/src/shared/lending/statement.cjs");

for (const record of readFileSync(0, "utf8").split("\x1e")) {
  const [dialect, sql, ...values] = record.split("\x1f");
  const read = readStatement(sql, dialect, values);
  const facts = [
    read.effect,
    ...read.local.map((name) => `local:${name}`),
    ...read.session.map((name) => `session:${name}`),
    read.hidesSetting && "hides_setting",
    read.unlocks && "unlocks",
    read.notifies && "notifies",
    read.locksTable && "locks_table",
  ];
  console.log(facts.filter(Boolean).join(" "));
}
