// Takes private members from the real libraries, as a new version might.
import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { readFileSync } from "node:fs";
import { Participants, type Store } from "concordat-sdk";
import { AUTHORIZED, recorder, secretFile } from "./database.js";

const { devDependencies } = JSON.parse(readFileSync(new URL("../package.json", import.meta.url), "utf8"));

/** Removes a property, or hides an inherited method. Returns the root of the path. */
export function without<T>(root: T, path: string): T {
  const names = path.split(".");
  const last = names.pop()!;
  const owner = names.reduce((owner: any, name) => owner[name], root);
  assert.ok(last in owner, path);
  delete owner[last];
  if (last in owner) owner[last] = undefined;
  return root;
}

/** The service is unready, names the hook and the installed version of the library, and runs no work. */
export async function assertRefuses(store: Store<any>, hook: string, library: string): Promise<void> {
  let hasWorked = false;
  const work = async () => void (hasWorked = true);
  const service = new Participants(store, { log: recorder(), secretFile }).on("orders", work);
  try {
    const problem = String(await service.problem());
    const version = devDependencies[library].replace(/\.\d+$/, "");
    assert.ok(problem.split(", which")[0]!.includes(hook), problem);
    assert.match(problem, new RegExp(`tested .*${library} [^,]*${version}`));
    await assert.rejects(store.transaction(work), { message: problem });
    const body = JSON.stringify({ operation: "prepare", epoch: 1, participant: "orders", payload: null });
    const { status } = await service.serve("POST", `/v1/branches/${randomUUID()}/0/prepare`, AUTHORIZED, body);
    assert.deepEqual([status >= 500, hasWorked], [true, false]);
  } finally {
    await service.stop();
  }
}
