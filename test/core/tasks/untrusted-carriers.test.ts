// The mark passes through everything that carries data between tasks, whichever client a handler uses.
import { AsyncLocalStorage } from 'node:async_hooks';
import { emptyCheckpoint } from '@langchain/langgraph-checkpoint';
import type { Client } from '../../../src/app/client/client.js';
import type { Context } from '../../../src/core/worker/attempt/context.js';
import { capability } from '../../../src/core/worker/capability.js';
import { workflow } from '../../../src/core/workflows/flow/workflow.js';
import { MusterSaver } from '../../../src/integrations/langgraph/saver.js';
import { Fleet } from '../../support/either-fleet.js';
import { eventually } from '../../support/eventually.js';
import { type Caller, serving } from '../../support/http.js';

interface Carrier {
  /** Stores text under `id`, which is the id of the writing task. Returns what a reader needs. */
  readonly write: (client: Client, id: string, context: Context) => Promise<unknown>;
  readonly read: readonly ((client: Client, ref: string, own: Client) => Promise<unknown>)[];
  readonly paths?: readonly string[];
}

const SESSIONS = 'collaboration/sessions/REF';
const inSession = (write: (client: Client, id: string) => Promise<unknown>): Carrier => ({
  write: (client, id) => write(client, id).then(() => id),
  read: [
    (client, id) => client.sessions.get(id),
    (client, id) => client.sessions.at(id).read(),
    (client, id) => client.sessions.at(id).findings(),
    (client, id) => client.sessions.at(id).actions(),
  ],
  paths: [SESSIONS, `${SESSIONS}/findings`, `${SESSIONS}/actions`],
});
const inWorkflow = (write: (client: Client, id: string) => Promise<unknown>): Carrier => ({
  write: (client, id) => write(client, `w${id}`).then(() => `w${id}`),
  read: [(client, id) => client.workflows.getState(id), (client, id) => client.workflows.steps(id)],
  paths: ['workflows/REF', 'workflows/REF/steps'],
});
const checkpoint = (client: Client, configurable: object) =>
  new MusterSaver(client).put({ configurable }, emptyCheckpoint(), { source: 'input', step: -1, parents: {} }, {});

let fleet: Fleet;
let http: Caller;
/** Acts without a mark, even inside a handler. */
let asPerson: <T>(act: (client: Client) => Promise<T>) => Promise<T>;
let code: (context: Context) => Promise<unknown>;

/** Runs code in a handler, and resolves to the outcome of its task. */
async function inHandler(own: typeof code) {
  code = own;
  return fleet.client.outcome(await fleet.client.submit('run'));
}

beforeAll(async () => {
  fleet = await Fleet.open('in memory');
  http = await serving(fleet.client);
  const outside = AsyncLocalStorage.snapshot();
  asPerson = (act) => outside(act, fleet.client);
  await fleet.join(
    'ann',
    [
      capability('run').handle(async (_, context) => (await code(context)) ?? null),
      workflow('gather', async (_, flow) => {
        await flow.event('go');
        await flow.update('see', () => ({ seen: true }));
      }),
    ],
    4,
  );
});
afterAll(async () => {
  await http.stop();
  await fleet.close();
});

