// Joined transactions in NestJS: two decorators, and an interceptor, which Nest runs after the guards.
const { HttpException, Inject, SetMetadata } = require("@nestjs/common");
const { Observable, lastValueFrom } = require("rxjs");
const { sendProblem } = require("../joining/held_response.cjs");
const { Joining, NOT_INDEPENDENT, noTransaction, notListed, runUnjoined, xidOf } = require("../joining/joining.cjs");
const { Rejection } = require("../joining/part.cjs");
const { currentPart } = require("../shared/context.cjs");
const { describe } = require("../shared/errors.cjs");
const { checkIsolation } = require("../shared/lending/statement.cjs");
const { checkSpelling } = require("../shared/options.cjs");
const { deferred } = require("../shared/waiting.cjs");

/** @import { CallHandler, NestInterceptor } from "@nestjs/common" */
/** @import { ModulesContainer } from "@nestjs/core" */
/** @import { EndpointOptions } from "../index.cjs" */

const JOINS = "concordat:joins";
const HAS_INDEPENDENT = "concordat:independent";
const INJECTED = "concordatJoining";

/**
 * Wraps a method. Its name stays, and so does what other decorators have noted on it.
 * @param {PropertyDescriptor} descriptor
 * @param {(call: () => unknown, instance: any) => unknown} around
 */
function wrapMethod(descriptor, around) {
  const method = descriptor.value;
  descriptor.value = new Proxy(method, {
    apply: (_, instance, args) => around(() => method.apply(instance, args), instance),
  });
  for (const key of Reflect.getOwnMetadataKeys(method))
    Reflect.defineMetadata(key, Reflect.getOwnMetadata(key, method), descriptor.value);
}

/** @type {typeof import("./nestjs.cjs").Joins} */
function Joins(options = {}) {
  checkSpelling("endpoint", options);
  checkIsolation(options.isolation);
  return (target, key, descriptor) => {
    // An interceptor of the application may turn an error into a value, or answer before the method has ended.
    wrapMethod(descriptor, (call) => currentPart()?.nest(call, "the handler", true) ?? call());
    SetMetadata(JOINS, options)(target, key, descriptor);
    if (options.independent) Reflect.defineMetadata(HAS_INDEPENDENT, true, target.constructor);
  };
}

/** For a service with `instanceUrl`. @param {ModulesContainer} modules */
function refuseIndependent(modules) {
  for (const { controllers } of modules.values())
    for (const { metatype, name } of controllers.values())
      if (metatype && Reflect.getMetadata(HAS_INDEPENDENT, metatype))
        throw new TypeError(`${name}: ${NOT_INDEPENDENT}`);
}

/** @type {typeof import("./nestjs.cjs").GlobalTransactional} */
function GlobalTransactional(options = {}) {
  return (target, key, descriptor) => {
    const name = `${target.constructor.name}.${String(key)}`;
    Inject(Joining)(target, INJECTED);
    wrapMethod(descriptor, async (call, instance) => {
      if (!instance?.[INJECTED]) throw new TypeError(`${name} needs an instance that Nest has created`);
      return instance[INJECTED].transaction(call, { name, ...options });
    });
  };
}

/** @param {unknown} error */
const asException = (error) =>
  error instanceof Rejection ? new HttpException(error.problem, error.problem.status) : error;

/**
 * Returns the handler's value at once, because the part ends only after Nest has written the response.
 * @param {InstanceType<typeof Joining>} joining
 * @param {any[]} args the request and the response
 * @param {CallHandler} next
 * @param {EndpointOptions} options
 */
function join(joining, [request, response], next, options) {
  const { promise, resolve, reject } = deferred();
  let isAnswered = false;
  const handle = async () => {
    resolve(await lastValueFrom(next.handle()));
    isAnswered = true;
  };
  joining.serve(request, response, handle, options).catch((error) => {
    if (!isAnswered) reject(asException(error));
    else sendProblem(response, error instanceof Rejection ? error : new Rejection("part-failed", describe(error)));
  });
  // Outer interceptors see the value while the part holds its rows.
  return new Observable((subscriber) => {
    const emit = (/** @type {unknown} */ value) => {
      subscriber.next(value);
      subscriber.complete();
    };
    promise.then(
      (value) => joining.afterWork(response, () => emit(value)),
      (error) => subscriber.error(error),
    );
  });
}

/** @param {InstanceType<typeof Joining>} joining @returns {NestInterceptor} */
const interceptorOf = (joining) => ({
  intercept(context, next) {
    if (context.getType() !== "http") return next.handle();
    const [request, response] = context.getArgs();
    const options = Reflect.getMetadata(JOINS, context.getHandler());
    const isWrapped = !request.emit; // Fastify keeps the request of node:http in `raw`
    if (xidOf(request) === undefined && options?.required) throw asException(noTransaction());
    if (xidOf(request) === undefined) return runUnjoined(isWrapped ? request.raw : request, () => next.handle());
    if (!options) throw asException(notListed());
    if (isWrapped) throw asException(new Rejection("endpoint-does-not-join", "routes of NestJS join only on Express"));
    return join(joining, [request, response], next, options);
  },
});

exports.GlobalTransactional = GlobalTransactional;
exports.Joins = Joins;
exports.interceptorOf = interceptorOf;
exports.refuseIndependent = refuseIndependent;
