// PUBLIC_NAMES is the path of the list. CONCORDAT_UPDATE_NAMES=1 adds new lines to it, and never drops one.
import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { publicNames } from "./public_names.js";

test("the package offers exactly the listed names", () => {
  const file = process.env.PUBLIC_NAMES!;
  const read = () => readFileSync(file, "utf8").split("\n").filter(Boolean);
  const offered = publicNames(join(import.meta.dirname, "../node_modules/concordat-sdk"));
  if (process.env.CONCORDAT_UPDATE_NAMES === "1")
    writeFileSync(file, `${[...new Set([...read(), ...offered])].sort().join("\n")}\n`);
  const listed = read();
  const lost = listed.filter((line) => !offered.includes(line));
  assert.deepEqual(lost, [], "released programs may use these names");
  assert.deepEqual(offered, listed, "to make new names public, run this test with CONCORDAT_UPDATE_NAMES=1");
});
