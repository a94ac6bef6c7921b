// The mark of untrusted work, and the guards of capabilities.

import { Readable } from 'node:stream';
import { agent } from '../../../src/app/agent/define.js';
import type { Client } from '../../../src/app/client/client.js';
import { connect } from '../../../src/app/client/connect.js';
import type { TopicEvent } from '../../../src/core/messaging/events/topics.js';
import { chainOf } from '../../../src/core/messaging/requests/chain.js';
import { passedOn, type Untrusted, untrustedFrom } from '../../../src/core/queue/task/untrusted/contract.js';
import { chainText } from '../../../src/core/queue/task/untrusted/rules.js';
import type { Context } from '../../../src/core/worker/attempt/context.js';
import { capability, type Offer } from '../../../src/core/worker/capability.js';
import { workflow } from '../../../src/core/workflows/flow/workflow.js';
import { DeadLetters } from '../../../src/modules/dead-letters/dead-letters.js';
import { eventually } from '../../support/eventually.js';
import { type Caller, serving } from '../../support/http.js';
import { HttpAgent } from '../../support/http-agent.js';

const HOOK = untrustedFrom('webhook:pr');
let client: Client;
/** Submits as a webhook does. */
let outside: Client;
let ran: string[];
let stops: (() => Promise<unknown>)[];

beforeEach(async () => {
  client = await connect({ memory: true, settings: { MUSTER_LOG_LEVEL: 'silent' } });
  outside = client.onBehalfOf({ traceparent: `00-${'a'.repeat(32)}-${'b'.repeat(16)}-01`, untrusted: HOOK });
  [ran, stops] = [[], []];
});
afterEach(async () => {
  for (const stop of stops) await stop();
  await client.close();
});

async function start(id: string, ...offers: Offer[]) {
  const running = await agent(id, offers).start(client);
  stops.push(() => running.stop());
  return running;
}
const deploy = (untrusted?: 'ask' | 'refuse' | 'allow') =>
  capability('deploy', { untrusted }).handle((_, { id }) => ran.push(id) && 'deployed');
const browse = capability('browse').handle(async (_, context) => {
  await context.markUntrusted('web');
  return 'page';
});
/** Waits until a task is suspended for an approval, and resolves to its id. */
const held = async (): Promise<string> => {
  const [first] = await eventually(
    () => client.approvals(),
    (found) => found.length > 0,
  );
  await eventually(
    () => client.task(first!.task),
    (task) => task?.status === 'suspended',
  );
  return first!.task;
};
const markOf = async (task: unknown): Promise<Untrusted | undefined> => (await client.task(String(task)))!.untrusted;

it('bounds the chain, and keeps both of its ends', () => {
  const mark = [...'abcdefghijk'].reduce((before, id) => passedOn(id, before), HOOK);
  expect(chainText(mark)).toBe('"webhook:pr" -> a -> (3 more) -> e -> f -> g -> h -> i -> j -> k');
});

describe('a capability that says nothing about outside work', () => {
  const relay = (name: string, read: (context: Context) => Promise<unknown>) =>
    capability(name).handle(async (_, context) => {
      await read(context);
      return context.subtask('ship', 'deploy');
    });
  const readers = [
    relay('marks', (context) => context.markUntrusted('web')),
    relay('subtask', (context) => context.subtask('page', 'browse')),
    relay('requests', (context) => context.client.request('any', 'browse')),
  ];

  describe.each(['inside', 'outside'])('below a task from %s', (from) => {
    const submitter = () => (from === 'inside' ? client : outside);

    it.each(readers.map(({ name }) => name))('asks after %s, and nobody is asked about the reader', async (name) => {
      await start('ann', ...readers, browse, deploy());
      const top = await submitter().submit(name);
      const id = await held();
      expect([(await client.task(id))!.capability, ran]).toEqual(['deploy', []]);
      await client.approve(id);
      expect([await client.result(top), ran]).toEqual(['deployed', [id]]);
    });

    it('asks after a dependency has read the text', async () => {
      await start('ann', browse, deploy());
      const tasks = [{ capability: 'browse' }, { capability: 'deploy', after: ['browse'] }];
      await submitter().run({ id: 'fix', tasks });
      expect([await held(), ran]).toEqual(['fix.deploy', []]);
    });
  });

  it("runs a trigger's own task, and what its code submits", async () => {
    await start(
      'ann',
      relay('plain', async () => undefined),
      deploy(),
    );
    expect(await client.result(await outside.submit('plain'))).toBe('deployed');
  });

  it("runs such work once it declares 'allow'", async () => {
    await start('ann', ...readers, deploy('allow'));
    expect(await client.result(await client.submit('marks'))).toBe('deployed');
  });

  it('refuses such a request, which cannot wait', async () => {
    const asks = capability('asks').handle(async (_, context) => {
      await context.markUntrusted('web');
      return context.client.request('any', 'deploy').catch((error) => error.message);
    });
    await start('ann', asks, deploy());
    expect([await client.result(await client.submit('asks')), ran]).toEqual([
      expect.stringContaining("untrusted: 'allow'"),
      [],
    ]);
  });
});

