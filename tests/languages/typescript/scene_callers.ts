// The routes of the scene service that run a function as the caller.
import { Aborted, Client, CutError, NotBegun, OutcomeUnknown, Refused, SagaStopped, type Saga } from "concordat-sdk";

export type Action = [name: string, ...args: any[]];

const RESULTS = Object.entries({
  aborted: Aborted,
  unknown: OutcomeUnknown,
  not_begun: NotBegun,
  stopped: SagaStopped,
});

/** Describes what a caller is told. */
export const told = (call: Promise<unknown>) =>
  call.then(
    (value = null) => ({ result: "committed", value }),
    (error) => ({ result: RESULTS.find(([, kind]) => error instanceof kind)?.[0] ?? "failed", error: error.message }),
  );

function act(saga: Saga, [name, first, second]: Action): Promise<unknown> {
  const actions: Record<string, () => Promise<unknown>> = {
    step: () => saga.step(first, second, { compensation: "same" }),
    named: () => saga.step("peer", first, { compensation: "same", name: first }),
    hold: () => saga.hold(first, second),
    "hold-result": () => saga.hold(first, second, { result: true }),
    "code-of": () => act(saga, first).catch(({ code, details }: Refused) => [code, details]),
    or: () => act(saga, first).catch((error) => (error instanceof Refused ? act(saga, second) : Promise.reject(error))),
    swallow: () => act(saga, first).catch(() => null),
    refuse: () => Promise.reject(new Refused("no")),
    fail: () => Promise.reject(new Error("a bug")),
  };
  return actions[name]!();
}

export function runSaga({ coordinators, deadline_ms, xid, timeout_ms, do: actions }: any) {
  const work = async (saga: Saga) => {
    const results = [];
    for (const action of actions) results.push(await act(saga, action));
    return results;
  };
  return told(new Client(coordinators, { deadline: deadline_ms }).saga(xid, work, { timeout: timeout_ms }));
}

export function runCut({ coordinators, deadline_ms, participants, limit_ms: limit, attempts, fails }: any) {
  return new Client(coordinators, { deadline: deadline_ms })
    .cut((cut) => (fails ? Promise.reject(new Error("as the scene says")) : cut), { participants, limit, attempts })
    .catch((error) => ({ code: error instanceof CutError ? error.code : undefined, error: error.message }));
}
