// The declarations for locks, which index.d.cts exports.
import type { ClientOptions } from "../index.cjs";

export interface LocksOptions extends Omit<ClientOptions, "json"> {
  /** Names this process to operators and followers. It matches `[A-Za-z0-9._:/-]{1,128}`. */
  owner: string;
  /** Milliseconds after the last renewal until others may get the locks, from 1000 to 60,000. Default: 15,000. */
  ttl?: number | undefined;
  /** Further milliseconds until they do, for resources that cannot compare tokens. Default: 0. */
  delay?: number | undefined;
  /** Shown with the locks, such as the address of a leader. */
  metadata?: Record<string, string> | undefined;
  /** The `claim` of the program that has started this one and waits for it. */
  under?: string | undefined;
}
export interface LockOrder {
  /** It matches `[A-Za-z0-9._:/-]{1,128}`. */
  name: string;
  /** Other shared holders may have the lock at the same time. */
  shared?: boolean | undefined;
  /** Up to this many holders may have the lock, each with its own slot. */
  slots?: number | undefined;
}
/** One lock, or several that are granted together. A name alone means an exclusive lock. */
export type Wanted = string | LockOrder | (string | LockOrder)[];
export interface AcquireOptions {
  /** Milliseconds to wait, rounded up to seconds. Default: no limit. */
  wait?: number | undefined;
  /** Ends the wait. The call then rejects with the signal's reason. */
  signal?: AbortSignal | undefined;
}
/** A hold on one or several locks. `await using` releases it. */
export interface Lock extends AsyncDisposable {
  /** The fencing token of the first lock. It is above those of all earlier holders. */
  readonly token: number;
  /** The tokens of all locks, by their names. */
  readonly tokens: Readonly<Record<string, number>>;
  /** The slot of the first lock, from 1. It is 0 for a shared lock without slots. */
  readonly slot: number;
  /** False before another holder can have the lock, by this machine's clock. */
  readonly isHeld: boolean;
  /** Milliseconds for which the lock is held without another renewal. */
  readonly timeLeft: number;
  /** Fires when the lock is lost or released. */
  readonly signal: AbortSignal;
  /** For `LocksOptions.under`. A program that knows it can enter the locks. */
  readonly claim: string;
  /** Frees the lock. Never rejects, so it need not be awaited. */
  release(): Promise<void>;
}
export interface LockState {
  name: string;
  /** 0 while the lock is free. */
  token: number;
  /** At most 100. */
  holders: { owner: string; metadata: Record<string, string>; token: number; slot?: number }[];
}
/** A call of `Locks` has failed. */
export class LockError extends Error {
  constructor(code: string, reason: string);
  /** "lock-taken", "lock-deadlock", "lock-lost", "closed", "unavailable", or another code of the API. */
  readonly code: string;
}

/** The locks of a process, in one renewed session. It keeps the process alive. Calls reject with `LockError`. */
export class Locks implements AsyncDisposable {
  /** Sends nothing yet. Throws a TypeError for an invalid URL, owner or ttl. */
  constructor(coordinators: Iterable<string>, options: LocksOptions);
  /** Waits for the locks. The code is "lock-taken" if the time is up. Locks are not reentrant. */
  acquire(wanted: Wanted, options?: AcquireOptions): Promise<Lock>;
  /** Returns undefined if another claim holds one of the locks or waits for it. */
  tryAcquire(wanted: Wanted): Promise<Lock | undefined>;
  /**
   * Holds the locks while the work runs, and rejects with "lock-lost" if they were lost meanwhile. A wait inside it
   * gets "lock-deadlock" if that holder waits for these.
   */
  withLock<T>(wanted: Wanted, work: (lock: Lock) => T | PromiseLike<T>, options?: AcquireOptions): Promise<T>;
  /**
   * Runs the work whenever this process gets the lock, until `close()`. The work must end when the lock's signal fires.
   * Rejects with an error that the work throws while it holds the lock.
   */
  lead(name: string, work: (lock: Lock) => unknown): Promise<void>;
  /**
   * Runs the work under the lock, unless it was done under this key. Returns whether it ran. After an error, or if the
   * lock is lost, the call rejects and the work does not count as done. The key has the form of a lock's name.
   */
  once(name: string, key: string, work: (lock: Lock) => unknown, options?: AcquireOptions): Promise<boolean>;
  /** Reads the holders of a lock. */
  state(name: string): Promise<LockState>;
  /** Yields the holders at once and after each change, until `close()`. Changes in quick succession may be one. */
  follow(name: string, options?: Pick<AcquireOptions, "signal">): AsyncIterable<LockState>;
  /** Replaces the metadata of this and of later sessions. */
  setMetadata(metadata: Record<string, string>): Promise<void>;
  /** Cancels all holders, frees their locks, and ends all calls. Takes up to 3 s if no node answers. */
  close(): Promise<void>;
  /** Calls `close()`. */
  [Symbol.asyncDispose](): Promise<void>;
}
