// Runs the Python programs that docs/integrations/protocol.md quotes, with Debian's pika.
import { z } from 'zod';
import { capability } from '../../src/index.js';
import { eventually } from '../support/eventually.js';
import { describeUnless, itUnless } from '../support/skip.js';
import { Foreign, missing } from './foreign.js';

jest.setTimeout(180_000);

const describeIf = describeUnless(missing('pika'));
const shout = capability('shout', { input: z.looseObject({ text: z.string() }) }).handle(({ text }, { agent }) => ({
  text: text.toUpperCase(),
  by: agent,
}));
const json = JSON.stringify;

describeIf('a Python program', () => {
  let foreign: Foreign;
  beforeEach(async () => {
    foreign = await Foreign.deployed();
  });
  afterEach(() => foreign.close());

  /** The outcome of an external task, once the store has it. */
  const outcomeOf = async (id: string) => {
    await eventually(
      () => foreign.client.task(id),
      (task) => task !== undefined,
      { withinMs: 60_000 },
    );
    return foreign.client.outcome(id);
  };

  it('publishes a task that an SDK agent runs', async () => {
    await foreign.join('sdk', shout);
    const { code, out: id } = await foreign.run('publish_task.py', ['shout', json({ text: 'hello' }), 'p0']);
    expect(code).toBe(0);
    expect(await outcomeOf(id)).toMatchObject({ status: 'completed', output: { text: 'HELLO', by: 'sdk' } });
    expect(await foreign.client.task(id)).toMatchObject({ priority: 'P0', attempt: 1 });
  });

  it.each(['structured', 'binary'])('publishes a task as a CloudEvent, %s', async (mode) => {
    await foreign.join('sdk', shout);
    const { out: id } = await foreign.run('publish_cloudevent.py', [mode, 'shout', json({ text: 'event' })]);
    expect(await outcomeOf(id)).toMatchObject({ id, status: 'completed', output: { text: 'EVENT', by: 'sdk' } });
  });

  it('publishes a task to one agent', async () => {
    for (const id of ['ann', 'bob']) await foreign.join(id, shout);
    for (const by of ['bob', 'ann']) {
      const { out: id } = await foreign.run('publish_to_agent.py', [`for-${by}`, by, 'shout', json({ text: 'you' })]);
      expect(await outcomeOf(id)).toMatchObject({ id: `for-${by}`, output: { text: 'YOU', by } });
    }
  });

  it('publishes a task under the id that its caller chose', async () => {
    await foreign.join('sdk', shout);
    const task = ['shout', json({ text: 'once' })];
    await foreign.run('publish_task.py', task, '', { TASK_ID: 'plain' });
    await foreign.run('publish_cloudevent.py', ['binary', ...task], '', { TASK_ID: 'event' });
    for (const id of ['plain', 'event']) expect(await outcomeOf(id)).toMatchObject({ status: 'completed' });
  });

  itUnless(missing('aio-pika'))('receives the outcome of its task, each time that it publishes it', async () => {
    await foreign.join('sdk', shout);
    for (let n = 0; n < 2; n++) {
      const { code, out } = await foreign.run('await_outcome.py', ['asked', 'shout', json({ text: 'back' })]);
      expect({ code, ...JSON.parse(out) }).toMatchObject({ code: 0, attempt: 1, output: { text: 'BACK' } });
    }
  });

  it('fails if RabbitMQ returns its message', async () => {
    await foreign.unbindEntrances();
    const returned = { code: 1, out: '', err: expect.stringContaining('RabbitMQ returned') };
    expect(await foreign.run('publish_task.py', ['shout', '{}'])).toEqual(returned);
    expect(await foreign.run('publish_cloudevent.py', ['binary', 'shout', '{}'])).toEqual(returned);
    expect(await foreign.run('publish_to_agent.py', ['lost', 'nobody', 'shout', '{}'])).toEqual(returned);
    expect(await foreign.run('submit_run.py', [], json({ tasks: [{ capability: 'shout' }] }))).toEqual(returned);
  });

  it('publishes a task for an unoffered capability, which is parked until an agent offers it', async () => {
    const { out: id } = await foreign.run('publish_task.py', ['shout', json({ text: 'early' })]);
    await eventually(
      () => foreign.client.task(id),
      (task) => task?.attempt === 0,
    );
    await foreign.join('sdk', shout);
    expect(await outcomeOf(id)).toMatchObject({ status: 'completed', output: { text: 'EARLY' } });
  });

  it('submits a run and receives its tasks; a cyclic run is rejected with the cycle, and nothing is stored', async () => {
    await foreign.join('sdk', shout);
    const task = (key: string, ...after: string[]) => ({ key, capability: 'shout', parameters: { text: key }, after });
    const run = { id: 'good', tasks: [task('a'), task('b', 'a'), task('c', 'a', 'b')] };
    const accepted = await foreign.run('submit_run.py', [], json(run));
    expect(accepted).toMatchObject({ code: 0 });
    expect(JSON.parse(accepted.out)).toEqual({
      status: 'accepted',
      run: 'good',
      tasks: ['good.a', 'good.b', 'good.c'],
    });
    expect(await foreign.client.runOutcome('good')).toMatchObject({ status: 'completed' });

    const cyclic = { id: 'bad', tasks: [task('a', 'c'), task('b', 'a'), task('c', 'b')] };
    const refused = await foreign.run('submit_run.py', [], json(cyclic));
    expect(refused.code).toBe(1);
    const answer = JSON.parse(refused.out) as { status: string; error: { code: string; message: string } };
    expect(answer).toMatchObject({ status: 'refused', error: { code: 'CYCLIC_RUN' } });
    expect(answer.error.message).toMatch(
      /a -> (c -> b|b -> c) -> a|b -> (a -> c|c -> a) -> b|c -> (b -> a|a -> b) -> c/,
    );
    expect(await foreign.client.runState('bad')).toBeUndefined();
  });

  it('publishes an unreadable message, which is dead-lettered with the reason and its original bytes', async () => {
    const bytes = '{"tasks": [{"capability": "shout"';
    const refused = await foreign.run('submit_run.py', [], bytes);
    expect(JSON.parse(refused.out)).toMatchObject({ status: 'refused', error: { code: 'MALFORMED' } });
    const { body, headers } = await foreign.malformed();
    expect(body).toBe(bytes);
    expect(headers).toMatchObject({ 'x-muster-error-code': 'MALFORMED', 'x-muster-key': 'run' });
    expect(headers['x-muster-error-message']).toMatch(/cannot be read/);
  });

  it('sends a request to an SDK agent, and gets the reply', async () => {
    await foreign.join('sdk', shout);
    const { code, out } = await foreign.run('request.py', ['shout', json({ text: 'now' })]);
    expect(code).toBe(0);
    expect(JSON.parse(out)).toMatchObject({ status: 'success', source_agent: 'sdk', result: { text: 'NOW' } });
  });

  it('receives events', async () => {
    const { lines } = await foreign.start('events.py', ['event.task.#'], 'listening');
    await foreign.join('sdk', shout);
    const { out: id } = await foreign.run('publish_task.py', ['shout', json({ text: 'x' })]);
    const heard = await eventually(
      () => lines.map((line) => JSON.parse(line) as { event: string; task: string }),
      (events) => events.some((event) => event.event === 'task.completed'),
    );
    expect(heard.map(({ event, task }) => [event, task])).toEqual(
      ['task.submitted', 'task.started', 'task.completed'].map((event) => [event, id]),
    );
  });
});

