// `muster agent run FILE`: runs a file's agents in a child process until Ctrl-C. With --watch, a source change loads
// the file in a new process. If that succeeds, the old process finishes or releases its tasks and the new one takes
// over.
import { type ChildProcess, fork } from 'node:child_process';
import { dirname, relative } from 'node:path';
import { createInterface } from 'node:readline';
import type { Readable } from 'node:stream';
import { MusterError } from '../../../../base/errors/muster-error.js';
import type { ChildMessage, ParentMessage, StartedAgent } from '../../agent-process.js';
import { readName } from '../../input/option-values.js';
import { type Output, paint } from '../../output/output.js';
import { type Args, type Options, text } from '../../program/command.js';
import { EXITS } from '../../program/exits.js';
import { exitCodeAfterStop, listenForInterrupt, untilInterrupted } from '../../runtime/end-signals.js';
import { checkServers, startWhenReachable, waitsToStart } from '../../runtime/retry-while-unreachable.js';
import { exitedWhileLoading, FILE_NOT_RUN, findFile } from './find-file.js';
import { IMPORTS_FD, type ImportReport } from './report-imports.js';
import { typescriptFlags } from './typescript-flags.js';
import { type Imports, Watch } from './watch.js';

export async function agentRun(output: Output, [word]: Args, options: Options): Promise<number> {
  output.belongsToLog();
  const file = findFile(word ?? '');
  const id = text(options, 'id');
  if (id !== undefined) readName(id, '--id');
  const flags = typescriptFlags(file);
  const interruption = listenForInterrupt();
  // The child process waits instead, since it serves the probes.
  if (!waitsToStart()) await startWhenReachable(output, interruption, checkServers);
  const isWatching = options.watch === true;
  const load = (): AgentProcess => new AgentProcess(file, id, flags, isWatching);
  const runner = new Runner(load, output);
  interruption.signal.addEventListener('abort', () => runner.abortLoading(), { once: true });
  // Start watching first, so that a change during loading is not missed.
  if (isWatching) runner.watch(file);
  await runner.reload();
  const ended = untilInterrupted(interruption);
  // Without --watch, the command ends when the child process ends.
  await (isWatching ? ended : Promise.race([ended, runner.ended()]));
  const { isRequested } = interruption;
  if (isRequested)
    output.note('Stopping: waiting for running tasks. Tasks that take too long are released to other agents.');
  await runner.stop();
  if (!isRequested) return EXITS.failed.code;
  return exitCodeAfterStop(interruption);
}

/** Manages the child process that runs the agents, and replaces it when the file changes. */
class Runner {
  readonly #load: () => AgentProcess;
  readonly #output: Output;
  #watch: Watch | undefined;
  #current: AgentProcess | undefined;
  /** Differs from `#current` while it loads, and if it failed to load. */
  #latest: AgentProcess | undefined;
  #reloading: Promise<void> | undefined;
  /** A file changed during a reload, so another reload must follow. */
  #again = false;
  #loading: AgentProcess | undefined;
  #isStopping = false;

  constructor(load: () => AgentProcess, output: Output) {
    this.#load = load;
    this.#output = output;
  }

  /** Reloads after each change, until `stop()`. */
  watch(file: string): void {
    const imports = (): Imports[] => [...new Set([this.#latest, this.#current])].flatMap((one) => one?.imports ?? []);
    this.#watch = new Watch(file, imports, (changed) => {
      this.#output.note(`${relative(dirname(file), changed)} changed`);
      void this.reload();
    });
  }

  /** Loads the file in a new process that replaces the current one. Calls during a reload coalesce into one more. */
  reload(): Promise<void> {
    if (this.#reloading !== undefined) {
      this.#again = true;
      return this.#reloading;
    }
    this.#reloading = this.#reload().finally(() => {
      this.#reloading = undefined;
      if (!this.#again || this.#isStopping) return;
      this.#again = false;
      void this.reload();
    });
    return this.#reloading;
  }

