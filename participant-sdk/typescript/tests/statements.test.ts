// What the library reads from the text of a statement.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { test } from "node:test";

const load = createRequire(createRequire(import.meta.url).resolve("concordat-sdk"));
const { readStatement } = load("./shared/lending/statement.cjs");
const { statements } = JSON.parse(readFileSync(new URL("../statement-vectors.json", import.meta.url), "utf8"));

test("the vectors of statements", () => {
  for (const { sql, dialect, parameters, effect, local = [], session = [], level, read_only, unlocks } of statements) {
    const found = readStatement(sql, dialect ?? "postgresql", parameters);
    assert.deepEqual(
      [found.effect, found.local.sort(), found.session.sort(), found.level, found.isReadOnly, found.unlocks],
      [effect, local.sort(), session.sort(), level, read_only, unlocks],
      sql,
    );
    if (!dialect) assert.equal(readStatement(sql, "mysql").effect, effect, sql);
  }
});

test("a long text takes no quadratic time", () => {
  for (const piece of ["set_config(", "/* ", "$a", "'' ", "; ", "for ", "a."])
    for (const dialect of ["postgresql", "mysql"]) readStatement(`SELECT ${piece.repeat(100_000)}`, dialect);
});
