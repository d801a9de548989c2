// Replicas with `instanceUrl` whose endpoint runs functions of the test.
import { AsyncLocalStorage } from "node:async_hooks";
import { once } from "node:events";
import { createServer } from "node:http";
import { createServer as createTlsServer } from "node:https";
import type { AddressInfo } from "node:net";
import { type TestContext } from "node:test";
import {
  Participants,
  wrapFetch,
  type EndpointOptions,
  type Joining,
  type ParticipantOptions,
  type Store,
} from "concordat-sdk";
import { rehearseJoining } from "concordat-sdk/testing";
import express from "express";
import { recorder, secretFile } from "./database.js";

export type Task = () => unknown;
type Layout = { certificate?: object; isParserFirst?: true; guard?: Task; endpoint?: EndpointOptions };

export const joinedFetch = wrapFetch(fetch);
export const tenants = new AsyncLocalStorage<string | undefined>();

export function serviceOn(t: TestContext, store: Store<any>, options: ParticipantOptions) {
  const service = new Participants(store, { secretFile, log: recorder(), ...options });
  t.after(() => service.stop());
  return service;
}

/** The handlers of requests, which name them by their position. */
const tasks: Task[] = [];

/** Starts a replica whose endpoint runs a task. */
export async function replica(
  t: TestContext,
  store: Store<any>,
  { certificate, isParserFirst, guard, endpoint, ...options }: ParticipantOptions & Layout = {},
) {
  const app = express();
  const server = (certificate ? createTlsServer(certificate, app) : createServer(app)).listen(0, "127.0.0.1");
  t.after(() => server.close().closeAllConnections());
  await once(server, "listening");
  const base = `${certificate ? "https" : "http"}://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const service = serviceOn(t, store, { instanceUrl: `${base}/`, ...options });
  const joining = service.joining("orders");
  if (!isParserFirst) app.use(joining.forward);
  app.use(express.json(), (request, _, next) => tenants.run(request.body.tenant, next));
  if (guard) app.use((_request, _response, next) => void Promise.resolve(guard()).then(() => next(), next));
  const handler = async (request: any, response: any) => response.json([await tasks[request.body.task]!()]);
  app.use(joining.endpoint(handler, endpoint));
  app.use((error: Error, _request: unknown, response: any, _next: unknown) => response.status(500).end(error.message));
  const call = async (task: Task, tenant?: string, send = joinedFetch) => {
    const body = JSON.stringify({ task: tasks.push(task) - 1, tenant });
    const response = await send(base, { method: "POST", body, headers: { "Content-Type": "application/json" } });
    const answer = await response.text();
    if (!response.ok) throw new Error(`${response.status} ${answer}`);
    return JSON.parse(answer)[0];
  };
  return { base, service, joining, call };
}

/** Commits one transaction. */
export const transaction = (services: Joining[], work: Task) =>
  rehearseJoining(services, (caller) => caller.transaction(work));
