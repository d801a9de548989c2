// The endpoints that join, in each framework, and the HTTP clients that call them.
import type { IncomingMessage, RequestListener, ServerResponse } from "node:http";
import { json } from "node:stream/consumers";
import { All, Controller, HttpException, Module, Post, Req, Res, UseGuards } from "@nestjs/common";
import { NestFactory } from "@nestjs/core";
import axios from "axios";
import { Joining, Participants, wrapFetch, type ParticipantOptions, type Store } from "concordat-sdk";
import { ConcordatModule, Joins } from "concordat-sdk/nestjs";
import express, { type Request, type Response } from "express";

/** `isBare`: the handler opens no transaction of its own. */
type Handle = (request: IncomingMessage, response: ServerResponse, isBare?: boolean) => Promise<object>;
/** The middleware of /handler. */
type Load = (request: IncomingMessage) => Promise<void>;
type Handlers = { handle: Handle; load: Load };
type Settings = ParticipantOptions & { store: Store<any>; name: string };

/** Reads the actions of a request to an endpoint. */
export async function actionsOf(request: IncomingMessage & { body?: any }) {
  if (request.method === "GET") return JSON.parse(new URLSearchParams(request.url!.split("?")[1]).get("do")!);
  return (request.body ?? (await json(request))).do;
}

function onNode(joining: Joining, { handle, load }: Handlers, independent: boolean): RequestListener {
  const handler = async (request: IncomingMessage, response: ServerResponse) =>
    void response.end(JSON.stringify(await handle(request, response)));
  const bare = async (request: IncomingMessage, response: ServerResponse) =>
    void response.end(JSON.stringify(await handle(request, response, true)));
  const routes = new Map([
    ["/handler", joining.endpoint(bare)],
    ["/serializable", joining.endpoint(bare, { isolation: "serializable" })],
    ["/joined", joining.endpoint(handler)],
    ["/required", joining.endpoint(handler, { required: true })],
    ["/independent", joining.endpoint(handler, { independent })],
  ]);
  return (request, response) => {
    const route = routes.get(request.url!.split("?")[0]!);
    const fail = (error: unknown) => response.writeHead(500).end(String(error));
    if (route && request.url === "/handler")
      joining.forward(request, response, () =>
        load(request)
          .then(() => route(request, response))
          .catch(fail),
      );
    else if (route) route(request, response).catch(fail);
    else joining.rejectOthers(request, response, () => handler(request, response).catch(fail));
  };
}

function onExpress(joining: Joining, { handle, load }: Handlers, independent: boolean): RequestListener {
  const handler = async (request: Request, response: Response) => response.json(await handle(request, response));
  // Express answers with an error's stack. Those of Sequelize lack the message, and Drizzle keeps it in a cause.
  const withMessage = (cause: unknown) => {
    if (cause instanceof Error) {
      const inner = cause.cause instanceof Error ? cause.cause.message : "";
      cause.stack = `${cause.message}\n${inner}\n${cause.stack}`;
    }
    throw cause;
  };
  const bare = async (request: Request, response: Response) =>
    response.json(await handle(request, response, true).catch(withMessage));
  return express()
    .use(joining.forward)
    .use(express.json({ limit: "1mb" }))
    .post("/required", joining.endpoint(handler, { required: true }))
    .use("/handler", (request, _, next) => void load(request).then(next, next))
    .post("/handler", joining.endpoint(bare))
    .post("/serializable", joining.endpoint(bare, { isolation: "serializable" }))
    .all("/joined", joining.endpoint(handler))
    .post("/independent", joining.endpoint(handler, { independent }))
    .use(joining.rejectOthers)
    .post("/unlisted", handler);
}

async function onNest(settings: Settings, { handle, load }: Handlers) {
  const bare = (request: Request, response: Response) =>
    handle(request, response.status(200), true).catch((cause) => {
      throw new HttpException(String(cause), 500);
    });
  @Controller()
  class Endpoints {
    @Joins()
    @All("joined")
    joined(@Req() request: Request, @Res({ passthrough: true }) response: Response) {
      return handle(request, response);
    }

    @Post("independent")
    @Joins({ independent: !settings.instanceUrl })
    async independent(@Req() request: Request, @Res() response: Response) {
      response.json(await handle(request, response.status(200)));
    }

    @Post("required")
    @Joins({ required: true })
    required(@Req() request: Request, @Res({ passthrough: true }) response: Response) {
      return handle(request, response.status(200));
    }

    @Post("handler")
    @UseGuards({ canActivate: (context) => load(context.switchToHttp().getRequest()).then(() => true) })
    @Joins()
    handler(@Req() request: Request, @Res({ passthrough: true }) response: Response) {
      return bare(request, response);
    }

    @Post("serializable")
    @Joins({ isolation: "serializable" })
    serializable(@Req() request: Request, @Res({ passthrough: true }) response: Response) {
      return bare(request, response);
    }

    @Post("unlisted")
    unlisted(@Req() request: Request, @Res({ passthrough: true }) response: Response) {
      return handle(request, response.status(200));
    }
  }
  @Module({ imports: [ConcordatModule.forRootAsync({ useFactory: () => settings })], controllers: [Endpoints] })
  class Scenes {}
  const app = await NestFactory.create(Scenes, { logger: ["warn", "error"] });
  await app.use(express.json({ limit: "1mb" })).init();
  const endpoints: RequestListener = app.getHttpAdapter().getInstance();
  return { service: app.get(Participants), joining: app.get(Joining), endpoints };
}

/** Sets the library up in the framework that goes with this store. */
export async function serverOf(store: string, settings: Settings, handlers: Handlers) {
  if (store === "typeorm" || store === "prisma") return onNest(settings, handlers);
  const service = new Participants(settings.store, settings);
  const joining = service.joining(settings.name);
  return {
    service,
    joining,
    endpoints: (store === "pg" || store === "postgres" ? onNode : onExpress)(joining, handlers, !settings.instanceUrl),
  };
}

/** Returns a function that sends actions to an endpoint, with the HTTP client that goes with this store. */
export function callerOf(store: string) {
  const joinedFetch = wrapFetch();
  const http = axios.create({ adapter: "fetch", env: { fetch: joinedFetch }, timeout: 30_000 });
  return async (method: string, base: string, actions: unknown) => {
    const url = method === "GET" ? `${base}?do=${encodeURIComponent(JSON.stringify(actions))}` : base;
    const body = method === "GET" ? null : JSON.stringify({ do: actions });
    const headers = { "Content-Type": "application/json" };
    if (store === "typeorm" || store === "knex")
      return (await http({ method, url, headers, data: body ?? undefined })).data.value;
    const response = await joinedFetch(url, { method, headers, body, signal: AbortSignal.timeout(30_000) });
    const text = await response.text();
    if (response.status >= 400) throw new Error(`${response.status}: ${text}`);
    return JSON.parse(text).value;
  };
}
