// An installation with a model server, TypeScript helpers, and processes of agents/graphs.py.
import { applyEntries, type Client, capability, type StreamEntry } from '../../../src/index.js';
import { eventually } from '../../support/eventually.js';
import { type Caller, serving } from '../../support/http.js';
import { type ModelServer, modelServer } from '../../support/model-server.js';
import { type World, world } from '../../support/world.js';
import { killPythons, type PythonProcess, startAgent } from '../support.js';

type Task = { readonly id: string };

export class Stage {
  readonly agents: PythonProcess[] = [];
  /** The inputs of the helpers' tasks, by the task that has asked. */
  readonly asked = new Map<string, unknown[]>();
  /** Lets the tasks of `held` complete. */
  release: () => void = () => undefined;
  readonly client: Client;
  readonly world: World;
  readonly http: Caller;
  readonly model: ModelServer;

  private constructor(w: World, http: Caller, model: ModelServer) {
    this.client = w.client;
    this.world = w;
    this.http = http;
    this.model = model;
  }

  static async open(): Promise<Stage> {
    const w = await world();
    await w.manager();
    const stage = new Stage(w, await serving(w.client), await modelServer());
    const released = new Promise<void>((resolve) => {
      stage.release = resolve;
    });
    const helper = (name: string, answer: (inputs: unknown[]) => unknown) =>
      capability(name).handle(async (input, { id }) => {
        const parent = (await w.client.task(id))!.parent!;
        stage.asked.set(parent, [...(stage.asked.get(parent) ?? []), input]);
        return (await answer(stage.asked.get(parent)!)) as never;
      });
    await w.join('helper', [
      helper('echo', (inputs) => inputs.at(-1)),
      helper('count', ({ length }) => length),
      helper('held', () => released.then(() => 'released')),
    ]);
    return stage;
  }

  async start(env: Record<string, string> = {}): Promise<PythonProcess> {
    const agent = await startAgent('graphs.py', { api: this.http.api.url, env: { MODEL_URL: this.model.url, ...env } });
    this.agents.push(agent);
    return agent;
  }

  /** What the nodes and tools of a task have done in all processes, in order. */
  did({ id }: Task): string[] {
    const lines = this.agents.flatMap(({ stdout }) => stdout.split('\n').slice(0, -1));
    return lines.map((line) => JSON.parse(line) as string[]).flatMap(([task, what]) => (task === id ? what! : []));
  }

  hasDone(task: Task, ...all: string[]): Promise<unknown> {
    return eventually(
      () => this.did(task),
      (done) => all.every((what) => done.includes(what)),
    );
  }

  reaches({ id }: Task, status: string) {
    return eventually(
      async () => (await this.client.task(id))!,
      (task) => task.status === status,
    );
  }

  /** Resolves to the key of the open question that begins with `text`. */
  async question({ id }: Task, text = ''): Promise<string> {
    const find = async () =>
      (await this.client.approvals()).find((one) => one.task === id)?.approvals.find((key) => key.startsWith(text));
    return (await eventually(find, Boolean))!;
  }

  async approve(task: Task, text: string, answer: { note?: string; data?: unknown } = {}): Promise<void> {
    await this.client.approve(task.id, { key: await this.question(task, text), ...(answer as object) });
  }

  async refuse(task: Task, text: string, reason = 'no'): Promise<void> {
    await this.client.refuse(task.id, { key: await this.question(task, text), reason });
  }

  async entries({ id }: Task): Promise<StreamEntry[]> {
    const entries: StreamEntry[] = [];
    for await (const entry of this.client.stream(id)) entries.push(entry);
    return entries;
  }

  async text(task: Task): Promise<string> {
    return applyEntries(await this.entries(task))
      .map(({ data }) => data)
      .join('');
  }

  async close(): Promise<void> {
    this.release();
    await killPythons();
    await Promise.all([this.http.stop(), this.model.stop()]);
    await this.world.close();
  }
}
