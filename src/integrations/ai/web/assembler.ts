// Applies the markers of muster/ai: joins the pieces of large chunks, and finds the tool call of each sub-agent's chunk.

import type { ChunkEntry, StreamEntry } from '../../../core/data/output/contract.js';
import { BUDGET, PIECE, SUBTASK, underOf } from '../../../core/data/output/markers.js';
import type { TaskLookup } from '../../../core/queue/task/lookup.js';
import type { Emitted } from './ui-message.js';

export class Assembler {
  readonly #tasks: Pick<TaskLookup, 'findTreeTasks'>;
  readonly #subject: string;
  readonly #onlyTools: boolean;
  /** By descendant: the tasks from the top of the tree down to it. */
  readonly #paths = new Map<string, readonly string[]>();
  /** By subtask: the tool call that it performs. */
  readonly #calls = new Map<string, string>();
  /** By segment. */
  readonly #pieces = new Map<string, string>();
  /** The descendants whose paths have not been needed. */
  readonly #unknown = new Set<string>();
  /** The approvals of other descendants. After a loss of data, a subtask may be replayed before its tool call. */
  readonly #unlinked: ChunkEntry[] = [];
  #hasSubtasks = false;

  /** `onlyTools`: omits the descendants that are not part of a tool call of the subject. */
  constructor(tasks: Pick<TaskLookup, 'findTreeTasks'>, subject: string, onlyTools: boolean) {
    this.#tasks = tasks;
    this.#subject = subject;
    this.#onlyTools = onlyTools;
  }

  /** Call it for each page, before add(). */
  async prepare(page: readonly StreamEntry[]): Promise<void> {
    this.#hasSubtasks ||= page.some((entry) => entry.type === 'chunk' && Object(entry.data).type === SUBTASK);
    for (const { task } of page) if (task !== this.#subject && !this.#paths.has(task)) this.#unknown.add(task);
    if (!this.#hasSubtasks || this.#unknown.size === 0) return;
    const unknown = [...this.#unknown];
    this.#unknown.clear();
    for (const id of unknown) this.#paths.set(id, [id]);
    for (const { id, path } of await this.#tasks.findTreeTasks(unknown)) this.#paths.set(id, [...path, id]);
  }

  /** What the message gets after this chunk. */
  add(entry: ChunkEntry): Emitted[] {
    const { data: stored, task, segment, step } = entry;
    const { type, data: content } = Object(stored);
    const ofTask = this.#callOf(task);
    if (this.#onlyTools && task !== this.#subject && ofTask === undefined) {
      if (type === 'data-approval') this.#unlinked.push(entry);
      return [];
    }
    // What the work has cost is not for its end user.
    if (type === BUDGET)
      return [
        {
          data: { ...Object(stored), data: { ...content, question: undefined } },
          task,
          segment,
          step,
          under: undefined,
        },
      ];
    if (type === PIECE) {
      this.#pieces.set(segment, (this.#pieces.get(segment) ?? '') + content);
      return [];
    }
    if (type === SUBTASK) {
      this.#calls.set(String(content?.task), String(content?.toolCallId));
      return this.#unlinked.splice(0).flatMap((each) => this.add(each));
    }
    const data = this.#joined(segment) ?? stored;
    if (underOf(data) === undefined) return [{ data, task, segment, step, under: ofTask }];
    const { under, ...chunk } = data as { readonly under: string };
    return [{ data: chunk, task, segment, step, under }];
  }

  /** The innermost tool call that this task or one of its ancestors performs. */
  #callOf(task: string): string | undefined {
    return this.#calls.get(this.#paths.get(task)?.findLast((id) => this.#calls.has(id)) ?? '');
  }

  #joined(segment: string): unknown {
    const json = this.#pieces.get(segment);
    if (json === undefined) return undefined;
    this.#pieces.delete(segment);
    try {
      return JSON.parse(json);
    } catch {
      // The chunk that stands in for the whole says that something is missing.
      return undefined;
    }
  }
}
