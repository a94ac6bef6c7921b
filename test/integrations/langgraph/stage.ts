// Muster in memory for tests of graphs, with a person who answers their questions.
import { Annotation, type LangGraphRunnableConfig, START, StateGraph } from '@langchain/langgraph';
import type { RunningAgent } from '../../../src/app/agent/agent.js';
import { agent } from '../../../src/app/agent/define.js';
import type { Client } from '../../../src/app/client/client.js';
import { connect } from '../../../src/app/client/connect.js';
import type { Offer } from '../../../src/core/worker/capability.js';
import type { Graph } from '../../../src/integrations/langgraph/index.js';
import { DeadLetters } from '../../../src/modules/dead-letters/dead-letters.js';
import { eventually } from '../../support/eventually.js';

export const State = Annotation.Root({
  log: Annotation<string[]>({ reducer: (before, more) => [...new Set([...before, ...more])], default: () => [] }),
});

type Node = Graph | ((state: typeof State.State, runtime: LangGraphRunnableConfig) => unknown);

/** A graph whose nodes all run in the first step. */
export function parallel(nodes: Record<string, Node>, options: object = {}) {
  const builder = new StateGraph(State);
  for (const [name, node] of Object.entries(nodes))
    builder.addNode(name, node as never, options).addEdge(START, name as never);
  return builder.compile();
}

export const FAST_RETRY = { retry: { base_ms: 1, max_attempts: 5 } };

interface Task {
  readonly id: string;
}

let stages = 0;

export class Stage {
  readonly client: Client;
  readonly #agents: RunningAgent[] = [];

  private constructor(client: Client) {
    this.client = client;
  }

  static async open(more: object = {}): Promise<Stage> {
    const settings = { MUSTER_PREFIX: `stage-${stages++}`, MUSTER_LOG_LEVEL: 'silent', ...more };
    return new Stage(await connect({ memory: true, settings }));
  }

  async start(...offers: Offer[]): Promise<RunningAgent> {
    const started = await agent(`worker-${this.#agents.length}`, offers).start(this.client);
    this.#agents.push(started);
    return started;
  }

  /** Waits until the task asks `question`, and returns the key of that approval. */
  async asked(task: Task, question: string): Promise<string> {
    const keyOf = async (): Promise<string | undefined> => {
      const waiting = (await this.client.approvals()).find((one) => one.task === task.id);
      return waiting?.approvals.find((key) => waiting.questions?.[key] === question);
    };
    return (await eventually(keyOf, (key) => key !== undefined, { withinMs: 20_000 }))!;
  }

  async answer(task: Task, question: string, note: string): Promise<void> {
    expect(await this.client.approve(task.id, { key: await this.asked(task, question), note })).toBe(true);
  }

  async untilSuspended(task: Task): Promise<void> {
    await eventually(
      () => this.client.task(task.id),
      (found) => found?.status === 'suspended',
    );
  }

  async replay(task: Task): Promise<void> {
    const letters = await DeadLetters.of(this.client.instance);
    await letters.replay({ filter: { task: task.id } });
  }

  async close(): Promise<void> {
    await Promise.all(this.#agents.map((one) => one.stop()));
    await this.client.close();
  }
}
