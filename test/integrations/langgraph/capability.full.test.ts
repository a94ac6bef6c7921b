// Graphs as capabilities: with the state in Redis, in PostgreSQL and in memory.
import { Annotation, END, interrupt, START, StateGraph } from '@langchain/langgraph';
import { z } from 'zod';
import type { RunningAgent } from '../../../src/app/agent/agent.js';
import { agent } from '../../../src/app/agent/define.js';
import type { Client } from '../../../src/app/client/client.js';
import { connect } from '../../../src/app/client/connect.js';
import { capability } from '../../../src/core/worker/capability.js';
import { ask, contextOf, graphCapability } from '../../../src/integrations/langgraph/index.js';
import { eventually } from '../../support/eventually.js';
import { describeWithPostgres, postgresUrl } from '../../support/postgres.js';
import { world } from '../../support/world.js';

jest.setTimeout(120_000);

interface Opened {
  readonly client: Client;
  /** Another process. */
  connect(): Promise<Client>;
  close(): Promise<unknown>;
}

const State = Annotation.Root({
  pr: Annotation<number>,
  log: Annotation<string[]>({ reducer: (before, more) => [...before, ...more], default: () => [] }),
});

async function live(settings = {}): Promise<Opened> {
  const w = await world({ settings });
  await w.manager();
  return { client: w.client, connect: () => w.connect('agent'), close: () => w.close() };
}

let prefixes = 0;
async function inMemory(): Promise<Opened> {
  const settings = { MUSTER_PREFIX: `graphs-${prefixes++}`, MUSTER_LOG_LEVEL: 'silent' };
  const clients: Client[] = [];
  const another = async (): Promise<Client> => {
    const client = await connect({ memory: true, settings });
    clients.push(client);
    return client;
  };
  return {
    client: await another(),
    connect: another,
    close: () => Promise.all(clients.map((client) => client.close())),
  };
}

describe('on Redis', () => testGraphs(live));
describeWithPostgres('on PostgreSQL', () => testGraphs(async () => live({ MUSTER_POSTGRES_URL: await postgresUrl() })));
describe('in memory', () => testGraphs(inMemory));

