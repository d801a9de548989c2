// The rules of docs/internals/places.md that the scenes do not show.
import assert from "node:assert/strict";
import { createRequire } from "node:module";
import { test } from "node:test";

const load = createRequire(createRequire(import.meta.url).resolve("concordat-sdk"));
const { Places } = load("./participant/places.cjs");
const { SharedCommits } = load("./postgres/shared_commits.cjs");

/** Returns two places that are taken, without a queue. */
async function full(xids: string[], isExact: boolean) {
  const blockers = async () => ({ xids, isExact });
  const places = new Places(2, 0, () => false, blockers);
  for (const xid of ["first", "second"]) assert.equal(await places.takeForCall(xid), "ordinary");
  return places;
}

/** On a busy machine the brief wait may end before the answer, so the call is repeated. */
async function repeat(places: any, xid: string) {
  for (let attempt = 0; attempt < 1000; attempt += 1) {
    const place = await places.takeForCall(xid);
    if (place) return place;
  }
}

test("a blocker passes a full queue", async () => {
  const places = await full(["holder"], true);
  assert.equal(await repeat(places, "holder"), "not needed");
  assert.equal(await places.takeForCall("other"), undefined);
});

test("transactions that are only prepared share the spare place", async () => {
  const places = await full(["one", "two"], false);
  assert.equal(await repeat(places, "one"), "spare");
  assert.equal(await places.takeForCall("two"), undefined);
  places.release("spare");
  assert.equal(await places.takeForPart("two"), "spare");
});

test("no call passes a single place", async () => {
  const blockers = async () => ({ xids: ["holder"], isExact: true });
  const places = new Places(1, 0, () => true, blockers);
  assert.equal(await places.takeForCall("first"), "ordinary");
  assert.equal(await places.takeForCall("holder"), undefined);
});

test("commits leave four to a connection, and each has its own result", async () => {
  const sent: string[][] = [];
  const use = (task: (connection: object) => unknown) => {
    const own: string[] = [];
    sent.push(own);
    return task({ query: (sql: string) => (own.push(sql) === 2 ? Promise.reject(new Error()) : Promise.resolve()) });
  };
  const commits = new SharedCommits({ use }, () => ({ sqlstate: "42704" }));
  const results = await Promise.allSettled([..."abcde"].map((sql) => commits.send(sql)));
  assert.deepEqual(sent, [[..."abcd"], ["e"]]);
  assert.deepEqual(
    results.map(({ status }) => status === "fulfilled"),
    [true, false, true, true, true],
  );
});