const CARRIERS: Record<string, Carrier> = {
  'the subject of a thread': {
    write: async (client) => (await client.threads.open('text')).id,
    read: [(client, id) => client.threads.get(id), (client) => client.threads.list({ limit: 1 })],
    paths: ['collaboration/threads/REF'],
  },
  'a message': {
    async write(client) {
      const { id } = await asPerson((person) => person.threads.open('clean'));
      return (await client.threads.send(id, 'text')).thread;
    },
    read: [async (client, id) => (await client.threads.get(id))!.messages()],
    paths: ['collaboration/threads/REF/messages'],
  },
  'the topic of a session': inSession((client, id) => client.sessions.start(id, { topic: 'text' })),
  'a finding': inSession(async (client, id) => {
    await asPerson((person) => person.sessions.start(id));
    await client.sessions.at(id).post({ category: 'observation', content: 'text', confidence: 1 });
  }),
  'a claimed question': inSession(async (client, id) => {
    await asPerson((person) => person.sessions.start(id));
    await client.sessions.at(id).claim('text');
  }),
  'the question of a vote': {
    write: async (client) => (await client.votes.open('text', { voters: ['bob'] })).id,
    read: [(client, id) => client.votes.get(id), (client) => client.votes.list({ limit: 1 })],
    paths: ['collaboration/votes/REF'],
  },
  'a ballot': {
    async write(client) {
      const { id } = await asPerson((person) => person.votes.open('clean', { voters: [client.identity] }));
      await client.votes.cast(id, { choice: 'yes', reason: 'text' });
      return id;
    },
    read: [(client, id) => client.votes.result(id)],
    paths: ['collaboration/votes/REF/result'],
  },
  'a sync point': {
    async write(client, id) {
      await client.coordination.sync(id, { parties: [client.identity, 'ann'], atLeast: 1 });
      return id;
    },
    read: [(client, id, own) => own.coordination.sync(id, { parties: [client.identity, 'ann'], atLeast: 1 })],
  },
  'the first state of a workflow': inWorkflow((client, id) => client.workflows.createWorkflow('own', { id })),
  'a change to the state of a workflow': inWorkflow(async (client, id) => {
    await asPerson((person) => person.workflows.createWorkflow('own', { id }));
    await client.workflows.updateState(id, { note: 'text' });
    await asPerson((person) => person.workflows.updateState(id, { other: 1 }));
  }),
  'the thread of a graph that a script has continued': {
    async write(client, id) {
      const { configurable } = await checkpoint(client, { thread_id: id });
      await asPerson((person) => checkpoint(person, configurable!));
      return id;
    },
    read: [(client, id) => new MusterSaver(client).getTuple({ configurable: { thread_id: id } })],
  },
  'logs and chunks': {
    async write(_, id, context) {
      context.log.info('text');
      await context.emit('text');
      return id;
    },
    read: [(client, id) => client.stream(id).next(), (client, id) => client.artifacts.list(id)],
    paths: ['tasks/REF/logs', 'tasks/REF/chunks', 'tasks/REF/artifacts'],
  },
};

it.each(Object.entries(CARRIERS))('passes through %s, and only if the writer is marked', async (_, carrier) => {
  for (const source of [undefined, 'wéb']) {
    const writer = await inHandler(async (context) => {
      if (source !== undefined) await context.markUntrusted(source);
      return carrier.write(fleet.client, context.id, context);
    });
    const expected = source && { source, read_by: 'run', via: [writer.id] };
    expect(writer.error).toBeUndefined();
    const ref = String(writer.output);
    for (const read of carrier.read) {
      const reader = await inHandler(async (context) => void (await read(fleet.client, ref, context.client)));
      expect([String(read), reader.error, reader.untrusted]).toEqual([String(read), undefined, expected]);
    }
    for (const path of carrier.paths ?? []) {
      const asked = `GET /api/v1/${path.replace('REF', ref)}`;
      const { status, headers } = await http.ask(asked, { headers: { 'muster-agent': 'bob' } });
      expect([path, status, JSON.parse(headers.get('muster-untrusted') ?? 'null')]).toEqual([
        path,
        200,
        expected ?? null,
      ]);
    }
  }
});

it('passes through the error in a tree, and the question of an approval', async () => {
  const failed = await inHandler(async (context) => {
    await context.markUntrusted('web');
    throw Object.assign(new Error('text'), { retryable: false });
  });
  const reader = await inHandler(async ({ client }) => void (await client.tree(failed.id)));
  expect(reader.untrusted?.via).toEqual([failed.id]);

  code = (context) => context.markUntrusted('web').then(() => context.approval('go', { question: 'text' }));
  const asking = await fleet.client.submit('run');
  await fleet.untilState('suspended', asking);
  expect((await inHandler(async ({ client }) => void (await client.approvals()))).untrusted?.via).toEqual([asking.id]);
  await fleet.client.cancel(asking);
});