function testGraphs(open: () => Promise<Opened>): void {
  let opened: Opened;
  const running: RunningAgent[] = [];
  beforeAll(async () => {
    opened = await open();
  });
  afterEach(() => Promise.all(running.splice(0).map((one) => one.stop())));
  afterAll(() => opened.close());
  const start = async (name: string, ...offers: Parameters<typeof agent>[1][]): Promise<RunningAgent> => {
    const started = await agent(name, offers.flat() as never, { concurrency: 1 }).start(await opened.connect());
    running.push(started);
    return started;
  };
  /** The keys of the approvals for which a task waits. */
  const questions = async (task: { readonly id: string }): Promise<readonly string[]> => {
    const found = await eventually(
      async () => (await opened.client.approvals()).find((one) => one.task === task.id),
      (one) => one !== undefined,
    );
    return found!.approvals;
  };

  it('hands a task off to another graph, and resumes when it comes back', async () => {
    const triage = new StateGraph(State)
      .addNode('first', () => ({ log: ['triage'] }))
      .addNode('route', async (_, runtime) => {
        const context = contextOf(runtime)!;
        const [, back] = await context.handoffs();
        if (back === undefined) await context.handOff('expert', { reason: 'difficult' });
        return { log: [back!.reason] };
      })
      .addEdge(START, 'first')
      .addEdge('first', 'route');
    const expert = new StateGraph(State)
      .addNode('first', () => ({ log: ['expert'] }))
      .addNode('route', ({ log }, runtime) => {
        const reason = [...log, interrupt('Verdict?')].join();
        return contextOf(runtime)!.handOff('triage', { reason }) as never;
      })
      .addEdge(START, 'first')
      .addEdge('first', 'route');
    await start('ann', graphCapability('triage', triage.compile()));
    await start('ben', graphCapability('expert', expert.compile()));
    const task = await opened.client.submit('triage', { pr: 7 });
    await questions(task);
    await opened.client.approve(task, { note: 'safe' });
    expect(await opened.client.result(task)).toEqual({ pr: 7, log: ['triage', 'expert,safe'] });
  });

  it('runs a graph, whose nodes ask other agents', async () => {
    const { client } = opened;
    const codeReview = capability('code-review', { input: z.object({ pr: z.number() }), output: z.string() });
    const graph = new StateGraph(State)
      .addNode('review', async ({ pr }, runtime) => {
        const [fine, again] = await Promise.all([
          ask(client, codeReview, { pr }, runtime),
          ask(client, 'code-review', { pr: pr + 1 }, runtime),
        ]);
        await contextOf(runtime)!.progress(0.5, 'reviewed');
        return { log: [fine, String(again)] };
      })
      .addEdge(START, 'review')
      .addEdge('review', END)
      .compile();
    const output = z.object({ log: z.array(z.string()) });
    await start('worker', [
      graphCapability('investigate', graph, { output }),
      codeReview.handle(({ pr }) => `#${pr} is fine`),
    ]);
    const task = await client.submit('investigate', { pr: 42 });
    expect(await client.result(task)).toEqual({ log: ['#42 is fine', '#43 is fine'] });
    expect(await client.request('worker', 'investigate', { pr: 7 })).toEqual({ log: ['#7 is fine', '#8 is fine'] });
  });

  it('gives each node its own attempts', async () => {
    const tries = { a: 0, b: 0 };
    const flaky = (name: 'a' | 'b') => () => {
      tries[name] += 1;
      if (tries[name] < 3) throw new Error(`${name} is busy`);
      return { log: [name] };
    };
    const graph = new StateGraph(State)
      .addNode('first', flaky('a'))
      .addNode('second', flaky('b'))
      .addEdge(START, 'first')
      .addEdge('first', 'second')
      .compile();
    await start('worker', graphCapability('flaky', graph, { retry: { max_attempts: 3, base_ms: 10 } }));
    expect(await opened.client.result(await opened.client.submit('flaky', {}))).toMatchObject({ log: ['a', 'b'] });
  });

  it('waits for approvals without holding a slot, and repeats no finished node', async () => {
    const { client } = opened;
    const runs: string[] = [];
    const graph = new StateGraph(State)
      .addNode('prepare', () => {
        runs.push('prepare');
        return { log: ['prepared'] };
      })
      .addNode('publish', ({ pr }) => {
        runs.push('publish');
        const version = interrupt(`Publish #${pr}? Which version?`);
        const announce = interrupt({ question: 'Announce it?' }, { responseSchema: z.boolean() });
        return { log: [`published ${version}, announced: ${announce}`] };
      })
      .addEdge(START, 'prepare')
      .addEdge('prepare', 'publish')
      .addEdge('publish', END)
      .compile();
    const other = capability('other').handle(() => 'done meanwhile');
    await start('worker', [graphCapability('ship', graph), other]);
    const task = await client.submit('ship', { pr: 42 });
    expect(await questions(task)).toEqual([expect.stringMatching(/^Publish #42\? Which version\? \([0-9a-f]{8}\)$/)]);
    expect(await client.result(await client.submit('other'))).toBe('done meanwhile');
    expect(await client.approve(task, { note: '1.2 "final" 🐎' })).toBe(true);
    const [second] = await eventually(
      () => questions(task),
      ([key]) => key?.includes('Announce') === true,
    );
    expect(second).toMatch(/^{"question":"Announce it\?"} \(/);
    expect(await client.approve(task, { key: second, data: false })).toBe(true);
    expect(await client.result(task)).toEqual({
      pr: 42,
      log: ['prepared', 'published 1.2 "final" 🐎, announced: false'],
    });
    // The node also runs after each answer, to compare its questions.
    expect(runs).toEqual(['prepare', ...Array(6).fill('publish')]);
    expect((await client.task(task.id))?.failed_attempts ?? 0).toBe(0);
  });

  it('asks several questions concurrently, and resumes with each answer', async () => {
    const { client } = opened;
    const asks = (what: string) => () => ({ log: [`${what}: ${interrupt(what)}`] });
    const lawyer = new StateGraph(State).addNode('inner', asks('law')).addEdge(START, 'inner').compile();
    const graph = new StateGraph(State)
      .addNode('law', lawyer)
      .addNode('cost', asks('cost'))
      .addEdge(START, 'law')
      .addEdge(START, 'cost')
      .compile();
    await start('worker', graphCapability('check', graph));
    const task = await client.submit('check', { pr: 1 });
    const both = await eventually(
      () => questions(task),
      (keys) => keys.length === 2,
    );
    const [cost, law] = [...both].sort();
    await client.approve(task, { key: cost!, note: 'cheap' });
    await eventually(
      () => questions(task),
      (keys) => keys.length === 1,
    );
    await client.approve(task, { key: law! });
    expect((await client.result(task)) as { log: string[] }).toMatchObject({
      log: expect.arrayContaining(['law: true', 'cost: cheap']),
    });
  });

  it('resumes elsewhere after the last step when its agent stops, without a failed attempt', async () => {
    const { client } = opened;
    const runs: string[] = [];
    let release = (): void => undefined;
    const held = new Promise<void>((resolve) => {
      release = resolve;
    });
    const node = (name: string) => async () => {
      runs.push(name);
      if (name === 'one') await held;
      return { log: [name] };
    };
    const graph = new StateGraph(State)
      .addNode('one', node('one'))
      .addNode('two', node('two'))
      .addEdge(START, 'one')
      .addEdge('one', 'two')
      .compile();
    const first = await start('first', graphCapability('steps', graph));
    const task = await client.submit('steps', { pr: 1 });
    await eventually(
      () => runs,
      (all) => all.length === 1,
    );
    const stopped = first.stop();
    release();
    await stopped;
    expect(runs).toEqual(['one']);
    await start('second', graphCapability('steps', graph));
    expect(await client.result(task)).toEqual({ pr: 1, log: ['one', 'two'] });
    expect(runs).toEqual(['one', 'two']);
    expect((await client.task(task.id))?.failed_attempts ?? 0).toBe(0);
  });

  it('retries only the failed node', async () => {
    const { client } = opened;
    const runs: string[] = [];
    const graph = new StateGraph(State)
      .addNode('one', () => {
        runs.push('one');
        return { log: ['one'] };
      })
      .addNode('two', () => {
        runs.push('two');
        if (runs.length < 3) throw new Error('busy');
        return { log: ['two'] };
      })
      .addEdge(START, 'one')
      .addEdge('one', 'two')
      .compile();
    const retry = { base_ms: 10 };
    await start('worker', graphCapability('steps', graph, { retry }));
    expect(await client.result(await client.submit('steps', { pr: 1 }))).toEqual({ pr: 1, log: ['one', 'two'] });
    expect(runs).toEqual(['one', 'two', 'two']);
  });

  it('keeps the result of a finished graph although its attempt could not be completed', async () => {
    const { client } = opened;
    let runs = 0;
    const graph = new StateGraph(State)
      .addNode('one', () => ({ log: [`run ${++runs}`] }))
      .addEdge(START, 'one')
      .compile();
    const steps = graphCapability('steps', graph, { retry: { base_ms: 10 } });
    let attempts = 0;
    const invoke: typeof steps.invoke = async (input, context) => {
      const state = await steps.invoke(input, context);
      if (++attempts === 1) throw new Error('It died after the last step.');
      return state;
    };
    await start('worker', { ...steps, invoke });
    const task = await client.submit('steps', { pr: 1 });
    const { status, output: result, error } = await client.outcome(task);
    expect({ status, result, error }).toEqual({ status: 'completed', result: { pr: 1, log: ['run 1'] } });
  });

  it('rejects a task that another version of the graph started, and explains what to do', async () => {
    const { client } = opened;
    const graph = new StateGraph(State)
      .addNode('wait', () => ({ log: [String(interrupt('Go on?'))] }))
      .addEdge(START, 'wait')
      .compile();
    const first = await start('first', graphCapability('steps', graph));
    const task = await client.submit('steps', { pr: 1 }, { retry: { max_attempts: 1 } });
    await questions(task);
    await first.stop();
    await start('second', graphCapability('steps', graph, { version: '2' }));
    await client.approve(task);
    const { error } = await client.outcome(task);
    expect(error).toMatchObject({
      code: 'GRAPH_CHANGED',
      message: expect.stringContaining('started by graph steps, version 1, but this agent has graph steps, version 2'),
    });
  });

  it('fails a graph that loops endlessly, without a retry', async () => {
    const { client } = opened;
    const graph = new StateGraph(State)
      .addNode('round', () => ({ log: ['round'] }))
      .addEdge(START, 'round')
      .addEdge('round', 'round')
      .compile();
    await start('worker', graphCapability('circle', graph, { config: { recursionLimit: 5 } }));
    const outcome = await client.outcome(await client.submit('circle', { pr: 1 }));
    expect(outcome).toMatchObject({ status: 'dead', error: { message: expect.stringContaining('Recursion limit') } });
    expect((await client.task(outcome.id))?.attempt).toBe(1);
  });
}

it('rejects graphs that interrupt before or after a node, since no question would be asked', () => {
  const graph = new StateGraph(State)
    .addNode('deploy', () => ({}))
    .addEdge(START, 'deploy')
    .compile({ interruptBefore: ['deploy'] });
  expect(() => graphCapability('ship', graph)).toThrow('Call interrupt() in a node instead');
});
