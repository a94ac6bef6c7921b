// Exposed capabilities as the official A2A client sees them, on an in-memory fleet.
import { EventEmitter, once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { ListTasksRequest } from '@a2a-js/sdk';
import { z } from 'zod';
import type { Role } from '../../../../src/core/access/contract.js';
import { Unauthenticated } from '../../../../src/core/access/errors.js';
import type { Authenticator } from '../../../../src/core/access/store.js';
import { agent, type Client, capability, connect, workflow } from '../../../../src/index.js';
import { eventually } from '../../../support/eventually.js';
import { type Caller, serving } from '../../../support/http.js';
import { HttpAgent } from '../../../support/http-agent.js';
import { a2aClient, collect, ref, say, send, summary, valuesOf } from './client.js';

const expose = ['a2a'] as const;
const gates = new EventEmitter();
let reviews = 0;

const offers = [
  capability('review', { expose, description: 'Reviews a diff.', input: z.object({ diff: z.string() }) }).handle(
    ({ diff }) => ({ number: ++reviews, lines: diff.split('\n').length }),
  ),
  capability('guarded', { expose, untrusted: 'ask' }).handle(() => 'ran'),
  capability('hidden').handle(() => 'secret'),
  capability('burn', { expose }).handle(() => {
    throw Object.assign(new Error('db.internal refused'), { code: 'BURNED', retryable: false });
  }),
  capability('hang', { expose }).handle((_, { signal }) => once(signal, 'abort')),
  capability('write', { expose, retry: { max_attempts: 2 } }).handle(async (_, context) => {
    const passed = once(gates, `attempt ${context.attempt}`);
    await context.emit(context.attempt === 1 ? 'wrong' : 'right');
    await passed;
    if (context.attempt === 1) throw new Error('Again.');
    await context.emit({ page: 1 });
    await context.artifact('a b.txt', 'content');
    return 'done';
  }),
  capability('book', { expose }).handle(async (_, context) => [
    await context.askCaller('city', 'Where to?'),
    await context.askCaller('nights', 'How long?', { schema: z.object({ nights: z.int() }) }),
  ]),
  capability('draft', { expose }).handle(async (_, context) => {
    for (const word of ['a ', 'short ', 'draft']) await context.emit(word);
    return context.askCaller('ok', 'Send it?', { schema: z.string().refine((text) => text === 'yes', 'must be yes') });
  }),
  capability('misdirect', { expose }).handle((_, context) => context.handOff('strict', { reason: 'internal' })),
  capability('strict', { input: z.object({ account: z.int() }) }).handle(() => 'ran'),
  capability('hurry', { expose }).handle(
    async (_, context) => (await context.askCaller('now', 'Now?', { expiresMs: 50 })) ?? 'no answer',
  ),
  workflow(capability('tidy', { expose }), async (_, { context }) => [
    (await context.askCaller('keep', 'Keep the files?', { expiresMs: 2000 })) ?? 'no answer',
    await context.askCaller('delete', 'Delete the files?'),
  ]),
  workflow(capability('race', { expose }), async (_, flow) => {
    const { context } = flow;
    const size = await Promise.race([
      context.askCaller('size', 'Which size?', { schema: z.int() }),
      flow.event('size'),
    ]);
    return [size, await context.askCaller('color', 'Which color?')];
  }),
  capability('delegate', { expose }).handle((_, context) =>
    context.subtask('book', 'book').catch(({ cause }) => cause.code),
  ),
  capability('pass', { expose }).handle((_, context) => context.handOff('book', { reason: 'travel' })),
  workflow(capability('deploy', { expose }), async (_, flow) => {
    const isApproved = await flow.approval('go', { question: 'Deploy to db.internal?' });
    await flow.event('built');
    return [isApproved, await flow.context.askCaller('note', 'Any note?')];
  }),
];

/** A key is '<role>.<id>'. */
const revoked = new Set<string>();
const authenticator: Authenticator = {
  async authenticate({ headers }) {
    const [, role, id] = /^Bearer (\w+)\.(\w+)$/.exec(String(headers.authorization)) ?? [];
    if (id === undefined || revoked.has(id)) throw Unauthenticated('the key is unknown');
    return { kind: 'key', id, roles: [role as Role] };
  },
};

const blobs = mkdtempSync(join(tmpdir(), 'muster-a2a-'));
let client: Client;
let http: Caller;
let running: { stop(): Promise<unknown> };
beforeAll(async () => {
  const settings = { MUSTER_LOG_LEVEL: 'silent', MUSTER_BLOBS: pathToFileURL(blobs).href, MUSTER_API_RATE: 0 };
  client = await connect({ memory: true, settings });
  running = await agent('worker', offers, { concurrency: 20 }).start(client);
  http = await serving(client, { authenticator });
});
afterAll(async () => {
  await http.stop();
  await running.stop();
  await client.close();
  rmSync(blobs, { recursive: true });
});

const as = (who: string, name: string) => a2aClient(http.api.url, name, `guest.${who}`);
const NOW = { returnImmediately: true };
const code = (envelopeCode: number) => ({ envelopeCode });
const [INVALID, NOT_FOUND, NOT_CANCELABLE, NO_PUSH, UNSUPPORTED] = [-32602, -32001, -32002, -32003, -32004].map(
  code,
) as [object, object, object, object, object];
const rpc = (name: string, key: string, method: string, params: object, version = '1.0') =>
  http.ask(`POST /a2a/${name}`, {
    body: { jsonrpc: '2.0', id: 1, method, params },
    headers: { authorization: `Bearer ${key}`, 'a2a-version': version },
  });

describe('exposure', () => {
  it('describes an exposed capability to anyone', async () => {
    const { body } = await http.ask('GET /a2a/review/.well-known/agent-card.json');
    expect(body).toMatchObject({
      description: 'Reviews a diff.',
      supportedInterfaces: ['1.0', '0.3'].map((protocolVersion) => ({
        url: `${http.api.url}/a2a/review`,
        protocolBinding: 'JSONRPC',
        protocolVersion,
      })),
      defaultInputModes: ['application/json', 'text/plain'],
      capabilities: { streaming: true, extensions: [{ params: { input: { required: ['diff'] } } }] },
    });
  });

  it('names the endpoint as the caller reaches it through proxies', async () => {
    const headers = {
      'x-forwarded-proto': 'https, http',
      'x-forwarded-host': 'agents.example, inner.example',
      'x-forwarded-prefix': '/fleet/',
    };
    const card = `${http.api.url}/a2a/review/.well-known/agent-card.json`;
    const response = await fetch(card, { headers });
    expect(await response.text()).toContain('"url":"https://agents.example/fleet/a2a/review"');
    // Otherwise one caller could choose where others send their tokens.
    expect(response.headers.get('cache-control')).toBe('private, max-age=60');
    expect(await (await fetch(card)).text()).not.toContain('agents.example');
  });

  it.each(['hidden', 'unknown'])('offers nothing of the capability %s', async (name) => {
    const message = { messageId: 'm', role: 'ROLE_USER', parts: [{ text: 'a' }] };
    expect((await http.ask(`GET /a2a/${name}/.well-known/agent-card.json`)).body.code).toBe('NOT_EXPOSED');
    expect((await rpc(name, 'guest.ann', 'SendMessage', { message })).body.code).toBe('NOT_EXPOSED');
  });

  it.each([
    ['none', 401, 401],
    ['viewer.v', 403, 403],
    ['guest.g', 200, 404],
    ['operator.o', 200, 404],
  ])('answers the key %s with %d and %d', async (key, ...expected) => {
    const file = await http.ask('GET /a2a/review/tasks/x/artifacts/y', { headers: { authorization: `Bearer ${key}` } });
    expect([(await rpc('review', key, 'ListTasks', {})).status, file.status]).toEqual(expected);
  });

  it('shows a task only to its caller, and only at its capability', async () => {
    const ann = await as('ann', 'book');
    const { id } = await send(ann, 'a');
    const own = await client.submit('hang', {});
    for (const [stranger, task] of [
      [await as('eve', 'book'), id],
      [await as('ann', 'review'), id],
      [await as('ann', 'hang'), own.id],
    ] as const) {
      await expect(stranger.getTask(ref(task))).rejects.toMatchObject(NOT_FOUND);
      await expect(stranger.cancelTask(ref(task))).rejects.toMatchObject(NOT_FOUND);
      await expect(collect(stranger.resubscribeTask(ref(task)))).rejects.toMatchObject(NOT_FOUND);
      await expect(send(stranger, 'Oslo', { taskId: task })).rejects.toMatchObject(NOT_FOUND);
      expect((await stranger.listTasks(ListTasksRequest.fromJSON({}))).tasks).toEqual([]);
    }
    expect(summary(await ann.getTask(ref(id))).state).toBe('INPUT_REQUIRED');
    await client.cancel(own);
  });
});

describe('messages', () => {
  it('runs a message once per caller, as untrusted work', async () => {
    const [bob, cy] = [await as('bob', 'review'), await as('cy', 'review')];
    const [task, again] = await Promise.all([bob, bob].map((one) => send(one, 'a\nb', { messageId: 'm1' })));
    expect(summary(task!)).toEqual({ state: 'COMPLETED', result: [{ number: reviews, lines: 2 }] });
    expect(again).toEqual(task);
    expect(task!.history).toMatchObject([{ messageId: 'm1', contextId: task!.contextId }]);
    expect(JSON.parse((await client.instance.ports.tasks.body(task!.id))!).untrusted.source).toBe('a2a:key:bob');
    expect((await send(cy, 'a\nb', { messageId: 'm1' })).id).not.toBe(task!.id);
    await expect(send(bob, 'other', { messageId: 'm1' })).rejects.toMatchObject(INVALID);
  });

  it('refuses what it cannot run with the errors of the protocol, and starts nothing', async () => {
    const dan = await as('dan', 'review');
    await expect(send(dan, [{ data: { diff: 1 } }])).rejects.toThrow('diff must be string');
    await expect(send(dan, [{ url: 'https://files.example/a' }])).rejects.toMatchObject(code(-32005));
    for (const message of [{ messageId: '' }, { parts: [] }, { parts: [{}] }, { role: 'ROLE_AGENT' }])
      await expect(send(dan, 'a', message)).rejects.toMatchObject(INVALID);
    for (const part of [null, { text: { a: 1 } }, { raw: 5 }]) {
      const message = { messageId: 'm', role: 'ROLE_USER', parts: [part] };
      expect((await rpc('review', 'guest.dan', 'SendMessage', { message })).body.error.code).toBe(-32602);
    }
    const push = { url: 'https://hooks.example' };
    await expect(send(dan, 'a', {}, { taskPushNotificationConfig: push })).rejects.toMatchObject(NO_PUSH);
    expect((await rpc('review', 'guest.dan', 'CreateTaskPushNotificationConfig', push)).body.error.code).toBe(-32003);
    expect((await rpc('review', 'guest.dan', 'message/send', {}, '0.2')).body.error.code).toBe(-32009);
    expect((await rpc('review', 'guest.dan', 'Unknown', {})).body.error.code).toBe(-32601);
    expect((await dan.listTasks(ListTasksRequest.fromJSON({}))).totalSize).toBe(0);
  });

  it('reports a failure without its message', async () => {
    const task = await send(await as('ann', 'burn'), 'a');
    expect(summary(task)).toEqual({ state: 'FAILED', says: expect.stringContaining('BURNED') });
    expect(JSON.stringify(task)).not.toContain('db.internal');
  });

  it('says nothing about the capability that a task was handed off to', async () => {
    const task = await send(await as('ann', 'misdirect'), 'a');
    expect(summary(task)).toEqual({ state: 'REJECTED', says: 'INVALID_INPUT: The task failed.' });
  });

  it('cancels a task, and tells its subscribers', async () => {
    const [fay, review] = [await as('fay', 'hang'), await as('fay', 'review')];
    const { id } = await send(fay, 'a', {}, NOW);
    const followed = await collect(fay.resubscribeTask(ref(id)), () => fay.cancelTask(ref(id)));
    expect(summary(followed).state).toBe('CANCELED');
    await expect(collect(fay.resubscribeTask(ref(id)))).rejects.toMatchObject(UNSUPPORTED);
    await expect(review.cancelTask(ref((await send(review, 'a')).id))).rejects.toMatchObject(NOT_CANCELABLE);
  });

  it('streams chunks, withdraws those of a failed attempt, and ends with the result and the files', async () => {
    const ann = await as('ann', 'write');
    const task = await collect(ann.sendMessageStream(say('a')), (soFar) => {
      const [text] = (summary(soFar).stream ?? []) as unknown[];
      gates.emit(text === 'wrong' ? 'attempt 1' : text === 'right' ? 'attempt 2' : 'none');
    });
    const url = `${http.api.url}/a2a/write/tasks/${task.id}/artifacts/a%20b.txt`;
    const expected = { state: 'COMPLETED', stream: ['right', { page: 1 }], result: ['done'], 'file:a b.txt': [url] };
    expect(summary(task)).toEqual(expected);
    expect(summary(await ann.getTask(ref(task.id)))).toEqual(expected);
    const download = (who: string) => fetch(url, { headers: { authorization: `Bearer guest.${who}` } });
    expect([await (await download('ann')).text(), (await download('eve')).status]).toEqual(['content', 404]);
  });

  it('lists tasks by context and state, in pages', async () => {
    const gus = await as('gus', 'book');
    const ids: string[] = [];
    for (const contextId of ['a', 'a', 'a', 'b']) ids.push((await send(gus, 'x', { contextId })).id);
    await gus.cancelTask(ref(ids[0]!));
    const list = (filter: object) => gus.listTasks(ListTasksRequest.fromJSON(filter));
    const first = await list({ contextId: 'a', pageSize: 2 });
    const second = await list({ contextId: 'a', pageSize: 2, pageToken: first.nextPageToken });
    expect([...first.tasks, ...second.tasks].map(({ id }) => id)).toEqual([ids[0], ids[2], ids[1]]);
    expect([first.totalSize, second.nextPageToken]).toEqual([3, '']);
    expect((await list({ status: 'TASK_STATE_INPUT_REQUIRED' })).totalSize).toBe(3);
    expect((await list({ statusTimestampAfter: '2999-01-01T00:00:00Z' })).totalSize).toBe(0);
    await expect(list({ pageSize: 101 })).rejects.toMatchObject(INVALID);
  });

  it('limits the streams of a guest, and ends them when its key is revoked', async () => {
    const hal = await as('hal', 'hang');
    const { id } = await send(hal, 'a', {}, NOW);
    const streams = Array.from({ length: 50 }, () => hal.resubscribeTask(ref(id)));
    await Promise.all(streams.map((stream) => stream.next()));
    await expect(send(hal, 'a')).rejects.toThrow('OVERLOADED');
    revoked.add('hal');
    const drain = async (stream: AsyncIterable<unknown>) => {
      for await (const _ of stream);
    };
    for (const stream of streams) await expect(drain(stream)).rejects.toThrow('interrupted');
    await client.cancel(id);
  });
});

describe('questions', () => {
  it('asks the caller, and takes each answer once', async () => {
    const ann = await as('ann', 'book');
    const { id: taskId, ...asked } = await collect(ann.sendMessageStream(say('a trip')));
    expect(summary({ id: taskId, ...asked })).toEqual({ state: 'INPUT_REQUIRED', says: 'Where to?' });
    await eventually(
      () => client.task(taskId),
      (task) => task?.status === 'suspended',
    );
    await expect(send(ann, 'Oslo', { taskId, contextId: 'other' })).rejects.toMatchObject(INVALID);
    for (const _ of [1, 2])
      expect(summary(await send(ann, 'Oslo', { taskId, messageId: 'city' })).says).toBe('How long?');
    await expect(send(ann, [{ data: { nights: 'two' } }], { taskId })).rejects.toMatchObject(INVALID);
    const task = await send(ann, [{ data: { nights: 2 } }], { taskId });
    expect(summary(task)).toEqual({ state: 'COMPLETED', result: [['Oslo', { nights: 2 }]] });
    const history = task.history.map(({ parts }) => valuesOf(parts)[0]);
    expect(history).toEqual(['a trip', 'Where to?', 'Oslo', 'How long?', { nights: 2 }]);
    expect((await ann.getTask({ ...ref(taskId), historyLength: 1 })).history).toEqual(task.history.slice(-1));
    await expect(send(ann, 'more', { taskId })).rejects.toMatchObject(UNSUPPORTED);
  });

  it('shows the text that leads up to a question', async () => {
    const ann = await as('ann', 'draft');
    const expected = { state: 'INPUT_REQUIRED', says: 'Send it?', stream: ['a short draft'] };
    expect(summary(await send(ann, 'a'))).toEqual(expected);
    expect(summary(await collect(ann.sendMessageStream(say('a'))))).toEqual(expected);
  });

  it('tells the caller why the handler rejected its answer', async () => {
    const ann = await as('ann', 'draft');
    const task = await send(ann, 'no', { taskId: (await send(ann, 'a')).id });
    expect(summary(task)).toMatchObject({ state: 'REJECTED', says: expect.stringContaining('must be yes') });
  });

  it('never lets the caller decide an approval or send another event', async () => {
    const ann = await as('ann', 'deploy');
    const { id: taskId } = await send(ann, 'a', {}, NOW);
    const waitsFor = async (target: string) => {
      await eventually(
        () => client.task(taskId),
        (task) => task!.waiting_for.includes(target),
      );
      await expect(send(ann, [{ data: { approved: true } }], { taskId })).rejects.toMatchObject(UNSUPPORTED);
      return summary(await ann.getTask(ref(taskId)));
    };
    expect(await waitsFor('#approval:go')).toEqual({
      state: 'WORKING',
      says: 'The task is waiting for the approval of an operator.',
    });
    await client.refuse(taskId, { reason: 'no' });
    expect(await waitsFor('#event:built')).toEqual({ state: 'WORKING' });
    await client.workflows.send(taskId, 'built');
    expect(summary(await collect(ann.resubscribeTask(ref(taskId)))).says).toBe('Any note?');
    expect(summary(await send(ann, 'none', { taskId })).result).toEqual([[false, 'none']]);
  });

  it('leaves the approval of untrusted work to an operator', async () => {
    const ann = await as('ann', 'guarded');
    const task = await collect(ann.sendMessageStream(say('a')), async (soFar) => {
      if (summary(soFar).says !== 'The task is waiting for the approval of an operator.') return;
      await expect(send(ann, 'yes', { taskId: soFar.id })).rejects.toMatchObject(UNSUPPORTED);
      await client.refuse(soFar.id, { reason: 'no' });
    });
    expect(summary(task).state).toBe('REJECTED');
  });

  it('continues without an answer that has expired', async () => {
    const ann = await as('ann', 'hurry');
    const { id } = await send(ann, 'a', {}, NOW);
    expect(await client.result(id)).toBe('no answer');
  });

  it('does not take a late answer for that of the next question', async () => {
    const ann = await as('ann', 'tidy');
    const ids = (await Promise.all([1, 2, 3].map(() => send(ann, 'a', {}, NOW)))).map(({ id }) => id);
    for (const id of ids)
      await eventually(
        () => client.task(id),
        (task) => task!.waiting_for.includes('#event:caller:delete'),
      );
    const [late, read, listed] = ids as [string, string, string];
    const answer = async (taskId: string, text: string) => summary(await send(ann, text, { taskId })).result;
    // A list that leaves out a task does not show its question.
    await ann.listTasks(ListTasksRequest.fromJSON({ status: 'TASK_STATE_COMPLETED' }));
    await expect(answer(late, 'yes')).rejects.toThrow('The task now asks: Delete the files?');
    expect(await answer(late, 'no')).toEqual([['no answer', 'no']]);
    await ann.getTask(ref(read));
    expect(await answer(read, 'no')).toEqual([['no answer', 'no']]);
    await ann.listTasks(ListTasksRequest.fromJSON({}));
    expect(await answer(listed, 'no')).toEqual([['no answer', 'no']]);
  });

  it('gives the answer to the next question after one has lost a race', async () => {
    const ann = await as('ann', 'race');
    const { id: taskId } = await send(ann, 'a');
    await client.workflows.send(taskId, 'size', 3);
    await eventually(
      async () => summary(await ann.getTask(ref(taskId))).says,
      (says) => says === 'Which color?',
    );
    expect(summary(await send(ann, 'red', { taskId })).result).toEqual([[3, 'red']]);
  });

  it('asks after a handoff', async () => {
    expect(summary(await send(await as('ann', 'pass'), 'a')).says).toBe('Where to?');
  });

  it('refuses a question that nobody would see', async () => {
    expect(summary(await send(await as('ann', 'delegate'), 'a')).result).toEqual(['NOT_SUPPORTED']);
    expect((await client.outcome(await client.submit('book', {}))).error?.code).toBe('NOT_SUPPORTED');
  });

  it('passes on the question of an HTTP agent', async () => {
    const open = await serving(client);
    try {
      const remote = new HttpAgent(open.api.url, 'remote');
      await remote.register([], { capabilities: [{ name: 'quiz', expose }] });
      await eventually(
        () => http.ask('GET /a2a/quiz/.well-known/agent-card.json'),
        ({ status }) => status === 200,
      );
      const ann = await as('ann', 'quiz');
      const asked = send(ann, 'a');
      const { id, token } = await remote.one();
      const steps = [{ kind: 'event', name: 'caller:age', question: { text: 'Age?', schema: { type: 'integer' } } }];
      const turn = (turn: number, mode: string) =>
        remote.post(`/agents/remote/tasks/${id}/steps`, { token, turn, steps, mode });
      expect((await turn(1, 'poll')).status).toBe(200);
      expect(summary(await asked).says).toBe('Age?');
      await send(ann, '7', { taskId: id }, NOW);
      expect((await turn(2, 'wait')).text).toContain('"output":7');
    } finally {
      await open.stop();
    }
  });
});
