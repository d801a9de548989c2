// A module for NestJS: it provides Participants, Client and Joining, and ties them to the application's life cycle.
const { Logger } = require("@nestjs/common");
const { APP_INTERCEPTOR, HttpAdapterHost, ModulesContainer } = require("@nestjs/core");
const { Client } = require("../client/client.cjs");
const { Groups } = require("../client/groups.cjs");
const { Joining } = require("../joining/joining.cjs");
const { Participants } = require("../participants.cjs");
const { checkSwitches } = require("../shared/options.cjs");
const { GlobalTransactional, Joins, interceptorOf, refuseIndependent } = require("./nestjs_joining.cjs");

/** @import { ConcordatOptions } from "./nestjs.cjs" */

/** @typedef {InstanceType<typeof Participants<any>> | null} Service null without a store */

const OPTIONS = Symbol("the options of Concordat");
const FORWARDING = Symbol("the forwarding of Concordat");
const LIFE_CYCLE = Symbol("the life cycle of Concordat");

class ConcordatHealthIndicator {
  #service;

  /** @param {Service} service */
  constructor(service) {
    this.#service = service;
  }

  async isHealthy(key = "concordat") {
    const message = await this.#service?.problem();
    return { [key]: message ? { status: "down", message } : { status: "up" } };
  }
}

/**
 * A closed server still serves the connections that were busy. A caller that goes on using one, such as a coordinator
 * that repeats a call, would keep the stopped service alive for ever.
 * @param {import("node:http").Server | undefined} server
 */
function endKeepAlive(server) {
  server?.prependListener("request", (request, response) => {
    if (request.httpVersionMajor === 1) response.setHeader("Connection", "close");
  });
}

/**
 * Providers register their functions in onModuleInit. The HTTP server closes after beforeApplicationShutdown.
 * @param {Service} service
 * @param {InstanceType<typeof HttpAdapterHost>} host
 */
const lifeCycleOf = (service, host) => ({
  onApplicationBootstrap: () => service?.start(),
  onModuleDestroy: () => service?.stop(),
  beforeApplicationShutdown: () => endKeepAlive(host.httpAdapter?.getHttpServer()),
});

/** @param {ConcordatOptions} options */
function clientOf({ coordinators = [], token, tokenFile, tls, json, strict, client }) {
  for (const options of [{ strict }, client]) checkSwitches(options);
  const urls = [...coordinators];
  if (urls.length > 0) return new Client(urls, { token, tokenFile, tls, json, strict, ...client });
  // A test of the participants needs no coordinators, although its controllers inject a client.
  const fail = () => Promise.reject(new TypeError("a client needs the URL of a coordinator: set `coordinators`"));
  return { submit: fail, start: fail, status: fail, abort: fail, saga: fail };
}

/** @param {ConcordatOptions} options */
const groupsOf = ({ groups, token, tokenFile, tls, json, strict, client }) =>
  groups?.length ? new Groups(groups, { token, tokenFile, tls, json, strict, ...client }) : null;

/** @param {ConcordatOptions} options @param {Service} service @param {unknown} client @param {Groups | null} groups */
function joiningOf({ name, client: options }, service, client, groups) {
  if (name === undefined) {
    const fail = () => Promise.reject(new TypeError("joined transactions need the option `name` of ConcordatModule"));
    return { transaction: fail, serve: fail };
  }
  const caller = client instanceof Client ? client : groups;
  return service?.joining(name, options) ?? caller?.joining(name) ?? new Joining(name);
}

/**
 * Nest creates providers before it mounts its body parsers. A testing module gets its server only later.
 * @param {ConcordatOptions} options
 * @param {unknown} joining
 * @param {InstanceType<typeof HttpAdapterHost>} host
 * @param {InstanceType<typeof ModulesContainer>} modules
 */
function mountForwarding({ instanceUrl }, joining, host, modules) {
  if (!(joining instanceof Joining)) return null;
  if (instanceUrl) refuseIndependent(modules);
  const mount = () => host.httpAdapter?.getType() === "express" && host.httpAdapter.use(joining.forwardToOwner);
  if (host.httpAdapter) mount();
  else host.init$?.subscribe(mount);
  return null;
}

class ConcordatModule {
  /** @type {typeof import("./nestjs.cjs").ConcordatModule.forRootAsync} */
  static forRootAsync = ({ imports = [], inject = [], useFactory }) => ({
    module: ConcordatModule,
    global: true,
    imports,
    providers: [
      { provide: OPTIONS, inject, useFactory },
      {
        provide: Participants,
        inject: [OPTIONS],
        useFactory: ({ store, log = new Logger("Concordat"), ...rest }) =>
          store ? new Participants(store, { ...rest, log }) : null,
      },
      { provide: Client, inject: [OPTIONS], useFactory: clientOf },
      { provide: Groups, inject: [OPTIONS], useFactory: groupsOf },
      { provide: Joining, inject: [OPTIONS, Participants, Client, Groups], useFactory: joiningOf },
      { provide: APP_INTERCEPTOR, inject: [Joining], useFactory: interceptorOf },
      {
        provide: FORWARDING,
        inject: [OPTIONS, Joining, HttpAdapterHost, ModulesContainer],
        useFactory: mountForwarding,
      },
      { provide: LIFE_CYCLE, inject: [Participants, HttpAdapterHost], useFactory: lifeCycleOf },
      {
        provide: ConcordatHealthIndicator,
        inject: [Participants],
        useFactory: (service) => new ConcordatHealthIndicator(service),
      },
    ],
    exports: [Participants, Client, Groups, Joining, ConcordatHealthIndicator],
  });
}

module.exports = { ConcordatHealthIndicator, ConcordatModule, GlobalTransactional, Joins };