it('passes through a handoff, its thread, and the reason for declining it', async () => {
  for (const marked of ['asker', 'decliner']) {
    code = async (context) => {
      if (marked === 'asker') await context.markUntrusted('web');
      return context.handOff('other', { ask: true, agent: 'ann', reason: 'text' });
    };
    const asking = code;
    const task = await fleet.client.submit('run');
    await fleet.untilState('suspended', task);
    const [thread] = await fleet.client.threads.list({ task: task.id });
    const source = marked === 'asker' ? 'web' : undefined;
    expect((await thread!.messages())[0]!.untrusted?.source).toBe(source);
    const decliner = await inHandler(async (context) => {
      const [handoff] = await context.client.handoffs.list(task);
      const before = context.untrusted?.source ?? null;
      await context.markUntrusted('web');
      code = asking;
      await context.client.handoffs.decline(handoff!.id, 'text');
      return before;
    });
    expect(decliner.output).toBe(source ?? null);
    expect((await fleet.client.outcome(task)).untrusted?.source).toBe('web');
  }
});

it('reaches a workflow that updates a marked state, and a handler that waits for a marked vote', async () => {
  const task = await fleet.client.submit('gather');
  await eventually(() => fleet.client.workflows.getState(task), Boolean);
  const { id, output } = await inHandler(async (context) => {
    await context.markUntrusted('web');
    await context.client.workflows.updateState(task, { note: 'text' });
    const vote = await context.client.votes.open('text', { voters: ['ann'] });
    await context.client.votes.cast(vote, { choice: 'yes' });
    return vote.id;
  });
  await fleet.client.workflows.send(task, 'go');
  expect((await fleet.client.outcome(task)).untrusted?.via).toEqual([id]);
  expect((await inHandler((context) => context.vote(String(output)))).untrusted?.via).toEqual([id]);
});

it('is on what an HTTP agent writes for the task that it names', async () => {
  const { id } = await inHandler((context) => context.markUntrusted('web'));
  const open = (task: string) =>
    http.ask('POST /api/v1/collaboration/threads', { body: { subject: 'text' }, headers: { 'muster-task': task } });
  expect((await open(id)).body.untrusted).toEqual({ source: 'web', read_by: expect.any(String), via: [id] });
  expect((await open('unknown')).body.code).toBe('INVALID_INPUT');
});

it('marks each call of a listener separately, even if a marked handler has registered it', async () => {
  const { client } = fleet;
  const marks = new Map<string, unknown>();
  const act = async (name: unknown): Promise<undefined> => {
    const { untrusted } = (await client.task(await client.submit('unoffered')))!;
    marks.set(String(name), untrusted?.source);
  };
  const listeners: { cancel(): unknown }[] = [];
  await inHandler(async (context) => {
    await context.markUntrusted('registrar');
    listeners.push(
      await client.subscribe('news', ({ data }) => act(`event ${data}`)),
      await client.threads.listen(({ text }) => act(`message ${text}`)),
      await client.votes.answer(({ question }) => act(`vote ${question}`)),
    );
  });
  for (const source of ['web', undefined])
    await inHandler(async (context) => {
      if (source !== undefined) await context.markUntrusted(source);
      await context.client.publish('news', String(source));
      await (await context.client.threads.open('news', { with: [client.identity] })).send(String(source));
      await context.client.votes.open(String(source), { voters: [client.identity] });
    });
  const names = ['event', 'message', 'vote'].flatMap((kind) => [`${kind} web`, `${kind} undefined`]);
  await eventually(async () => names.every((name) => marks.has(name)), Boolean);
  expect(names.map((name) => marks.get(name))).toEqual(['web', undefined, 'web', undefined, 'web', undefined]);
  for (const listener of listeners) await listener.cancel();
});
