// The process of a coding agent, and the connection to it.
import { type ChildProcessWithoutNullStreams, spawn } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { Readable, Transform, Writable } from 'node:stream';
import type * as acp from '@agentclientprotocol/sdk';
import { loadError } from '../../base/process/packages.js';
import { commandMissing, killGroup } from '../repositories/command.js';
import { guardGroup, killMarked, MARK, unguardGroup } from '../repositories/process-guard.js';
import type { ProgramOptions } from './options.js';

/** How long the program has to store its session after its input has ended, and again after SIGTERM. */
const EXIT_MS = 3000;
const KEPT_STDERR = 4000;

export interface Handlers {
  onUpdate(notification: acp.SessionNotification): void;
  onPermission(request: acp.RequestPermissionRequest): Promise<acp.RequestPermissionResponse>;
}

function loadSdk(): typeof acp {
  try {
    return require('@agentclientprotocol/sdk');
  } catch (error) {
    throw loadError(error);
  }
}

/** Whether the promise has resolved within that time. A process runs in real time, whatever the clock of a test. */
export function within(ms: number, promise: Promise<unknown>): Promise<boolean> {
  return new Promise((resolve, reject) => {
    const timer = setTimeout(resolve, ms, false);
    promise.then(() => resolve(true), reject).finally(() => clearTimeout(timer));
  });
}

/** Passes on each line from its first brace. Programs print logs and terminal escapes between and before messages. */
function withoutNoise(onNoise: (text: string) => void): Transform {
  let isInMessage = false;
  return new Transform({
    transform(chunk: Buffer, _, done) {
      for (let at = 0; at < chunk.length;) {
        const found = chunk.indexOf(isInMessage ? '\n' : '{', at);
        const end = found < 0 ? chunk.length : found + Number(isInMessage);
        if (isInMessage) this.push(chunk.subarray(at, end));
        else onNoise(chunk.toString('utf8', at, end));
        if (found >= 0) isInMessage = !isInMessage;
        at = end;
      }
      done();
    },
  });
}

export class Program {
  readonly connection: acp.ClientConnection;
  readonly exited: Promise<unknown>;
  readonly #child: ChildProcessWithoutNullStreams;
  readonly #mark: string;
  stderr = '';
  #stopped: Promise<void> | undefined;

  /** Rejects with `COMMAND_MISSING` or `PACKAGE_MISSING`. Call stop() in every case. */
  static async start(
    [program, ...args]: ProgramOptions['command'],
    cwd: string,
    env: Readonly<Record<string, string>>,
    handlers: Handlers,
  ): Promise<Program> {
    const sdk = loadSdk();
    const mark = randomUUID();
    const child = spawn(program, args, { cwd, env: { ...env, [MARK]: mark }, detached: true });
    if (child.pid === undefined) throw commandMissing(program, cwd, (await once(child, 'error'))[0]);
    guardGroup(child.pid, mark);
    return new Program(sdk, child, mark, handlers);
  }

  private constructor(sdk: typeof acp, child: ChildProcessWithoutNullStreams, mark: string, handlers: Handlers) {
    this.#child = child;
    this.#mark = mark;
    this.exited = new Promise((resolve) => child.once('exit', resolve));
    const keep = (text: string): void => {
      this.stderr = (this.stderr + text).slice(-KEPT_STDERR);
    };
    child.stderr.setEncoding('utf8').on('data', keep);
    const messages = withoutNoise(keep);
    this.connection = sdk
      .client({ name: 'muster' })
      .onNotification('session/update', ({ params }) => handlers.onUpdate(params))
      .onRequest('session/request_permission', ({ params }) => handlers.onPermission(params))
      .connect(
        sdk.ndJsonStream(
          Writable.toWeb(child.stdin),
          Readable.toWeb(child.stdout.pipe(messages)) as ReadableStream<Uint8Array>,
        ),
      );
    // A descendant could keep the pipes open, so the connection would not notice the exit.
    void this.exited.then(() => within(EXIT_MS, this.connection.closed)).then(() => this.connection.close());
  }

  /** Such as 'exited with code 1'. Undefined while it runs. */
  get ending(): string | undefined {
    const { exitCode, signalCode } = this.#child;
    if (signalCode !== null) return `was killed by ${signalCode}`;
    return exitCode === null ? undefined : `exited with code ${exitCode}`;
  }

  /** Resolves when neither the program nor any of its descendants runs. Only the first call counts. */
  stop(isGraceful: boolean): Promise<void> {
    this.#stopped ??= this.#stop(isGraceful);
    return this.#stopped;
  }

  async #stop(isGraceful: boolean): Promise<void> {
    const child = this.#child;
    if (isGraceful) {
      child.stdin.end();
      if (!(await within(EXIT_MS, this.exited))) killGroup(child, 'SIGTERM');
      await within(EXIT_MS, this.exited);
    }
    await killMarked(this.#mark).finally(() => killGroup(child, 'SIGKILL'));
    await this.exited;
    unguardGroup(child.pid!, this.#mark);
    // Its last messages may still be in the pipe.
    if (isGraceful) await within(EXIT_MS, this.connection.closed);
    this.connection.close();
    for (const stream of [child.stdin, child.stdout, child.stderr]) stream.destroy();
  }
}