  async #reload(): Promise<void> {
    const next = this.#load();
    this.#loading = next;
    this.#latest = next;
    try {
      await next.receive('loaded');
      // A start that waits may never finish either.
      if (!waitsToStart()) this.#loading = undefined;
      this.#watch?.setUnresolved(false);
      await this.#current?.stop();
      this.#current = next;
      const { agents } = await next.start();
      this.#loading = undefined;
      this.#printStarted(agents);
      void next.exited.then(() => this.#onExited(next));
    } catch (error) {
      await next.stop();
      if (this.#isStopping) return;
      if (this.#watch === undefined) throw error;
      const { message } = error as Error;
      this.#watch.setUnresolved(/Cannot find (module|package)/.test(message));
      const isRunning = this.#current !== undefined && this.#current !== next;
      if (!isRunning) this.#current = undefined;
      this.#output.error(message, { code: (error as MusterError).code, message });
      this.#output.note(
        `${isRunning ? 'The previous version keeps running. ' : ''}The file will be reloaded after the next change.`,
      );
    }
  }

  /**
   * Kills a process that is still loading the file. Loading may never finish, and messages are not handled until then.
   */
  abortLoading(): void {
    this.#isStopping = true;
    this.#loading?.kill();
  }

  /** Without this note, a watching command would stay up with no agent and no explanation. */
  #onExited(exited: AgentProcess): void {
    if (this.#watch === undefined || this.#isStopping || this.#reloading !== undefined || exited !== this.#current)
      return;
    this.#output.note("The agent's process has ended. The file will be reloaded after the next change.");
  }

  #printStarted(agents: readonly StartedAgent[]): void {
    const more = this.#watch === undefined ? '' : '; watching for changes';
    this.#output.item({ agents }, () =>
      agents
        .map(
          ({ id, capabilities }) =>
            `${paint.bold(id)} offers ${capabilities.join(', ')}${more}${this.#output.stopHint}`,
        )
        .join('\n'),
    );
  }

  async ended(): Promise<void> {
    await this.#current?.exited;
  }

  async stop(): Promise<void> {
    this.#isStopping = true;
    this.#watch?.stop();
    await this.#reloading?.catch(() => undefined);
    await this.#current?.stop();
  }
}

const failed = (code: string, message: string): MusterError =>
  new MusterError(code, { status: code === FILE_NOT_RUN ? 422 : 500, retryable: false }, message);

/** The child process. agent-process.ts runs in it. */
class AgentProcess {
  readonly #file: string;
  readonly #child: ChildProcess;
  readonly exited: Promise<void>;
  /** Empty without --watch. */
  readonly imports: Imports = new Map();
  readonly #messages: ChildMessage[] = [];
  #onMessage: () => void = () => undefined;
  #hasExited = false;

  constructor(file: string, id: string | undefined, flags: readonly string[], isWatched: boolean) {
    this.#file = file;
    const args = [file, ...(id === undefined ? [] : [id]), ...(isWatched ? ['--watch'] : [])];
    this.#child = fork(require.resolve('../../agent-process.js'), args, {
      execArgv: [...process.execArgv, ...flags],
      // agent-process.ts handles signals itself, so the SDK must not.
      env: { ...process.env, MUSTER_SIGNALS: 'off' },
      stdio: ['inherit', 'inherit', 'inherit', 'ipc', isWatched ? 'pipe' : 'ignore'],
    });
    if (isWatched)
      createInterface(this.#child.stdio[IMPORTS_FD] as Readable).on('line', (line) =>
        this.imports.set(...(JSON.parse(line) as ImportReport)),
      );
    this.exited = new Promise((resolve) => {
      this.#child.once('exit', () => {
        this.#hasExited = true;
        this.#onMessage();
        resolve();
      });
    });
    this.#child.on('message', (message: ChildMessage) => {
      this.#messages.push(message);
      this.#onMessage();
    });
  }

  async start(): Promise<Extract<ChildMessage, { kind: 'started' }>> {
    this.#send('start');
    return this.receive('started');
  }

  /** Resolves with the message of this kind. Rejects if the process reports a failure or ends. */
  async receive<K extends ChildMessage['kind']>(kind: K): Promise<Extract<ChildMessage, { kind: K }>> {
    for (;;) {
      const found = this.#messages.find((one) => one.kind === kind || one.kind === 'failed');
      if (found?.kind === kind) return found as Extract<ChildMessage, { kind: K }>;
      if (found?.kind === 'failed') throw failed(found.code, found.message);
      if (this.#hasExited) throw exitedWhileLoading(this.#file);
      await new Promise<void>((resolve) => {
        this.#onMessage = resolve;
      });
    }
  }

  kill(): void {
    this.#child.kill('SIGTERM');
  }

  /** Resolves once the process has exited. */
  async stop(): Promise<void> {
    this.#send('stop');
    await this.exited;
  }

  #send(message: ParentMessage): void {
    // If the process is already exiting, the message is unnecessary.
    if (this.#child.connected) this.#child.send(message, () => undefined);
  }
}
