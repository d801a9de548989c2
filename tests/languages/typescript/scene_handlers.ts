// The actions of the comparing suite, as an application of each store writes them.
import { ambient, fence, outsideTransaction, withTransaction, type Isolation, type Locks } from "concordat-sdk";
import type { Action } from "./scene_callers.js";
import type { Application } from "./scene_stores.js";

/** The result of the latest `read`. */
export type Memory = { last?: string };
type Run = (tx: unknown, actions: Action[], memory: Memory) => Promise<unknown>;

/** Finds the only value in the result of any driver. */
function cellOf(result: any): string {
  if (result instanceof Uint8Array) return Buffer.from(result).toString();
  return typeof result === "object" && result ? cellOf(result.rows ?? Object.values(result)[0]) : String(result);
}

/** What the application uses outside its transactions. */
export const databaseOf = (app: Application) => (app.root ? ambient(app.store, app.root) : app.manager);

export function handlerActions(
  { app, other, locks }: { app: Application; other(): Promise<Application>; locks: Locks },
  run: Run,
  tx: unknown,
  memory: Memory,
): Record<string, (...args: any[]) => unknown> {
  const filled = (text: string) => text.replaceAll("$last", memory.last!);
  const running = (actions: Action[]) => (tx: unknown) => run(tx, actions, memory);
  const block = (level: Isolation | null, task: (tx: unknown) => Promise<unknown>) =>
    app.block
      ? app.block(databaseOf(app), level ?? undefined, task)
      : withTransaction(app.store, task, { isolation: level ?? undefined });
  return {
    block: (level, ...actions) => block(level, running(actions)),
    second: (level, ...actions) => (app.second ?? block)(level, running(actions)),
    savepoint: (...actions) => (app.savepoint ?? app.nested!)(tx, running(actions)),
    read: async (text) => (memory.last = cellOf(await (app.read ?? app.sql)(tx, filled(text)))),
    write: (text) => app.sql(tx, filled(text)),
    parallel: (...actions) => Promise.all(actions.map((action) => run(tx, [action], { ...memory }))),
    bypass: async (text) => (app.bypass ?? (await outsideTransaction(other)).pooled)(text),
    locked: (name, ...actions) => locks.withLock(name, () => run(tx, actions, memory)),
    fenced: (name, ...actions) =>
      locks.withLock(name, ({ token }) =>
        block(null, (tx) => fence(app.store, tx, name, token).then(() => run(tx, actions, memory))),
      ),
    once: async (name, key, ...actions) =>
      (await locks.once(name, key, () => run(tx, actions, memory))) ? "ran" : "skipped",
  };
}
