// The mark follows the asynchronous context of a handler, and marked work can perform no operator action.

import { agent } from '../../../src/app/agent/define.js';
import type { Client } from '../../../src/app/client/client.js';
import { connect } from '../../../src/app/client/connect.js';
import { chainOf } from '../../../src/core/messaging/requests/chain.js';
import type { Context } from '../../../src/core/worker/attempt/context.js';
import { capability } from '../../../src/core/worker/capability.js';
import { ROUTES } from '../../../src/interfaces/api/routes.js';
import { serving } from '../../support/http.js';

const OPTIONS = { memory: true, settings: { MUSTER_LOG_LEVEL: 'silent' } } as const;
let client: Client;
let stops: (() => Promise<unknown>)[];
let handlers: ((context: Context) => Promise<unknown>)[];

beforeEach(async () => {
  client = await connect(OPTIONS);
  handlers = [];
  const run = capability('run').handle(async (index, context) => (await handlers[Number(index)]!(context)) ?? null);
  const ann = await agent('ann', run, { concurrency: 8 }).start(client);
  stops = [() => client.close(), () => ann.stop()];
});
afterEach(async () => {
  for (const stop of stops.reverse()) await stop();
});

const start = (code: (context: Context) => Promise<unknown>) => client.submit('run', handlers.push(code) - 1);
const startMarked = (code: (context: Context) => Promise<unknown>) =>
  start((context) => context.markUntrusted('web').then(() => code(context)));
const whileMarked = async <T>(code: (context: Context) => Promise<T>) =>
  (await client.result(await startMarked(code))) as T;
const sourceOf = async (task: unknown, from = client) => (await from.task(String(task)))!.untrusted?.source;
const codeOf = (call: () => unknown): Promise<unknown> =>
  (async () => call())().then(
    () => 'done',
    (error) => error.code,
  );
function gate() {
  let open = (): void => undefined;
  const opened = new Promise<void>((resolve) => {
    open = resolve;
  });
  return { open, opened };
}

describe('a client other than context.client', () => {
  it('passes on the mark of the handler, and nothing else of its lineage', async () => {
    const top = await startMarked(async () => {
      const { tasks } = await client.run({ tasks: [{ capability: 'other' }] });
      return [(await client.submit('other')).id, ...tasks];
    });
    for (const id of (await client.result(top)) as string[]) {
      const { untrusted, parent } = (await client.task(id))!;
      expect([untrusted, parent]).toEqual([{ source: 'web', read_by: expect.any(String), via: [top.id] }, undefined]);
    }
  });

  it('does so in the handler of a request, whose response is marked by what the client reads', async () => {
    const page = await startMarked(async () => 'page');
    const index = handlers.push(async () => client.result(page).then(() => client.submit('other').then(String))) - 1;
    const { result, untrusted } = await client.ask('ann', 'run', index);
    expect([untrusted?.source, await sourceOf(result)]).toEqual(['web', 'web']);
  });

  it('keeps untrusted data from a guarded handler', async () => {
    const page = await startMarked(async () => 'page');
    const seen: unknown[] = [];
    const guarded = capability('guarded', { untrusted: 'refuse' }).handle(async () =>
      seen.push(await client.result(page)),
    );
    const bob = await agent('bob', guarded).start(client);
    stops.push(() => bob.stop());
    expect([(await client.outcome(await client.submit('guarded'))).error?.code, seen]).toEqual([
      'UNTRUSTED_REFUSED',
      [],
    ]);
  });

  it('tells concurrent handlers apart', async () => {
    const { open, opened } = gate();
    let waiting = 0;
    const submit = async () => {
      if (++waiting === 6) open();
      await opened;
      return (await client.submit('other')).id;
    };
    const tasks = await Promise.all([0, 1, 2, 3, 4, 5].map((i) => (i % 2 === 0 ? startMarked : start)(submit)));
    const sources = await Promise.all(tasks.map(async (task) => sourceOf(await client.result(task))));
    expect(sources).toEqual(['web', undefined, 'web', undefined, 'web', undefined]);
  });

  it('is marked in code that outlives the handler, and in the listeners of its signal', async () => {
    const [later, listening, aborted] = [gate(), gate(), gate()];
    const submitted: Promise<unknown>[] = [];
    await whileMarked(async () => void submitted.push(later.opened.then(() => client.submit('other'))));
    later.open();
    const task = await startMarked(({ signal }) => {
      signal.addEventListener('abort', () => submitted.push(client.submit('other')) && aborted.open());
      listening.open();
      return aborted.opened;
    });
    await listening.opened;
    await client.cancel(task);
    await aborted.opened;
    expect(await Promise.all(submitted.map(async (each) => sourceOf(await each)))).toEqual(['web', 'web']);
  });

  it('leaves unmarked the connection, agent and API that a marked handler starts', async () => {
    let second!: Client;
    const [own, url] = await whileMarked(async () => {
      second = await connect(OPTIONS);
      const relay = capability('relay').handle(async () => (await second.submit('other')).id);
      const [bob, http] = [await agent('bob', relay).start(second), await serving(second)];
      stops.push(
        () => second.close(),
        () => bob.stop(),
        () => http.stop(),
      );
      return [(await second.submit('other')).id, http.api.url];
    });
    const headers = { 'content-type': 'application/json' };
    const posted = await fetch(`${url}/api/v1/tasks`, { method: 'POST', headers, body: '{"capability":"relay"}' });
    const { id } = (await posted.json()) as { id: string };
    const later = [id, await second.result(id), await second.request('bob', 'relay')];
    expect(await Promise.all([own, ...later].map((task) => sourceOf(task, second)))).toEqual([
      'web',
      undefined,
      undefined,
      undefined,
    ]);
  });
});

