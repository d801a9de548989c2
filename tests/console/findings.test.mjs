// The tables of what the overview says about the group and about the trend, and the texts of both languages.

import assert from "node:assert/strict";
import { test } from "node:test";

import { causesOf, stoppages, verdict } from "./console/causes.js";
import { chinese } from "./console/chinese.js";
import { csv } from "./console/csv.js";
import { english } from "./console/english.js";
import { findings } from "./console/health.js";
import { shorten } from "./console/texts.js";
import { zone } from "./console/time.js";
import { trend } from "./console/trend.js";

zone.utc = true;

const WELL = { connected: true };
const GONE = { connected: false };
const FULL = { connected: true, trouble: "takes no entries: the disk of the data directory is full" };
const HUNG = { connected: true, trouble: "is connected and does not answer", last_contact_ms: 120_000 };
const LED = { role: "leader", leader_id: 1 };
const LEADERLESS = { role: "candidate" };

const GROUPS = [
  // the answering node, the other nodes, what is said
  [LED, [], ["Node 1 is the leader. It is the only node."]],
  [LED, [WELL, WELL, WELL, WELL], ["Node 1 is the leader. All 5 nodes work. 2 nodes may fail."]],
  [LED, [WELL, WELL, WELL, GONE], ["Node 1 is the leader. 4 of 5 nodes work. 1 node may fail. Start node 5.", "Node 5 is unreachable."]],
  [LED, [WELL], ["Node 1 is the leader. All 2 nodes work. If one more fails, nothing is decided."]],
  [LED, [WELL, HUNG], ["Node 1 is the leader. 2 of 3 nodes work. If one more fails, nothing is decided. Start node 3.",
    "Node 3 has been unreachable for 2 min, since 1970-01-01 00:58:00 UTC: is connected and does not answer."]],
  [LED, [FULL, FULL], ["Nothing is decided: the cluster has no majority. 1 of 3 nodes works. A majority needs 2.",
    "The disk of node 2 is full. Free space in its data directory.", "The disk of node 3 is full. Free space in its data directory."]],
  [LED, [WELL, WELL, { ...WELL, votes: false, trouble: "is not ready: it learns" }],
    ["Node 1 is the leader. All 3 nodes work. 1 node may fail.", "Node 4 is not ready: it learns."]],
  [{ ...LED, refuses: "too many" }, [], ["Node 1 is the leader. It is the only node.", "New transactions are rejected: too many."]],
  [LEADERLESS, [GONE, GONE, GONE, GONE], [`This node sees no leader. It reaches 1 of 5 nodes, itself included. A majority needs 3. ${english.askOthers} Start 2 of the nodes 2, 3, 4 and 5.`,
    ...[2, 3, 4, 5].map((id) => `Node ${id} is unreachable.`)]],
  [LEADERLESS, [WELL, WELL], [english.electing]],
  [{ role: "follower", leader_id: 2 }, [{ ...WELL, api_url: "http://c2" }, WELL], ["Node 2 is the leader. All 3 nodes work. 1 node may fail.",
    "This node gets no answer from the API of the leader, node 2, at http://c2. The page shows this node's own state."]],
];

for (const [self, others, said] of GROUPS) {
  test(said.join(" "), () => {
    const nodes = [{}, ...others].map((node, place) => ({ id: place + 1, ...node }));
    assert.deepEqual(findings({ ...self, nodes }, 3_600_000).map(({ text }) => text), said);
  });
}

const TRENDS = [
  // how the last of three points differs, what is said
  [{}, "Waiting, aborts and latency are steady."],
  [{ aborted: 2, p99_ms: 25 }, "Waiting, aborts and latency are steady."],
  [{ committed: 0, aborted: 1 }, "Waiting, aborts and latency are steady."],
  [{ length_ms: 1000 }, english.tooShort],
  [{ waiting: 30 }, "It is getting worse: waiting transactions went from 10 to 30."],
  [{ waiting: 0 }, "It is getting better: waiting transactions went from 10 to 0."],
  [{ waiting: 0, aborted: 99, p99_ms: 2500 }, "It is getting worse: aborts went from 1 % to 50 %; the time to decide went from 10 ms to 3 s."],
];

