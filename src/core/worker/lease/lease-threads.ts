// One thread renews the leases of all agents of a process, since a program may have a thousand agents.

import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { Worker } from 'node:worker_threads';
import type { RedisPlace } from '../../instance.js';
import { pulse, sharedPulse } from './pulse.js';

/** One thread serves all leases with the same duration in the same Redis. */
export interface LeaseConfig {
  readonly redis: RedisPlace;
  readonly leaseMs: number;
  readonly maxStallMs: number;
}
export interface LeaseThreadData extends LeaseConfig {
  /** A counter that the main event loop increments, so that the thread can detect a blocked loop. */
  readonly pulse: SharedArrayBuffer;
}
export interface ToLeaseThread {
  readonly kind: 'hold' | 'drop';
  readonly instance: string;
}
export type FromLeaseThread =
  | { readonly kind: 'lost'; readonly instance: string; readonly why: string }
  | { readonly kind: 'stalled'; readonly ms: number };

/** Callbacks for the holder of a lease. */
export interface LeaseListener {
  lost(why: string): void;
  /** The event loop has just resumed, after a pause in which the lease may have expired. */
  doubted(): void;
  /** The event loop of this process has been blocked for this long. */
  stalled(ms: number): void;
  /** The thread has exited, so the lease must be renewed from the main event loop. */
  failed(why: string): void;
}

const PULSE_MS = 500;
/**
 * The built worker is next to this file. It is missing in tests that run from the sources, and in bundles that do not
 * include it (docs/start/install.md). An ES module bundle has no __dirname.
 */
const FILE = typeof __dirname === 'string' ? join(__dirname, 'lease-thread.js') : undefined;
const threads = new Map<string, LeaseThread>();

/** One instance's use of the thread. */
export interface ThreadRenewal {
  /** Begins to renew the lease, which must exist by now. */
  start(): void;
  stop(): Promise<void>;
}

/** Starts the thread unless it is running. Returns undefined if the worker file is unavailable. */
export function attachToThread(
  config: LeaseConfig,
  instance: string,
  listener: LeaseListener,
): ThreadRenewal | undefined {
  if (FILE === undefined || !existsSync(FILE)) return undefined;
  const key = JSON.stringify(config);
  let thread = threads.get(key);
  if (thread === undefined) {
    const made = new LeaseThread(FILE, config, () => {
      // A thread may report its end twice, and must not remove its successor.
      if (threads.get(key) === made) threads.delete(key);
    });
    threads.set(key, made);
    thread = made;
  }
  thread.attach(instance, listener);
  return { start: () => thread.hold(instance), stop: () => thread.drop(instance) };
}

class LeaseThread {
  readonly #listeners = new Map<string, LeaseListener>();
  readonly #worker: Worker;
  readonly #pulse: NodeJS.Timeout;
  readonly #onEnd: () => void;

  constructor(file: string, { redis, leaseMs, maxStallMs }: LeaseConfig, onEnd: () => void) {
    this.#onEnd = onEnd;
    // Half of a lease is always left after a renewal that is on time.
    const doubtMs = Math.min(leaseMs / 2 + PULSE_MS, maxStallMs || Number.POSITIVE_INFINITY);
    let pulsedAt = performance.now();
    // Timers run before the sockets are read, and so before the tasks that arrived during the pause.
    this.#pulse = setInterval(() => {
      pulse();
      if (performance.now() - pulsedAt >= doubtMs) for (const listener of this.#listeners.values()) listener.doubted();
      pulsedAt = performance.now();
    }, PULSE_MS);
    this.#pulse.unref();
    const workerData: LeaseThreadData = { redis, leaseMs, maxStallMs, pulse: sharedPulse() };
    this.#worker = new Worker(file, { workerData });
    this.#worker.on('message', (message: FromLeaseThread) => {
      if (message.kind === 'lost') this.#listeners.get(message.instance)?.lost(message.why);
      else for (const listener of this.#listeners.values()) listener.stalled(message.ms);
    });
    const failed = (why: string): void => {
      this.#end();
      const listeners = [...this.#listeners.values()];
      this.#listeners.clear();
      for (const listener of listeners) listener.failed(why);
    };
    this.#worker.on('error', ({ message }) => failed(message));
    // Handles an exit without an error. After an error or drop(), no listeners are left.
    this.#worker.on('exit', (code) => failed(`the thread ended with code ${code}`));
    // Must follow the listeners, since adding a listener references the worker again.
    this.#worker.unref();
  }

  attach(instance: string, listener: LeaseListener): void {
    this.#listeners.set(instance, listener);
  }

  hold(instance: string): void {
    this.#post({ kind: 'hold', instance });
  }

  async drop(instance: string): Promise<void> {
    // The thread has already failed, and its listeners were notified.
    if (!this.#listeners.delete(instance)) return;
    this.#post({ kind: 'drop', instance });
    if (this.#listeners.size > 0) return;
    this.#end();
    await this.#worker.terminate();
  }

  #post(message: ToLeaseThread): void {
    this.#worker.postMessage(message);
  }

  #end(): void {
    clearInterval(this.#pulse);
    this.#onEnd();
  }
}