describe('marked work', () => {
  /** Every other method of the SDK must be refused. List a new method here only if it is no operator action. */
  const OPEN: Readonly<Record<string, string>> = {
    client: `onBehalfOf submit run result outcome stream logs streamToken streamResponse runOutcome approvals costs task
      tasks getReadyTasks tree runState agents request ask gather broadcast publish subscribe breaker close transaction
      history`,
    schedules: 'get list moments',
    limits: 'get list',
    deadLetters: 'list',
    locks: 'acquire get list',
    threads: 'open get list unread listen send read close',
    conversations: 'list get',
    artifacts: 'list get read bytes',
    triggers: 'get list',
    notifications: 'list',
    autonomy: 'shares rules routing',
    releases: 'list get',
    workflows: 'createWorkflow getState list steps step updateState checkpoint send post postOrStart',
    coordination: 'sync split merge',
    budgets: 'get',
    tenants: 'get list',
    handoffs: 'list accept decline closeExpired give ask',
    votes: 'open cast get answer result list waiting',
    sessions: 'start join get list at',
    session: 'read update replace claim ask release post validate findings propose actions finish complete',
  };
  const membersOf = (object: object) => Object.entries(Object.getOwnPropertyDescriptors(Object.getPrototypeOf(object)));

  it.each(['its own', 'another'])('is refused every operator action of the SDK through %s client', async (which) => {
    const other = await client.submit('other');
    const codes = await whileMarked(async (context) => {
      const used = which === 'its own' ? context.client : client;
      const features = membersOf(used)
        .filter(
          ([name, { get }]) => get !== undefined && !['identity', 'instance', 'callerContext', 'direct'].includes(name),
        )
        .map(([name]): [string, object] => [name, used[name as keyof Client] as object]);
      const found: Record<string, unknown> = {};
      for (const [name, object] of [['client', used], ['session', used.sessions.at('s')], ...features] as const)
        for (const [method, { value }] of membersOf(object))
          if (typeof value === 'function' && method !== 'constructor' && !OPEN[name]?.split(/\s+/).includes(method))
            found[`${name}.${method}`] = await codeOf(() => Reflect.get(object, method).call(object, other.id));
      return found;
    });
    expect(Object.keys(codes)).toEqual(expect.arrayContaining(['client.approve', 'limits.set', 'session.approve']));
    expect(Object.entries(codes).filter(([, code]) => code !== 'FORBIDDEN')).toEqual([]);
    expect(await client.cancel(other)).toMatchObject({ cancelled: true });
  });

  it.each(['muster-chain', 'muster-task'])('is refused every operator action over HTTP with %s', async (header) => {
    const http = await serving(client);
    stops.push(() => http.stop());
    const marked = await startMarked(async () => null);
    await client.result(marked);
    const other = await client.submit('other');
    const headers = { [header]: header === 'muster-task' ? marked.id : chainOf({}, { source: 'web' }) };
    const routes = ROUTES.filter(({ role }) => role === 'operator' || role === 'admin');
    expect(routes.length).toBeGreaterThan(40);
    for (const { id, method, path } of routes) {
      const { status, body } = await http.ask(`${method} ${path.replace(/\{\w+\}/g, other.id)}`, { headers });
      expect([id, status, body.detail]).toEqual([id, 403, expect.stringContaining('untrusted work from "web"')]);
    }
    const body = { parent: marked.id };
    expect((await http.ask(`POST /api/v1/tasks/${other.id}/approve`, { body })).status).toBe(403);
  });

  it('may cancel what it has started, and nothing else', async () => {
    const foreign = await client.run({ tasks: [{ capability: 'other' }] });
    const shared = await client.submit('other', {}, { unique: { key: 'k' } });
    const codes = await whileMarked(async (context) => {
      const found: unknown[] = [];
      for (const used of [context.client, client]) {
        found.push(await codeOf(async () => used.cancel(await used.submit('other'), { tree: true })));
        found.push(await codeOf(async () => used.cancelRun(await used.run({ tasks: [{ capability: 'other' }] }))));
        await used.submit('other', {}, { after: foreign.tasks });
        found.push(await codeOf(() => used.cancelRun(foreign)));
      }
      const again = await client.submit('other', {}, { unique: { key: 'k' } });
      return [...found, again.id, await codeOf(() => client.cancel(again))];
    });
    expect(codes).toEqual(['done', 'done', 'FORBIDDEN', 'done', 'done', 'FORBIDDEN', shared.id, 'FORBIDDEN']);
  });

  it("cannot end an operator's pause by changing the status of a workflow", async () => {
    await client.workflows.createWorkflow('own', { id: 'w' });
    await client.workflows.pause('w');
    const resume = () => client.workflows.updateState('w', {}, { status: 'running' });
    expect(await whileMarked(() => codeOf(resume))).toBe('FORBIDDEN');
    expect((await resume()).status).toBe('running');
  });
});