describeIf('an agent in Python', () => {
  let foreign: Foreign;
  beforeAll(async () => {
    // Some of these tests fail many attempts, which must not open a breaker for the next test.
    foreign = await Foreign.deployed({ MUSTER_BREAKER_VOLUME: '1000000', MUSTER_HEARTBEAT_MS: '9000' });
    await foreign.startAgent('agent.py', 'pika', 'shout', 'ready');
  });
  afterAll(() => foreign.close());

  const joined = () =>
    eventually(
      () => foreign.client.agents({ capabilities: ['shout'] }),
      (found) => found.length > 0,
    );

  it('is in the registry, and runs the tasks of SDK clients, urgent first', async () => {
    const [match] = await joined();
    expect(match!.agent).toMatchObject({ agent_id: 'pika', kind: 'bus', instance: 'bus:pika', status: 'active' });
    const task = await foreign.client.submit('shout', { text: 'hello' });
    expect(await foreign.client.result(task)).toEqual({ text: 'HELLO', by: 'pika' });
    expect(await foreign.client.task(task.id)).toMatchObject({
      attempt: 1,
      agent: 'bus:pika',
      progress: { fraction: 0.1, note: 'warming up' },
    });
  });

  it('runs the task of a Python publisher, with one record for both external programs', async () => {
    const { out: id } = await foreign.run('publish_task.py', ['shout', json({ text: 'us' }), 'p1']);
    await eventually(
      () => foreign.client.task(id),
      (task) => task !== undefined,
    );
    expect(await foreign.client.outcome(id)).toMatchObject({ status: 'completed', output: { text: 'US', by: 'pika' } });
    expect(await foreign.client.task(id)).toMatchObject({ priority: 'P1', attempt: 1 });
  });

  it.each(['structured', 'binary'])('runs the task of a CloudEvent, %s', async (mode) => {
    const { out: id } = await foreign.run('publish_cloudevent.py', [mode, 'shout', json({ text: 'event' })]);
    await eventually(
      () => foreign.client.task(id),
      (task) => task !== undefined,
    );
    expect(await foreign.client.outcome(id)).toMatchObject({ status: 'completed', output: { by: 'pika' } });
  });

  it('skips an unreadable message and continues; the dead letter names what is missing', async () => {
    const { bus, letters } = foreign.client.instance.ports;
    const unreadable = [
      '{"capability":"shout","parameters":{}}',
      '[]',
      '{',
      '{"id":"x","capability":"shout","parameters":[]}',
    ];
    for (const body of unreadable) {
      const routingKey = 'task.shout.p2';
      await bus.publish({ exchange: `${foreign.prefix}.task`, routingKey, body: Buffer.from(body) });
    }
    const task = await foreign.client.submit('shout', { text: 'still' });
    expect(await foreign.client.result(task)).toEqual({ text: 'STILL', by: 'pika' });
    await eventually(
      () => letters.count(),
      (count) => count === unreadable.length,
      { withinMs: 60_000 },
    );
    const errors: string[] = [];
    for await (const page of letters.all()) for (const letter of page) errors.push(letter.error.message);
    expect(errors.filter((error) => error.includes('it has no id'))).toHaveLength(1);
  });

  it('replies to a broadcast request from another Python program', async () => {
    const { code, out } = await foreign.run('request.py', ['shout', json({ text: 'all' })]);
    expect({ code, ...JSON.parse(out) }).toMatchObject({ code: 0, source_agent: 'pika', result: { text: 'ALL' } });
  });

  itUnless(missing('aio-pika'))('runs a task whose publisher asks for the outcome', async () => {
    const { out } = await foreign.run('await_outcome.py', ['asked', 'shout', json({ text: 'back' })]);
    expect(JSON.parse(out)).toMatchObject({ id: 'asked', output: { text: 'BACK', by: 'pika' } });
    // Only the agent reads an invalid message, so the request must come from its report.
    const refused = await foreign.run('await_outcome.py', ['no id', 'shout', '{}']);
    expect(JSON.parse(refused.out)).toMatchObject({ status: 'refused', error: { code: 'INVALID_INPUT' } });
  });

  it('fails an attempt and receives the next one', async () => {
    const options = { retry: { max_attempts: 3, base_ms: 50 } };
    const task = await foreign.client.submit('shout', { text: 'again', failures: 1 }, options);
    expect(await foreign.client.result(task)).toEqual({ text: 'AGAIN', by: 'pika' });
    expect(await foreign.client.task(task.id)).toMatchObject({ attempt: 2, failed_attempts: 1 });
  });

  it('never gets an input that does not match its card', async () => {
    const task = await foreign.client.submit('shout', { no: 'text' });
    expect(await foreign.client.outcome(task)).toMatchObject({
      status: 'dead',
      reason: 'invalid_input',
      error: { code: 'INVALID_INPUT' },
    });
  });

  it('reports to two managers concurrently without losing a report or counting an attempt twice', async () => {
    await foreign.addManager();
    const options = { retry: { max_attempts: 3, base_ms: 1 } };
    const parameters = (n: number) => ({ text: `t${n}`, failures: n % 2 });
    const tasks = await Promise.all(
      Array.from({ length: 30 }, (_, n) => foreign.client.submit('shout', parameters(n), options)),
    );
    const strangers = await Promise.all(
      [1, 2, 3].map((n) => foreign.run('publish_task.py', ['shout', json({ text: `s${n}` })])),
    );
    await Promise.all(tasks.map((task) => foreign.client.result(task)));
    const ended = await Promise.all(tasks.map(({ id }) => foreign.client.task(id)));
    expect(ended.map((task) => [task!.attempt, task!.failed_attempts, task!.lost_attempts])).toEqual(
      tasks.map((_, n) => [1 + (n % 2), n % 2, 0]),
    );
    for (const { out: id } of strangers) {
      await eventually(
        () => foreign.client.task(id),
        (task) => task !== undefined,
      );
      expect(await foreign.client.outcome(id)).toMatchObject({ status: 'completed', attempt: 1 });
    }
  });

  it('is killed mid-task, and another agent gets the task without using an attempt', async () => {
    const { child } = await foreign.startAgent('agent.py', 'pika-2', 'shout', 'ready');
    const slow = await Promise.all(
      [1, 2].map((n) => foreign.client.submit('shout', { text: `slow ${n}`, seconds: 6 })),
    );
    const states = async () =>
      (await Promise.all(slow.map(({ id }) => foreign.client.task(id)))).map((task) => task?.agent);
    await eventually(states, (agents) => agents.includes('bus:pika') && agents.includes('bus:pika-2'));
    child.kill('SIGKILL');
    const outcomes = await Promise.all(slow.map((task) => foreign.client.outcome(task)));
    expect(outcomes.map(({ status, output }) => [status, (output as { by: string }).by])).toEqual([
      ['completed', 'pika'],
      ['completed', 'pika'],
    ]);
    const lost = await Promise.all(slow.map(({ id }) => foreign.client.task(id)));
    expect(lost.map((task) => task!.lost_attempts).sort()).toEqual([0, 1]);
    expect(lost.map((task) => task!.failed_attempts)).toEqual([0, 0]);
  });

  it('replies to requests', async () => {
    await joined();
    expect(await foreign.client.request('pika', 'shout', { text: 'you' }, { timeoutMs: 60_000 })).toEqual({
      text: 'YOU',
      by: 'pika',
    });
    await expect(foreign.client.request('shout', 'shout', {}, { timeoutMs: 60_000 })).rejects.toMatchObject({
      code: 'REQUEST_FAILED',
    });
  });

  it('receives a directly addressed task', async () => {
    await joined();
    const task = await foreign.client.submit('shout', { text: 'mine' }, { assignedTo: 'pika' });
    expect(await foreign.client.result(task)).toEqual({ text: 'MINE', by: 'pika' });
  });
});