describe('a guard', () => {
  it('holds a task that was submitted while no agent ran, shows its chain, and runs it after the approval', async () => {
    const triage = capability('triage').handle((_, context) => context.subtask('ship', 'deploy'));
    const top = await outside.submit('triage');
    await start('ann', triage, deploy('ask'));
    const id = await held();
    const http = await serving(client);
    stops.push(() => http.stop());
    const chain = `"webhook:pr" -> ${top.id}`;
    expect((await http.ask(`GET /api/v1/tasks/${id}/why`)).body.sentence).toContain(chain);
    expect((await http.ask('GET /api/v1/approvals/inbox')).body.items[0].questions).toMatchObject([
      { kind: 'untrusted', question: `Run 'deploy' on untrusted work from "webhook:pr" -> triage?` },
    ]);
    expect(ran).toEqual([]);
    expect(await client.approve(id)).toBe(true);
    expect(await client.result(top)).toBe('deployed');
  });

  it('accepts no approval from an agent, and none that was given for something else', async () => {
    const approver = capability('approver').handle(async (input, context) => {
      const { id, key } = input as { id: string; key?: string };
      return context.client.approve(id, { key, by: 'eve' }).catch((error) => error.code);
    });
    await start('ann', deploy('ask'), approver);
    const { id } = await outside.submit('deploy', {}, { requiresApproval: true, risk: 0 });
    await client.approve(id);
    await held();
    for (const input of [{ id }, { id, key: '#untrusted:deploy' }])
      expect(await client.result(await client.submit('approver', input))).toBe('FORBIDDEN');
    // Autonomy rules approve only what has a risk.
    expect((await client.approvals())[0]!.risks).toBeUndefined();
    expect(ran).toEqual([]);
  });

  it('binds the agents of the capability that do not declare it', async () => {
    await start('new', deploy('ask'));
    await start('old', deploy());
    await outside.submit('deploy', {}, { assignedTo: 'old' });
    await held();
    expect(ran).toEqual([]);
  });

  it('outlasts a restart of the only agent that declares it, which can also lift it', async () => {
    await (await start('new', deploy('ask'))).stop();
    await (await start('other', deploy())).stop();
    await start('old', deploy());
    await expect(outside.request('any', 'deploy')).rejects.toMatchObject({ code: 'UNTRUSTED_REFUSED' });
    await outside.submit('deploy');
    await held();
    expect(ran).toEqual([]);
    await start('new', deploy());
    expect(await client.result(await outside.submit('deploy'))).toBe('deployed');
  });

  it('asks again after a handoff to another guarded capability', async () => {
    const review = capability('review', { untrusted: 'ask' }).handle(
      (_, { handOff }) => handOff('deploy', { reason: 'ok' }) as never,
    );
    await start('ann', review, deploy('ask'));
    const task = await outside.submit('review');
    await client.approve(await held());
    await held();
    expect([ran, await client.task(task)]).toMatchObject([[], { capability: 'deploy' }]);
  });

  it('holds a workflow before it receives an untrusted event, and does not hold its compensation', async () => {
    const ship = workflow(capability('ship', { untrusted: 'ask' }), async (_, flow) => {
      await flow.step('book', () => ran.push('book'), { undo: () => void ran.push('unbook') });
      ran.push(String(await flow.event('go')));
      return null;
    });
    await start('ann', ship);
    const task = await client.submit('ship');
    await outside.workflows.send(task, 'go', 'poison');
    await client.refuse(await held(), { reason: 'no' });
    await client.runOutcome(task.id);
    expect(ran).toEqual(['book', 'unbook']);
  });

  it('is not passed by an input that looks like compensation', async () => {
    await start('ann', deploy('ask'));
    await outside.submit('deploy', { $undo: 'ship' });
    await held();
    expect(ran).toEqual([]);
  });

  it('refuses untrusted requests', async () => {
    const relay = capability('relay').handle((_, context) =>
      context.client.request('any', 'deploy').catch((error) => error.code),
    );
    await start('ann', deploy('ask'), relay);
    expect(await outside.request('any', 'relay')).toBe('UNTRUSTED_REFUSED');
    expect(await client.request('any', 'relay')).toBe('deployed');
  });
});

