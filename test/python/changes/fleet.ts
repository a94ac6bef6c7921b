// An installation in memory whose Python agent can be deployed again with changed workflows.
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Client } from '../../../src/app/client/client.js';
import { connect } from '../../../src/app/client/connect.js';
import { removeFromRegistry } from '../../../src/core/tasks/recovery/remove-agent.js';
import { readProgress } from '../../../src/core/workflows/histories/read-progress.js';
import { storedRecords } from '../../../src/core/workflows/histories/stored-records.js';
import type { CheckedWorkflow } from '../../../src/integrations/changes/contract.js';
import { checkPythonFile } from '../../../src/interfaces/cli/commands/workflow/python-check.js';
import { eventually } from '../../support/eventually.js';
import { type Caller, serving } from '../../support/http.js';
import { aFolder } from '../../support/muster-program.js';
import { PACKAGE, type PythonProcess, pythonPath, startAgent } from '../support.js';

export interface Leaf {
  kind: 'step' | 'task' | 'sleep' | 'timer' | 'event' | 'approval' | 'throw';
  name: string;
  question?: string;
  seconds?: number;
  undo?: true;
  fails?: true;
  /** Only where flow.patched() has this value. `patch`: its name. Default: that of the step. */
  ifPatched?: boolean;
  patch?: string;
}
export type Node =
  | Leaf
  | { kind: 'loop' | 'lock' | 'limit'; name: string; rounds?: number; blocks: [Node[]] }
  | { kind: 'all'; blocks: Node[][] };

export interface CodeOptions {
  readonly strict?: boolean;
  readonly version?: string;
}

export const AGENT_FILE = join(__dirname, '../agents/changing.py');
const WITHIN = { withinMs: 60_000 };

export class Fleet {
  readonly client: Client;
  readonly http: Caller;
  /** Each as '<id> <kind> <step>', with ' held' if it was. */
  readonly mismatches: string[] = [];
  readonly folder = aFolder();
  readonly #effects = join(this.folder, 'effects');
  #python: PythonProcess | undefined;
  #files = 0;

  private constructor(client: Client, http: Caller) {
    this.client = client;
    this.http = http;
    this.forgetEffects();
    client.instance.emitter.on((event) => {
      if (event.event === 'workflow.mismatch')
        this.mismatches.push(`${event.workflow} ${event.kind} ${event.step}${event.held ? ' held' : ''}`);
    });
  }

  static async open(): Promise<Fleet> {
    const client = await connect({ memory: true, settings: { MUSTER_LOG_LEVEL: 'silent', MUSTER_API_RATE: 0 } });
    return new Fleet(client, await serving(client));
  }

  /** The environment in which AGENT_FILE has this code. The input of a workflow is the index of its program. */
  envOf(programs: readonly Node[][], { strict = false, version = '1' }: CodeOptions = {}): Record<string, string> {
    const PROGRAMS = join(this.folder, `programs-${++this.#files}.json`);
    writeFileSync(PROGRAMS, JSON.stringify({ programs, strict, version }));
    return { PROGRAMS, EFFECTS: this.#effects, PYTHONPATH: join(PACKAGE, 'src') };
  }

  /** Kills the agent, and starts another. */
  async deploy(programs: readonly Node[][], options?: CodeOptions, api = this.http.api.url): Promise<PythonProcess> {
    await this.kill();
    this.#python = await startAgent('changing.py', { api, env: this.envOf(programs, options) });
    return this.#python;
  }

  async kill(): Promise<void> {
    await this.#python?.kill();
    const { agents } = this.client.instance.ports;
    const killed = await agents.find('changing');
    if (killed !== undefined) await removeFromRegistry(this.client.instance, 'changing', killed.instance);
  }

  /** Resolves to the result of each workflow, by id. */
  async check(programs: readonly Node[][], options?: CodeOptions): Promise<Map<string, CheckedWorkflow>> {
    const checked = new Map<string, CheckedWorkflow>();
    const { ports, config } = this.client.instance;
    await checkPythonFile(AGENT_FILE, storedRecords(ports, { config }), {
      python: await pythonPath(),
      env: { ...process.env, ...this.envOf(programs, options) },
      onWorkflow: (each) => checked.set(each.id, each),
    });
    return checked;
  }

  async start(index: number): Promise<string> {
    return (await this.client.submit('program', index, { retry: { max_attempts: 2, base_ms: 10 } })).id;
  }

  /** The steps and tasks of a workflow whose code has run, in order. */
  effects(id: string): string[] {
    const lines = readFileSync(this.#effects, 'utf8').split('\n').slice(0, -1);
    return lines.map((line) => JSON.parse(line) as [string, string]).flatMap(([of, name]) => (of === id ? [name] : []));
  }

  forgetEffects(): void {
    writeFileSync(this.#effects, '');
  }

  async logOf(id: string): Promise<string[]> {
    const { body } = await this.http.ask(`GET /api/v1/tasks/${id}/logs`);
    return body.items.map(({ message }: { message: string }) => message);
  }

  /** Resolves when the workflow has ended, is held, or waits only for events and approvals. */
  async rests(id: string): Promise<void> {
    await eventually(
      () => this.client.task(id),
      (task) =>
        task?.finished_at !== undefined ||
        (task?.status === 'retrying' && task.error?.code === 'WORKFLOW_HELD') ||
        (task?.status === 'suspended' && task.waiting_for.every((target) => /^#(event|approval)/.test(target))),
      WITHIN,
    );
  }

  /** Ends the open waits that `mayEnd` accepts, and returns their names. */
  async answer(id: string, mayEnd: (name: string, question: string | undefined) => boolean): Promise<string[]> {
    const { workflows } = this.client.instance.ports;
    const stored = (await workflows.find(id))!;
    if (stored.ended !== undefined) return [];
    const ended: string[] = [];
    for (const { step, for: kind, asked } of (await readProgress(workflows, stored)).waits.values()) {
      if (!['event', 'approval'].includes(kind) || !mayEnd(step, asked?.question)) continue;
      const isNew = await (kind === 'event'
        ? this.client.workflows.send(id, step)
        : this.client.approve(id, { key: step }));
      if (isNew) ended.push(step);
    }
    return ended;
  }

  /** Sends an event, and resolves when the workflow rests again. */
  async send(id: string, event: string): Promise<void> {
    await this.client.workflows.send(id, event);
    await this.rests(id);
  }

  async close(): Promise<void> {
    await this.kill();
    await this.http.stop();
    await this.client.close();
  }
}
