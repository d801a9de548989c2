import type { DynamicModule, FactoryProvider, ModuleMetadata } from "@nestjs/common";
import type { ClientOptions, EndpointOptions, ParticipantOptions, Store, TransactionOptions } from "../index.cjs";

export interface ConcordatOptions extends ParticipantOptions {
  /** Without it the service has no database, and no `Participants`. */
  store?: Store<any>;
  /** The participant's name in joined transactions. `@Joins` and `@GlobalTransactional` need it. */
  name?: string;
  /** Options of the client. It shares `coordinators`, the token, `tls`, `json` and `strict` with the participants. */
  client?: ClientOptions;
}

/** A global module. It starts the participants after `onModuleInit`, and stops them before the server closes. */
export class ConcordatModule {
  /** Returns the module, which provides `Participants`, `Client`, `Joining` and `ConcordatHealthIndicator`. */
  static forRootAsync(options: {
    imports?: ModuleMetadata["imports"];
    inject?: FactoryProvider["inject"];
    useFactory(...dependencies: any[]): ConcordatOptions | Promise<ConcordatOptions>;
  }): DynamicModule;
}

/** Reports `Participants.problem()` to Terminus. */
export class ConcordatHealthIndicator {
  /** Returns "up", or "down" with the remedy as `message`. The default key is "concordat". */
  isHealthy(key?: string): Promise<Record<string, { status: "up" | "down"; message?: string }>>;
}

/**
 * Lets a route join the transaction of its request, after the guards. Other routes answer such a request with 400.
 * Joining is beta: see docs/reference/stability.md.
 */
export function Joins(options?: EndpointOptions): MethodDecorator;

/**
 * Runs an asynchronous method of a provider or a controller as `Joining.transaction` does.
 * Joining is beta: see docs/reference/stability.md.
 */
export function GlobalTransactional(
  options?: TransactionOptions,
): <Method extends (...args: any[]) => Promise<unknown>>(
  target: object,
  key: string | symbol,
  descriptor: TypedPropertyDescriptor<Method>,
) => void;
