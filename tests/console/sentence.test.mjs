// The table of all cases: what a transaction's page says on top.

import assert from "node:assert/strict";
import { test } from "node:test";

import { sentence } from "./console/sentence.js";

const branch = (participant, phase, more = {}) => ({ branch: 0, participant, phase, attempts: 1, ...more });
const step = (name, participant, phase, more = {}) => branch(participant, phase, { step: name, ...more });
const orders = branch("orders", "committed");

const CASES = [
  // what is told, what is said
  [{ state: "active", branches: [] }, "Just begun."],
  [{ state: "active", branches: [step("remind", "mail", "enlisted", { delayed: true })] }, "Waits as planned for the delay of remind (mail)."],
  [{ state: "active", branches: [step("remind", "mail", "enlisted", { delayed: true })], timeline: [{ event: "step_delayed", branch: 0, at: "2026-01-31T23:00:00Z", detail: "7200 s" }] },
    "Waits as planned for the delay of remind (mail). It continues at 2026-02-01T01:00:00.000Z."],
  [{ state: "active", mode: "interactive", branches: [step("c0ffee", "stock", "prepared", { joined: {} })] },
    "Open: its client has neither committed nor aborted it yet. Prepared work keeps its locks at stock. If the client has died, abort it or wait for its timeout."],
  [{ state: "aborting", outcome: "aborted", reason: "deadline_passed", detail: "not done in time: c0ffee", branches: [step("c0ffee", "stock", "aborting", { joined: {} })] },
    "Aborted at 8: it timed out: not done in time: stock. stock has not undone it yet."],
  [{ state: "active", mode: "interactive", branches: [branch("orders", "enlisted")] }, "Open: its client has neither committed nor aborted it yet."],
  [{ state: "active", branches: [orders, branch("stock", "preparing")] }, "Not decided yet: waits for stock."],
  [{ state: "active", branches: [branch("orders", "preparing"), branch("stock", "preparing", { last_error: "status 500", attempts: 3 })] },
    "Not decided yet: waits for orders and stock: status 500, 3 attempts."],
  [{ state: "active", branches: [{ participant: "order", phase: "enlisted" }, { participant: "inventory", phase: "enlisted", waits_for_room: true }] },
    "Waits for room at inventory. No row is locked yet."],
  [{ state: "active", waits_for_locks: true, locks: [{ name: "customer:7" }], branches: [] }, "Waits for the lock customer:7."],
  [{ state: "active", waits_for_locks: true, locks: [{ name: "a" }, { name: "b" }], branches: [] }, "Waits for the locks a and b."],
  [{ state: "precommitted", branches: [branch("orders", "precommitting")] }, "All participants have voted yes, and it is about to be committed."],
  [{ state: "active", protocol: "saga", branches: [step("hotel", "hotels", "done"), step("pay", "bank", "running")] }, "Not decided yet: waits for pay (bank)."],
  [{ state: "active", protocol: "saga", branches: [step("pay", "bank", "in_doubt")] }, "An operator must say whether pay (bank) happened."],
  [{ state: "aborting", outcome: "aborted", reason: "client_aborted", branches: [step("pay", "bank", "in_doubt", { undo: true })] },
    "Aborted at 8: its client aborted it. An operator must say whether the undo of pay (bank) happened."],
  [{ state: "committed", outcome: "committed", branches: [orders] }, "Committed at 8."],
  [{ state: "committing", outcome: "committed", branches: [orders, branch("stock", "committing")] }, "Committed at 8. stock has not confirmed it yet."],
  [{ state: "committing", outcome: "committed", branches: [branch("a", "committing"), branch("b", "committing", { last_error: "refused", attempts: 1 })] },
    "Committed at 8. a and b have not confirmed it yet: refused, 1 attempt."],
  [{ state: "committing", outcome: "committed", branches: [orders] }, "Committed at 8."],
  [{ state: "aborting", outcome: "aborted", reason: "client_aborted", branches: [branch("stock", "aborting")] },
    "Aborted at 8: its client aborted it. stock has not undone it yet."],
  [{ state: "aborted", outcome: "aborted", reason: "participant_refused", detail: "stock: sold out: all", branches: [] }, "Aborted at 8: stock said no: sold out: all."],
  [{ state: "aborted", outcome: "aborted", reason: "participant_refused", detail: "stock", branches: [] }, "Aborted at 8: stock said no."],
  [{ state: "aborted", outcome: "aborted", reason: "deadline_passed", detail: "no answer from stock", branches: [] },
    "Aborted at 8: it timed out: no answer from stock."],
  [{ state: "aborted", outcome: "aborted", reason: "operator_aborted", detail: "wrong price", branches: [] }, "Aborted at 8: an operator aborted it: wrong price."],
  [{ state: "aborted", outcome: "aborted", reason: "inquiry_before_decision", branches: [] },
    "Aborted at 8: a participant asked for it before it was begun."],
  [{ state: "aborted", outcome: "aborted", reason: "participants_terminated", branches: [] }, "Aborted at 8: its participants decided without the coordinator."],
  [{ state: "aborted", outcome: "aborted", reason: "something_new", branches: [] }, "Aborted at 8: something_new."],
  [{ state: "aborting", outcome: "aborted", reason: "deadline_passed", protocol: "saga", branches: [step("hotel", "hotels", "undoing")] },
    "Aborted at 8: it timed out. hotel (hotels) has not undone it yet."],
];

for (const [told, said] of CASES) {
  test(said, () => {
    const decided = told.outcome ? { decided_at: "8" } : {};
    assert.equal(sentence({ mode: "submit", ...decided, ...told }, (at) => at).text, said);
  });
}

test("trouble is told by the tone, too", () => {
  const late = { state: "committing", outcome: "committed", branches: [branch("stock", "committing")] };
  assert.equal(sentence(late, String).tone, "busy");
  assert.equal(sentence({ ...late, needs_attention: true }, String).tone, "bad");
  assert.equal(sentence({ ...late, state: "committed" }, String).tone, "good");
  assert.equal(sentence({ ...late, state: "aborted", outcome: "aborted" }, String).tone, "idle");
});