for (const [last, said] of TRENDS) {
  test(`${JSON.stringify(last)}: ${said}`, () => {
    const usual = { length_ms: 20_000, committed: 99, aborted: 1, waiting: 10, p99_ms: 10 };
    assert.equal(trend([usual, usual, { ...usual, ...last }].map((point, place) => ({ at: new Date(place * 20_000).toISOString(), ...point }))).text, said);
  });
}

test("a rise early in a short history is not called steady", () => {
  const point = (waiting, place) => ({ at: new Date(place * 20_000).toISOString(), length_ms: 20_000, committed: 99, aborted: 1, waiting, p99_ms: 10 });
  assert.equal(trend([0, 4, 4].map(point)).text, "It is getting worse: waiting transactions went from 0 to 4.");
  assert.equal(trend([0, 8, 4].map(point)).text, "It is getting better: waiting transactions went from 8 to 4.");
});

test("causes come by severity, then the oldest first", () => {
  const group = (cause, second, participant) => ({ cause, participant, count: 1, since: new Date(1000 * second).toISOString(), oldest: [] });
  const causes = causesOf([group("plan", 1), group("participant", 4, "a"), group("participant", 3, "b"), group("operator", 9)], []);
  assert.deepEqual(causes.map((one) => `${one.tone} ${one.participant || one.cause}`), ["bad operator", "warn b", "warn a", "busy plan"]);
  assert.equal(verdict([], causes.slice(3), 0)[0].tone, "good");
});

test("a participant that is not called any more is no alarm", () => {
  const health = { state: "silent", since: new Date(0).toISOString(), last_call_at: new Date(Date.now() - 3_600_000).toISOString() };
  const [{ tone, title }] = causesOf([], [{ name: "mail", health }]);
  assert.deepEqual([tone, title], ["busy", "The last call to mail failed 1 h ago"]);
  assert.equal(causesOf([], [{ name: "mail", health: { ...health, waiting: 1 } }])[0].tone, "warn");
});

test("a pause is a cause before anything waits, and hides no failure", () => {
  const health = { state: "silent", since: new Date(0).toISOString(), waiting: 1, last_error: "refused" };
  const causes = causesOf([], [{ name: "a", paused: true, health }, { name: "b", paused: true }]);
  assert.match(causes[0].detail, /^a has not answered for .*: refused$/);
  assert.deepEqual(verdict([], causes, 0), [{ tone: "warn", brief: "a and b are paused" }]);
});

test("no cell of an export is a formula where a spreadsheet splits at semicolons or tabs", () => {
  for (const detail of ["a;=1+1;b", 'a;"=1', "a; @b", "a\n-1", "a\t+1", "a;;=1"]) {
    assert.deepEqual(csv([{ xid: "x", detail, branches: [] }]).split(/[;\t\n]/).filter((cell) => /^[ "]*[=+@-]/.test(cell)), []);
  }
});

test("both languages have the same texts with the same placeholders", () => {
  const placeholders = (table) => Object.entries(table).map(([key, text]) => [key, [...new Set(String(text).match(/\{\w+\}/g))].sort()]);
  assert.deepEqual(placeholders(chinese), placeholders(english));
});

test("old advice does not call a service slow that has recovered", () => {
  const check = { advice: [{ condition: "slow-service", subjects: ["inventory"] }] };
  const briefs = (latency) => stoppages(check, [{ name: "inventory", health: { latency_ms: latency } }]).map(({ brief }) => brief);
  assert.deepEqual([briefs(3000), briefs(6)], [["inventory takes 3 s to answer"], []]);
});

test("the banner names a database without free connections", () => {
  const check = { advice: [{ condition: "no-free-connections", subjects: ["inventory"] }, { condition: "not-pinned", subjects: ["order"] }] };
  assert.deepEqual(stoppages(check).map(({ brief }) => brief), ["No free database connections for inventory"]);
});

test("shortened text ends with a whole character", () => {
  for (const character of ["😀", "👍🏽", "👩‍👩‍👧", "🇩🇪", "e\u0301"]) {
    for (let length = 2; length < 2 + character.length; length += 1) {
      assert.equal(shorten(`ab${character}cd`, length), "ab…");
    }
    assert.equal(shorten(`ab${character}cd`, 2 + character.length), `ab${character}…`);
  }
});