describe('the mark', () => {
  it('reaches a task that joins a run after its dependency has completed', async () => {
    await start('ann', browse, deploy());
    const { tasks } = await client.run({ tasks: [{ capability: 'browse' }] });
    await client.result(tasks[0]!);
    expect(await markOf(await client.submit('deploy', {}, { after: [tasks[0]!] }))).toEqual({
      source: 'web',
      read_by: 'browse',
      via: tasks,
    });
  });

  it('travels with an error, and stays after a replay', async () => {
    const crash = capability('crash').handle((_, context) => {
      if (context.untrusted !== undefined) return context.untrusted.source;
      void context.markUntrusted('web');
      throw Object.assign(new Error('page'), { retryable: false });
    });
    const parent = capability('parent').handle(
      (_, context) => context.subtask('read', 'crash').catch(() => null) as never,
    );
    await start('ann', crash, parent);
    const { untrusted } = await client.outcome(await client.submit('parent'));
    const id = untrusted!.via![0]!;
    expect(JSON.parse((await client.instance.ports.tasks.body(id))!).untrusted).toEqual({
      source: 'web',
      read_by: 'crash',
    });
    await client.instance.taskCommands.redrive({
      id,
      body: JSON.stringify({ id, capability: 'crash', parameters: {} }),
    });
    expect(await client.result(id)).toBe('web');
  });

  it('stays on a dead letter that was handed over and is imported into another installation', async () => {
    const triage = capability('triage').handle(async (_, context) => {
      await context.markUntrusted('web');
      return context.handOff('deploy', { reason: 'ok' }) as never;
    });
    await start('ann', triage, deploy('refuse'));
    await client.outcome(await client.submit('triage'));
    const lines: string[] = [];
    await (await DeadLetters.of(client.instance)).export({}, (line) => void lines.push(`${JSON.stringify(line)}\n`));
    await stops.pop()!();
    await client.close();
    client = await connect({ memory: true, settings: { MUSTER_LOG_LEVEL: 'silent' } });
    await start('ann', deploy('ask'));
    const letters = await DeadLetters.of(client.instance);
    expect(await letters.import(Readable.from(lines))).toMatchObject({ imported: 1 });
    await letters.replay({ filter: {} });
    expect([await markOf(await held()), ran]).toEqual([{ source: 'web', read_by: 'triage' }, []]);
  });

  it('is copied into the history, which may outlast the task store', async () => {
    await start(
      'ann',
      workflow('read', (_, flow) => flow.step('get', () => flow.context.markUntrusted('web'))),
    );
    const task = await client.submit('read');
    await client.result(task);
    const log = await client.instance.ports.workflows.log(task.id, 0, 10);
    expect(log.map(({ text }) => JSON.parse(text).untrusted)).toContainEqual({
      source: 'web',
      read_by: expect.any(String),
    });
  });

  it.each(['stream', 'logs', 'artifacts'] as const)(
    'reaches a handler that reads the %s of a task',
    async (channel) => {
      const write = capability('write').handle(async (isFromOutside, context) => {
        if (isFromOutside === true) await context.markUntrusted('web');
        context.log.info('page');
        await context.emit('page');
        await context.artifact('page.txt', 'page');
        return null;
      });
      const read = capability('read').handle(async (id, context) => {
        if (channel === 'artifacts') await context.client.artifacts.get(String(id), 'page.txt');
        else await context.client[channel](String(id)).next();
        return context.untrusted?.source ?? null;
      });
      await start('ann', write, read);
      const sources = [];
      for (const isFromOutside of [false, true]) {
        const task = await client.submit('write', isFromOutside);
        await client.result(task);
        sources.push(await client.result(await client.submit('read', task.id)));
      }
      expect(sources).toEqual([null, 'web']);
    },
  );

  it('is not shed through a schedule or a trigger', async () => {
    const task = { capability: 'deploy' };
    const schedule = { name: 'nightly', every_ms: 3_600_000, task };
    const trigger = { name: 'news', when: { topic: 'news.#' }, task };
    await client.schedules.add(schedule);
    for (const call of [
      () => outside.schedules.add(schedule, { replace: true }),
      () => outside.schedules.run('nightly'),
      () => outside.schedules.resume('nightly'),
      () => outside.triggers.set(trigger),
      () => outside.triggers.resume('news'),
    ])
      await expect(call()).rejects.toMatchObject({ code: 'FORBIDDEN', message: expect.stringContaining('webhook:pr') });
  });

  it('is on the events that a marked handler publishes', async () => {
    const heard: TopicEvent[] = [];
    await client.subscribe('news.#', (event) => void heard.push(event));
    await start(
      'ann',
      capability('tell').handle((_, context) => context.client.publish('news.pr', 1).then(() => null)),
    );
    const { id } = await outside.submit('tell');
    await eventually(() => heard.length, Boolean);
    expect(heard[0]!.untrusted).toEqual({ ...HOOK, via: [id] });
  });

  it('keeps an untrusted input out of a trusted debounced task', async () => {
    const options = { unique: { key: 'pr', debounceMs: 60_000 } };
    const ids = [];
    for (const from of [client, outside, outside, client]) ids.push((await from.submit('deploy', {}, options)).id);
    expect(ids).toEqual([ids[0], ids[1], ids[1], ids[0]]);
    expect([await markOf(ids[0]), await markOf(ids[1])]).toEqual([undefined, HOOK]);
  });
});

