// Connects an attempt to the engine. A plain handler gets a history at its first waiting step; a workflow opens its
// own.
import { inBackground, reportFailure } from '../../../base/async/service.js';
import { recordEnd } from '../histories/outside.js';
import { ContextSteps } from './context-steps.js';
import { Execution } from './execution.js';
import { HandOffs } from './hand-off.js';
import type { Host } from './host.js';
import { openHistory } from './open-history.js';

export interface OpenSteps {
  readonly execution: Execution;
  readonly steps: ContextSteps;
  readonly handOffs: HandOffs;
}

export class TaskSteps {
  readonly host: Host;
  /** Set if the task is a workflow. */
  workflow: OpenSteps | undefined;
  /** The code resumes from its own checkpoint. */
  skipsReplay = false;
  #open: OpenSteps | undefined;
  #opening: Promise<OpenSteps> | undefined;

  constructor(host: Host) {
    this.host = host;
  }

  /** Makes the steps of the context those of this workflow. */
  useWorkflow(execution: Execution): void {
    this.workflow = this.#adopt(execution);
  }

  get aborted(): Execution['aborted'] {
    return this.#open?.execution.aborted;
  }

  /** See Execution.skipReplay. It does not open the history. */
  skipReplay(): void {
    this.skipsReplay = true;
    this.#open?.execution.skipReplay();
  }

  /** Calls `use` once the history is open. Calls keep their order. */
  with<T>(use: (open: OpenSteps) => Promise<T>): Promise<T> {
    if (this.#open !== undefined) return use(this.#open);
    this.#opening ??= openHistory(this.host, false).then((opened) => this.#adopt(new Execution(this.host, opened)));
    return this.#opening.then(use, (error) => this.host.haltIfSuspended?.() ?? Promise.reject(error));
  }

  /** Keeps a plain handler from being suspended, until the returned function is called. */
  holdHandler(): (() => void) | undefined {
    return this.workflow === undefined ? this.#open?.execution.hold() : undefined;
  }

  /** See Execution.onResumed. */
  onResumed(): void {
    this.#open?.execution.onResumed();
  }

  /** The handler has returned. */
  async completed(): Promise<void> {
    await (await this.#execution())?.completed();
  }

  /** The handler has thrown. Resolves to the error with which the attempt fails, and never rejects. */
  async threw(error: unknown): Promise<unknown> {
    const execution = await this.#execution();
    try {
      return execution === undefined ? error : await execution.threw(error);
    } catch (failure) {
      reportFailure(this.host.client.instance.emitter, 'record the failure of a step', failure);
      return error;
    }
  }

  /** The attempt has failed or was abandoned, which may have ended the task. */
  afterFailure(): void {
    const { id, client } = this.host;
    if (!client.instance.closed)
      inBackground(client.instance.emitter, 'record the end of a workflow', recordEnd(client.instance, id));
  }

  #adopt(execution: Execution): OpenSteps {
    const { id, client, message } = this.host;
    if (this.skipsReplay) execution.skipReplay();
    const steps = new ContextSteps({
      id,
      engine: execution,
      client,
      message,
      scopedKey: (key) => execution.scopedKey(key),
      mayVary: () => this.workflow === undefined,
      isResident: () => this.host.isResident && !this.skipsReplay,
      pass: () => this.host.calls.node ?? this.host.calls.pass,
    });
    this.#open = { execution, steps, handOffs: new HandOffs(this.host, execution) };
    return this.#open;
  }

  /** If the history could not be opened, the step that needed it has rejected with the reason. */
  async #execution(): Promise<Execution | undefined> {
    await Promise.allSettled([this.#opening]);
    return this.#open?.execution;
  }
}
