// The contract for HTTP agents, tested with plain fetch, both in memory and on real servers.

import type { EventName, EventRecord } from '../../src/app/catalog.js';
import type { Client } from '../../src/app/client/client.js';
import { taskQueue } from '../../src/base/bus/topology.js';
import type { AgentRecord } from '../../src/core/registry/contract.js';
import { HttpClaims } from '../../src/interfaces/http-agents/claims.js';
import { eventually } from '../support/eventually.js';
import { type Answered, type Caller, serving } from '../support/http.js';
import { HttpAgent } from '../support/http-agent.js';

export interface HttpWorld {
  readonly client: Client;
  close(): Promise<void>;
}

/** The normal heartbeat interval, which is long enough that no agent is lost on a busy machine. */
const USUAL_MS = 30_000;
/** Short enough for missed heartbeats to be detected within the test. */
const SHORT_MS = 2500;

jest.setTimeout(180_000);

export function testHttpAgents(open: (heartbeatMs: number) => Promise<HttpWorld>): void {
  let opened: { readonly w: HttpWorld; readonly http: Caller; readonly heartbeatMs: number };
  let w: HttpWorld;
  let http: Caller;
  let agent: HttpAgent;
  const events: EventRecord[] = [];
  const seen = <N extends EventName>(name: N) =>
    events.filter(({ event }) => event === name) as unknown as EventRecord<N>[];

  const begin = async (heartbeatMs: number): Promise<void> => {
    w = await open(heartbeatMs);
    w.client.instance.emitter.on((record) => void events.push(record));
    http = await serving(w.client);
    opened = { w, http, heartbeatMs };
  };
  const end = async (): Promise<void> => {
    await http.stop();
    await w.close();
  };
  beforeAll(() => begin(USUAL_MS));
  beforeEach(async () => {
    events.length = 0;
    agent = await joined('ann', ['mill', 'bake']);
  });
  // The next test must not see this test's tasks or agents.
  afterEach(async () => {
    const left = await w.client.tasks({ states: ['ready', 'dispatched', 'running', 'retrying'], limit: 100 });
    for (const { id } of left) await w.client.cancel(id);
    for (const id of ['ann', 'bob']) await http.ask(`DELETE /agents/${id}`);
  });
  afterAll(end);

  async function joined(id: string, capabilities: string[], more: object = {}): Promise<HttpAgent> {
    const made = new HttpAgent(http.api.url, id);
    const answered = await made.register(capabilities, more);
    expect(answered.status).toBe(201);
    return made;
  }
  const stored = async (id: string) => (await w.client.task(id))!;

  it('registers, is discoverable, runs a task and leaves', async () => {
    const [found] = await w.client.agents({ capabilities: ['mill'] });
    expect(found!.agent).toMatchObject({ agent_id: 'ann', kind: 'http', status: 'active' });
    const task = await w.client.submit('mill', { of: 'oats' }, { timeoutMs: 60_000 });
    const held = await agent.one();
    expect(held).toMatchObject({
      id: task.id,
      run: task.id,
      key: '',
      capability: 'mill',
      priority: 'P2',
      attempt: 1,
      max_attempts: 3,
      parameters: { of: 'oats' },
      timeout_seconds: 60,
    });
    expect(await stored(task.id)).toMatchObject({ status: 'running', agent: found!.agent.instance });
    expect((await agent.say('progress', held, { fraction: 0.5, note: 'half' })).status).toBe(204);
    expect((await agent.say('extend', held, { seconds: 120 })).status).toBe(204);
    expect(await stored(task.id)).toMatchObject({ progress: { fraction: 0.5, note: 'half' } });
    expect((await agent.say('complete', held, { output: { flour: 1 } })).status).toBe(204);
    expect(await w.client.result(task)).toEqual({ flour: 1 });
    expect((await http.ask('DELETE /agents/ann')).status).toBe(204);
    expect((await agent.beat()).body).toMatchObject({ status: 404, code: 'AGENT_NOT_FOUND' });
    expect(seen('task.started')).toMatchObject([{ task: task.id, agent: 'ann', attempt: 1 }]);
    expect(seen('task.completed')).toMatchObject([{ task: task.id, agent: 'ann', attempt: 1 }]);
    expect(seen('agent.left')).toMatchObject([{ agent: 'ann', reason: 'stopped' }]);
  });

  it('claims the most urgent tasks first, optionally several at a time, and only of the requested capabilities', async () => {
    const submitted = [];
    for (const priority of ['P3', 'P2', 'P1', 'P0'] as const)
      submitted.push(await w.client.submit('mill', { priority }, { priority }));
    const bread = await w.client.submit('bake', {}, { priority: 'P0' });
    const all = [];
    // A dispatched task reaches its queue shortly afterwards.
    while (all.length < 4) all.push(...(await agent.claim({ max: 10, capabilities: ['mill'] })));
    expect(all.map(({ id }) => id).sort()).toEqual(submitted.map(({ id }) => id).sort());
    expect(await stored(bread.id)).toMatchObject({ attempt: 0 });
    expect((await agent.one()).id).toBe(bread.id);
    const refused = await agent.post('/agents/ann/claim', { holding: [], capabilities: ['fly'] });
    expect(refused.body).toMatchObject({ code: 'INVALID_INPUT' });
  });

  it('claims P0 tasks before a backlog', async () => {
    const backlog = await Promise.all(Array.from({ length: 20 }, (_, i) => w.client.submit('mill', { i })));
    const [first] = await agent.claim();
    const urgent = await w.client.submit('mill', {}, { priority: 'P0' });
    await eventually(
      () => w.client.task(urgent.id),
      (task) => task?.status === 'dispatched',
    );
    const queue = taskQueue(w.client.instance.config.MUSTER_PREFIX, 'mill', 0);
    await eventually(
      () => w.client.instance.ports.bus.inspect(queue),
      (found) => found?.messages === 1,
      { withinMs: 30_000 },
    );
    expect((await agent.one()).id).toBe(urgent.id);
    expect(backlog.map(({ id }) => id)).toContain(first!.id);
  });

  it('long-polls, and is woken by the first task', async () => {
    const waiting = agent.claim({ wait_seconds: 60 });
    const task = await w.client.submit('mill', {});
    expect((await waiting).map(({ id }) => id)).toEqual([task.id]);
    expect(await agent.claim({ wait_seconds: 0 })).toEqual([]);
  });

  it('fails an attempt, and the task is retried or dies according to its policy', async () => {
    const task = await w.client.submit('mill', {}, { retry: { max_attempts: 2, base_ms: 20 } });
    const error = { code: 'WET', message: 'The oats are wet.' };
    expect((await agent.say('fail', await agent.one(), { error })).status).toBe(204);
    expect((await agent.say('fail', await agent.one(), { error })).status).toBe(204);
    expect(await w.client.outcome(task)).toMatchObject({ status: 'dead', reason: 'attempts_exhausted', error });
    const other = await w.client.submit('mill', {});
    await agent.say('fail', await agent.one(), { error: { code: 'NO_OATS', message: 'None.' }, retryable: false });
    expect(await w.client.outcome(other)).toMatchObject({ status: 'dead', reason: 'not_retryable' });
    const { letters } = w.client.instance.ports;
    await eventually(
      () => letters.count(),
      (count) => count === 2,
      { withinMs: 30_000 },
    );
    for await (const page of letters.all())
      for (const { agent: by, capability } of page)
        expect({ by, capability }).toEqual({ by: expect.stringMatching(/^http:ann-/), capability: 'mill' });
  });

  it('defers a task and returns a task without using an attempt', async () => {
    const task = await w.client.submit('mill', {});
    const error = { code: 'CIRCUIT_OPEN', message: 'The mill stands.' };
    await agent.say('fail', await agent.one(), { error, retry_after_seconds: 0.1 });
    expect(seen('task.put_off')).toMatchObject([{ task: task.id }]);
    const again = await agent.one({ wait_seconds: 20 });
    expect(again.id).toBe(task.id);
    expect((await agent.say('release', again)).status).toBe(204);
    const last = await agent.one();
    expect(last.token).toBeGreaterThan(again.token);
    await agent.say('complete', last);
    expect(await stored(task.id)).toMatchObject({ status: 'completed', failed_attempts: 0, lost_attempts: 0 });
  });

  it("is rejected with a stale token or another agent's token", async () => {
    const bob = await joined('bob', ['mill']);
    await w.client.submit('mill', {});
    const first = await agent.one();
    await agent.say('release', first);
    const second = await bob.one();
    for (const verb of ['progress', 'extend', 'complete', 'fail', 'release']) {
      const more = { progress: { fraction: 1 }, extend: { seconds: 1 }, fail: { error: { code: 'X', message: 'x' } } }[
        verb
      ];
      expect((await agent.say(verb, first, more)).body).toMatchObject({ status: 409, code: 'LEASE_LOST' });
      expect((await agent.say(verb, second, more)).body).toMatchObject({ status: 409, code: 'LEASE_LOST' });
    }
    const path = `GET /agents/ann/tasks/${second.id}/dependencies?token=${second.token}`;
    expect((await http.ask(path)).body).toMatchObject({ status: 409 });
    expect((await agent.say('complete', { ...first, id: 'nobody' })).body).toMatchObject({ code: 'TASK_NOT_FOUND' });
    expect((await bob.say('complete', second, { output: 'by bob' })).status).toBe(204);
    // As if the response had been lost: the repeated request has the same result.
    expect((await bob.say('complete', second, { output: 'again' })).status).toBe(204);
    expect(await w.client.result(second.id)).toBe('by bob');
  });

  it('receives directly addressed tasks, and the results of dependencies', async () => {
    await joined('bob', ['bake']);
    const run = await w.client.run({
      tasks: [
        { key: 'flour', capability: 'mill' },
        { key: 'bread', capability: 'bake', after: ['flour'], assigned_to: 'ann' },
      ],
    });
    await agent.say('complete', await agent.one(), { output: { kilos: 3 } });
    const bread = await agent.one();
    expect(bread.id).toBe(`${run.id}.bread`);
    const path = `GET /agents/ann/tasks/${bread.id}/dependencies?token=${bread.token}`;
    expect((await http.ask(path)).body).toEqual({ flour: { kilos: 3 } });
    await agent.say('complete', bread);
    expect(await w.client.runOutcome(run.id)).toMatchObject({ status: 'completed' });
  });

  it('receives a task that it unknowingly holds again, with the same token', async () => {
    const tasks = await Promise.all([1, 2].map((n) => w.client.submit('mill', { n })));
    const [lost] = await agent.claim();
    // As if the response had been lost.
    agent.holding.clear();
    expect(await agent.claim({ max: 2 })).toMatchObject([
      { id: lost!.id, token: lost!.token, attempt: 1, parameters: lost!.parameters },
    ]);
    const other = await agent.one();
    expect([lost!.id, other.id].sort()).toEqual(tasks.map(({ id }) => id).sort());
  });

  it('that disconnects while polling loses no task', async () => {
    for (let i = 0; i < 30; i++) {
      const gone = new AbortController();
      const polling = fetch(`${http.api.url}/agents/ann/claim`, {
        method: 'POST',
        headers: { 'content-type': 'application/json' },
        body: JSON.stringify({ holding: [], wait_seconds: 30 }),
        signal: gone.signal,
      }).then(
        () => 'answered',
        () => 'gone',
      );
      const submitting = w.client.submit('mill', { i });
      for (let turns = i * 3; turns > 0; turns--) await new Promise(setImmediate);
      gone.abort();
      await polling;
      const { id } = await submitting;
      const held = await agent.one();
      expect(held.id).toBe(id);
      await agent.say('complete', held);
      await w.client.outcome(id);
      expect(await stored(id)).toMatchObject({ status: 'completed', failed_attempts: 0, lost_attempts: 0 });
    }
  });

  it('has one open claim: the newest replaces the others, which are notified', async () => {
    const answers: Answered[] = [];
    const open = Array.from({ length: 5 }, async () => {
      answers.push(await agent.post('/agents/ann/claim', { holding: [], wait_seconds: 50 }));
    });
    await eventually(
      () => answers.length,
      (count) => count === 4,
      { withinMs: 30_000 },
    );
    for (const { body } of answers) expect(body).toMatchObject({ status: 409, code: 'CLAIM_REPLACED' });
    const task = await w.client.submit('mill', {});
    await Promise.all(open);
    expect(answers[4]!.body.tasks).toMatchObject([{ id: task.id, attempt: 1 }]);
  });

  it('whose claim is replaced while a task arrives gets the task through the newer claim', async () => {
    for (let i = 0; i < 20; i++) {
      const first = agent.post('/agents/ann/claim', { holding: [], wait_seconds: 30 });
      const { id } = await w.client.submit('mill', { i });
      for (let turns = i * 3; turns > 0; turns--) await new Promise(setImmediate);
      const second = agent.post('/agents/ann/claim', { holding: [], wait_seconds: 30 });
      // Either request may have reached the API first.
      const told = (await Promise.all([first, second])).flatMap(({ body }) => body.tasks ?? []);
      expect(new Set(told.map((task) => `${task.id} ${task.attempt}`))).toEqual(new Set([`${id} 1`]));
      await agent.say('complete', told[0]);
      await w.client.outcome(id);
      expect(await stored(id)).toMatchObject({ status: 'completed', failed_attempts: 0, lost_attempts: 0 });
    }
  });

  it('that restarts gets its old tasks as new attempts, but keeps them if it only updates its card', async () => {
    const task = await w.client.submit('mill', {});
    const held = await agent.one();
    const { instance } = (await w.client.agents({ capabilities: ['mill'] }))[0]!.agent;
    expect((await agent.register(['mill', 'knead'], { instance })).body.instance).toBe(instance);
    expect((await agent.beat()).body).toMatchObject({ lost: [] });
    expect((await agent.register(['mill'])).body.instance).not.toBe(instance);
    agent.holding.clear();
    const again = await agent.one({ wait_seconds: 60 });
    expect(again).toMatchObject({ id: task.id, attempt: 2 });
    expect((await agent.say('complete', held)).body).toMatchObject({ code: 'LEASE_LOST' });
    expect((await agent.say('complete', again)).status).toBe(204);
  });

  it("that is replaced by a process with the same id is notified, and neither can complete the other's tasks", async () => {
    const first = (await agent.register(['mill'])).body.instance;
    const open = agent.post('/agents/ann/claim', { holding: [], wait_seconds: 60, instance: first });
    const second = (await agent.register(['mill'])).body.instance;
    const task = await w.client.submit('mill', {});
    const held = await agent.one({ instance: second });
    const replaced = { status: 409, code: 'AGENT_REPLACED' };
    expect((await open).body).toMatchObject(replaced);
    const claim = { holding: [], wait_seconds: 0, instance: first };
    expect((await agent.post('/agents/ann/claim', claim)).body).toMatchObject(replaced);
    expect((await agent.post('/agents/ann/heartbeat', { instance: first })).body).toMatchObject(replaced);
    const said = await agent.say('complete', held, { output: 'first', instance: first });
    expect(said.body).toMatchObject({ status: 409, code: 'LEASE_LOST' });
    expect((await agent.say('complete', held, { output: 'second', instance: second })).status).toBe(204);
    const guessed = await agent.say('complete', { ...held, token: 1 }, { output: 'guessed' });
    expect(guessed.body).toMatchObject({ status: 409, code: 'LEASE_LOST' });
    expect((await agent.say('complete', held, { output: 'again', instance: second })).status).toBe(204);
    expect(await w.client.result(task)).toBe('second');
  });

  /** Through an API that has a stale record of the agent. */
  const claimAs = (known: AgentRecord, instance: string) =>
    new HttpClaims(w.client.instance, opened.heartbeatMs * 3).claim(
      known,
      { instance, max: 1, waitMs: 60_000, holding: [] },
      new AbortController().signal,
    );

  it('that was just replaced receives nothing, and the tasks that it took are returned intact', async () => {
    const first = (await agent.register(['mill'])).body.instance;
    // As for a request that looked the agent up before it was replaced.
    const [stale] = await w.client.agents({ capabilities: ['mill'] });
    const second = (await agent.register(['mill'])).body.instance;
    const task = await w.client.submit('mill', {});
    await expect(claimAs(stale!.agent, first)).rejects.toMatchObject({ code: 'AGENT_REPLACED' });
    const held = await agent.one({ instance: second });
    expect(held.id).toBe(task.id);
    expect(await stored(task.id)).toMatchObject({ lost_attempts: 0, failed_attempts: 0 });
  });

  it('that was just replaced does not get an unacknowledged task again', async () => {
    const first = (await agent.register(['mill'])).body.instance;
    const [stale] = await w.client.agents({ capabilities: ['mill'] });
    const task = await w.client.submit('mill', {});
    await agent.one({ instance: first });
    agent.holding.clear();
    const second = (await agent.register(['mill'])).body.instance;
    await expect(claimAs(stale!.agent, first)).rejects.toMatchObject({ code: 'AGENT_REPLACED' });
    expect(await agent.one({ instance: second })).toMatchObject({ id: task.id, attempt: 2 });
  });

  it('learns that it has lost a task', async () => {
    const task = await w.client.submit('mill', {});
    const held = await agent.one();
    await w.client.cancel(task);
    expect((await agent.beat()).body).toMatchObject({ lost: [task.id] });
    expect((await agent.say('progress', held, { fraction: 1 })).status).toBe(409);
  });

  it('returns its tasks when it leaves', async () => {
    const task = await w.client.submit('mill', {});
    await agent.one();
    const bob = await joined('bob', ['mill']);
    expect((await http.ask('DELETE /agents/ann')).status).toBe(204);
    expect((await bob.one()).id).toBe(task.id);
    expect(await stored(task.id)).toMatchObject({ lost_attempts: 0, failed_attempts: 0 });
  });

  it('receives no tasks of a paused capability, and none while draining', async () => {
    const { agents } = w.client.instance.ports;
    await agents.setPaused('mill', true);
    const task = await w.client.submit('mill', {});
    expect(await agent.claim({ wait_seconds: 0.3 })).toEqual([]);
    const waiting = agent.claim({ wait_seconds: 60 });
    await agents.setPaused('mill', false);
    const [held] = await waiting;
    expect(held!.id).toBe(task.id);
    await agent.say('complete', held!);
    await agents.setDraining('ann', true);
    const next = await w.client.submit('mill', {});
    expect(await agent.claim({ wait_seconds: 0.3 })).toEqual([]);
    await agents.setDraining('ann', false);
    expect((await agent.one()).id).toBe(next.id);
  });

  it('receives externally published tasks, but not unreadable ones', async () => {
    const { ports, config } = w.client.instance;
    const at = { exchange: `${config.MUSTER_PREFIX}.task`, routingKey: 'task.mill.p2' };
    await ports.bus.publish({ ...at, body: Buffer.from('{"capability":"mill","parameters":[') });
    await ports.bus.publish({
      ...at,
      messageId: 'odd-1',
      body: Buffer.from('{"capability":"mill","parameters":{"a":1}}'),
    });
    const held = await agent.one();
    expect(held).toMatchObject({ id: 'odd-1', parameters: { a: 1 } });
    await agent.say('complete', held, { output: 1 });
    expect(await w.client.result('odd-1')).toBe(1);
    expect(seen('message.malformed')).toHaveLength(1);
  });

  it('gets no service if it is not registered', async () => {
    const nobody = new HttpAgent(http.api.url, 'nobody');
    expect((await nobody.beat()).body).toMatchObject({ status: 404, code: 'AGENT_NOT_FOUND' });
    expect((await nobody.post('/agents/nobody/claim', { holding: [] })).body).toMatchObject({
      code: 'AGENT_NOT_FOUND',
    });
    expect((await http.ask('DELETE /agents/nobody')).body).toMatchObject({ code: 'AGENT_NOT_FOUND' });
    expect((await agent.post('/agents/ann/claim', {})).body).toMatchObject({ code: 'INVALID_INPUT' });
    expect((await agent.register(['No Name'])).body).toMatchObject({ code: 'INVALID_INPUT' });
  });

  describe('[describe] with a short heartbeat interval', () => {
    let before: typeof opened;
    beforeAll(async () => {
      before = opened;
      await begin(SHORT_MS);
    });
    afterAll(async () => {
      await end();
      opened = before;
      ({ w, http } = before);
    });

    it('that misses its heartbeats loses its tasks to other agents, and must register again', async () => {
      const task = await w.client.submit('mill', {});
      const held = await agent.one();
      const bob = await joined('bob', ['mill']);
      const again = await bob.one({ wait_seconds: 60 });
      expect(again).toMatchObject({ id: task.id, attempt: 2 });
      expect((await agent.say('complete', held)).body).toMatchObject({ code: 'LEASE_LOST' });
      expect((await agent.beat()).body).toMatchObject({ code: 'AGENT_NOT_FOUND' });
      await bob.say('complete', again, { output: 'bob' });
      expect(await w.client.result(task)).toBe('bob');
      expect(await stored(task.id)).toMatchObject({ failed_attempts: 0, lost_attempts: 1 });
      expect((await agent.register(['mill'])).status).toBe(201);
      expect((await agent.beat()).status).toBe(200);
    });

    it('that is long-polling counts as alive', async () => {
      const [before] = await w.client.agents({ capabilities: ['mill'] });
      expect(await agent.claim({ wait_seconds: (SHORT_MS * 5) / 1000 })).toEqual([]);
      expect((await agent.beat()).status).toBe(200);
      const [after] = await w.client.agents({ capabilities: ['mill'] });
      expect(after!.agent.instance).toBe(before!.agent.instance);
    });
  });
}
