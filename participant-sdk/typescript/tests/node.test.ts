// Real nodes. tests/scenes has the behaviour of groups and of the fixture.
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { test } from "node:test";
import { promisify } from "node:util";
import { Groups } from "concordat-sdk";
import { startDevNode } from "concordat-sdk/testing";

test("a node lives for the block", async () => {
  let log;
  {
    await using node = await startDevNode();
    assert.equal(await node.client.status("order-17"), undefined);
    log = node.log;
  }
  assert.match(log(), /"stopped"/);
});

test("a node that is not stopped lets the process end", async () => {
  const script = 'require("concordat-sdk/testing").startDevNode().then(({ url }) => console.log(url))';
  const { stdout } = await promisify(execFile)(process.execPath, ["--eval", script], { timeout: 120_000 });
  assert.match(stdout, /^http:/);
});

test("a key is a string", async () => {
  const group = { name: "a", coordinators: ["http://127.0.0.1:1"] };
  await assert.rejects(new Groups([group]).route("order-17", { key: 17 as any }), /a key is a string, not number/);
});