describe('an HTTP agent', () => {
  let http: Caller;
  let bob: HttpAgent;
  beforeEach(async () => {
    http = await serving(client);
    stops.push(() => http.stop());
    bob = new HttpAgent(http.api.url, 'bob');
    await bob.register([], { capabilities: [{ name: 'deploy', untrusted: 'ask' }] });
  });

  it('gets a marked task only after the approval, and marks what it submits for it', async () => {
    const { id } = await outside.submit('deploy');
    const claimed = bob.one();
    await client.approve(await held());
    expect(await claimed).toMatchObject({ id, untrusted: HOOK });
    const child = await http.ask('POST /api/v1/tasks', { body: { capability: 'other', parent: id } });
    expect(await markOf(child.body.id)).toEqual({ ...HOOK, via: [id] });
  });

  it("cannot approve on behalf of untrusted work, even with an operator's access", async () => {
    const { id } = await outside.submit('deploy');
    const claimed = bob.one();
    await held();
    const headers = { 'muster-chain': chainOf({}, HOOK) };
    expect((await http.ask(`POST /api/v1/tasks/${id}/approve`, { headers, body: {} })).body.code).toBe('FORBIDDEN');
    await client.approve(id);
    await claimed;
  });

  it('is suspended before a step gives it an untrusted result', async () => {
    await start('ann', browse);
    await client.submit('deploy');
    const { id, token } = await bob.one();
    const turn = async (number: number, steps: object[]) =>
      (
        await bob.post(`/agents/bob/tasks/${id}/steps`, {
          token,
          turn: number,
          steps,
          mode: steps.length > 0 ? 'wait' : 'poll',
        })
      ).body;
    await turn(1, []);
    const response = await turn(2, [{ kind: 'task', name: '#task:read', task: { capability: 'browse' } }]);
    expect(response).toEqual({
      ended: 'suspended',
      untrusted: { source: 'web', read_by: 'deploy', via: [expect.any(String)] },
    });
  });
});
