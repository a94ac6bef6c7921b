// One task as its A2A caller sees it. Everything is read from the stores, so any API process shows the same.
import { type Task as A2aTask, type Artifact, type Message, type Part, Role, type TaskStatus } from '@a2a-js/sdk';
import type { Instance } from '../../../app/instance.js';
import { errorRecord } from '../../../base/errors/record.js';
import { listArtifacts } from '../../../core/data/artifacts/client.js';
import { applyEntries } from '../../../core/data/output/apply-entries.js';
import type { StreamEntry } from '../../../core/data/output/contract.js';
import { type Projection, projectEntries } from '../../../core/data/output/projections.js';
import { readStreamPages } from '../../../core/data/output/stream.js';
import { TaskNotFound } from '../../../core/queue/task/errors.js';
import { isFinal, type Task } from '../../../core/tasks/contract.js';
import type { HandlerDeps } from './deps.js';
import { Dialogue } from './dialogue.js';
import { partsOf, partsOfChunks, textPart, urlPart } from './parts.js';
import { contextOf, MESSAGE_LABEL, messageOf, questionMessage, statusOf } from './status.js';

/** The id of the artifact that holds the chunks. */
export const STREAM = 'stream';
/** Unlike a read without a cursor, a read from here returns every reset, so the next read starts after them. */
const START = '0';

const partsOfEntries = (entries: readonly StreamEntry[]): Part[] =>
  partsOfChunks(applyEntries(entries).map(({ data }) => data));

/** An artifact needs at least one part. */
export const artifactOf = (artifactId: string, parts: Part[], name = artifactId): Artifact => ({
  artifactId,
  name,
  description: '',
  parts: parts.length > 0 ? parts : [textPart('')],
  metadata: undefined,
  extensions: [],
});

export interface ShowOptions {
  /** The number of most recent messages. Default: all. */
  readonly historyLength?: number | undefined;
  readonly includeArtifacts?: boolean | undefined;
}

type TaskViewDeps = Omit<HandlerDeps, 'admit'>;

export class TaskView {
  readonly instance: Instance;
  readonly dialogue: Dialogue;
  readonly #deps: TaskViewDeps;
  #projection: Projection | undefined;
  #task: Task;
  #cursor = START;

  /** The caller must own the task. */
  constructor(deps: TaskViewDeps, task: Task) {
    this.instance = deps.instance;
    this.dialogue = new Dialogue(deps.instance);
    this.#deps = deps;
    this.#task = task;
  }

  get task(): Task {
    return this.#task;
  }

  /** Reads the task again. Its input and result, which may be large, are read only once it has ended. */
  async refresh(): Promise<void> {
    const { tasks } = this.instance.ports;
    const { id, parameters, parameters_blob } = this.#task;
    const [outline] = (await tasks.page({ run: id, limit: 1, outline: true })).tasks;
    const task =
      outline?.id !== id || isFinal(outline.status)
        ? await tasks.find(id)
        : { ...outline, parameters, parameters_blob };
    if (task === undefined) throw TaskNotFound(id);
    this.#task = task;
  }

  /** `isShown`: the status is sent to the caller. */
  async status({ isShown }: { readonly isShown: boolean }): Promise<TaskStatus> {
    const task = this.#task;
    const mayAsk = task.attempt > 0 && !isFinal(task.status);
    const question = mayAsk ? (await this.dialogue.read(task)).open : undefined;
    if (isShown && question !== undefined) await this.dialogue.reveal(task, question);
    return statusOf(task, question);
  }

  /** The status is read first, so the artifacts include everything that was produced before it. */
  async show({ historyLength = Infinity, includeArtifacts = true }: ShowOptions): Promise<A2aTask> {
    const status = await this.status({ isShown: true });
    const chunks = includeArtifacts ? await this.#allChunks() : [];
    const streamed = chunks.length === 0 ? [] : [artifactOf(STREAM, chunks)];
    return {
      id: this.#task.id,
      contextId: contextOf(this.#task),
      status,
      artifacts: includeArtifacts ? [...streamed, ...(await this.results())] : [],
      history: historyLength === 0 ? [] : (await this.#history()).slice(-historyLength),
      metadata: undefined,
    };
  }

  /** The chunks since the last call or show(). `replaces`: some were discarded, so these are all that count. */
  async newChunks(): Promise<{ parts: Part[]; replaces: boolean }> {
    const entries = await this.#readStream(this.#cursor);
    const replaces = entries === undefined || entries.some(({ type }) => type === 'reset');
    return { parts: replaces ? await this.#allChunks() : partsOfEntries(entries), replaces };
  }

  async #allChunks(): Promise<Part[]> {
    return partsOfEntries((await this.#readStream(START)) ?? []);
  }

  /** The entries that the caller may see. undefined: some chunks have expired, or Redis has lost them. */
  async #readStream(after: string): Promise<StreamEntry[] | undefined> {
    const entries: StreamEntry[] = [];
    try {
      for await (const page of readStreamPages(this.instance, this.#task.id, { after, follow: false }))
        for (const entry of page) entries.push(entry);
    } catch (error) {
      if (errorRecord(error).code !== 'OUTPUT_GONE') throw error;
      return undefined;
    }
    this.#cursor = entries.at(-1)?.cursor ?? after;
    if (entries.length === 0) return entries;
    this.#projection ??= await this.#deps.guest.projection(this.#deps.capability);
    return projectEntries(this.#projection, entries);
  }

  /** The result and the files of a completed task. */
  async results(): Promise<Artifact[]> {
    const { id, status, result, result_blob } = this.#task;
    if (status !== 'completed') return [];
    const parts = partsOf((await this.instance.values.load({ result, result_blob })).result);
    const files = (await listArtifacts(this.instance.ports.tasks, id)).map(({ name, type }) => {
      const url = `${this.#deps.url}/tasks/${id}/artifacts/${encodeURIComponent(name)}`;
      return artifactOf(`file:${name}`, [urlPart(url, type, name)], name);
    });
    return parts.length === 0 ? files : [artifactOf('result', parts), ...files];
  }

  /** The caller's messages are rebuilt from the values that the task received. */
  async #history(): Promise<Message[]> {
    const task = this.#task;
    const { values } = this.instance;
    const sent = (id: string, value: unknown): Message => messageOf(task, Role.ROLE_USER, id, partsOf(value));
    const { parameters } = await values.load({ parameters: task.parameters, parameters_blob: task.parameters_blob });
    const history = [sent(task.labels?.[MESSAGE_LABEL] ?? task.id, parameters)];
    for (const turn of task.attempt === 0 ? [] : (await this.dialogue.read(task)).turns)
      history.push(
        'event' in turn ? questionMessage(task, turn) : sent(turn.messageId, (await values.load(turn)).data),
      );
    return history;
  }
}
