// The timers of asyncio and of libraries outlast a suspension, and have the same outcome in a replay, on every loop.
import type { Client } from '../../../src/app/client/client.js';
import { connect } from '../../../src/app/client/connect.js';
import { eventually } from '../../support/eventually.js';
import { type Caller, serving } from '../../support/http.js';
import { killPythons, type PythonProcess, startAgent } from '../support.js';

jest.setTimeout(60_000);
const LIMIT = { timeoutMs: 30_000 };
const FORMS = ['wait_for', 'wait', 'race', 'anyio', 'callback'];

describe.each(['asyncio', 'uvloop'])('on %s', (loop) => {
  let client: Client;
  let http: Caller;
  let python: PythonProcess;
  beforeAll(async () => {
    client = await connect({ memory: true, settings: { MUSTER_LOG_LEVEL: 'silent', MUSTER_API_RATE: 100_000 } });
    http = await serving(client);
    python = await startAgent('timers.py', { api: http.api.url, env: { LOOP: loop } });
  });
  afterAll(async () => {
    await killPythons();
    await http.stop();
    await client.close();
  });

  const suspended = ({ id }: { id: string }, on: string) =>
    eventually(
      () => client.task(id),
      (task) => task?.status === 'suspended' && String(task.waiting_for).includes(on),
    );
  const finish = async (flow: { id: string }) => {
    await suspended(flow, 'end');
    await client.workflows.send(flow.id, 'end');
    return client.result(flow.id, LIMIT);
  };

  it('a limit expires during a suspension, and a late answer changes nothing', async () => {
    const results = FORMS.map(async (how) => {
      const flow = await client.submit('limited', { how, seconds: 2.5 });
      await suspended(flow, 'end');
      await client.workflows.send(flow, 'answer', 'late');
      return [how, await finish(flow)];
    });
    expect(await Promise.all(results)).toEqual(FORMS.map((how) => [how, ['expired', 'expired']]));
  });

  it('an answer within the limit is returned', async () => {
    const results = FORMS.map(async (how) => {
      const flow = await client.submit('limited', { how, seconds: 3600 });
      await suspended(flow, 'answer');
      await client.workflows.send(flow, 'answer', 'yes');
      return [how, await finish(flow)];
    });
    expect(await Promise.all(results)).toEqual(FORMS.map((how) => [how, ['yes', 'yes']]));
  });

  it('a long sleep frees the slot, and a limit on other work does not', async () => {
    const [napping, outside] = [await client.submit('napping'), await client.submit('outside')];
    await suspended(napping, '');
    expect(await finish(napping)).toBe('awake');
    expect(await client.result(outside, LIMIT)).toBe('done');
    expect(await client.workflows.steps(outside)).toEqual([]);
  });

  it('cancelled limits are not waited for', async () => {
    const flow = await client.submit('many', { count: 20 });
    expect((await suspended(flow, 'end'))?.waiting_for).toEqual(['#event:end']);
    expect(await finish(flow)).toBe(20);
  });

  it('only the timers of the workflow become steps', async () => {
    const flow = await client.submit('own_requests');
    await client.result(flow, LIMIT);
    const history = await client.instance.ports.workflows.log(flow.id, 0, 1000);
    expect(JSON.stringify(history)).toContain('slow');
    expect(JSON.stringify(history)).not.toMatch(/#timer|#sleep/);
  });

  it('the clock of a replay includes the waits', async () => {
    expect(await client.result(await client.submit('clock'), LIMIT)).toBeGreaterThan(1.99);
  });

  it('as_completed() is refused only where its random order would number locks or timers', async () => {
    const outcome = async (how: string, as_tasks: boolean) => {
      const flow = await client.submit('unordered', { how, as_tasks });
      return (await client.outcome(flow, LIMIT)).error?.code ?? client.result(flow);
    };
    for (const how of ['lock', 'timer'])
      expect([await outcome(how, false), await outcome(how, true)]).toEqual(['NOT_SUPPORTED', [0, 1, 2]]);
    for (const how of ['own lock', 'later lock']) expect(await outcome(how, false)).toEqual([0, 1, 2]);
  });

  it("a handler's limit expires during a suspension, and a late answer changes nothing", async () => {
    const results = FORMS.map(async (how) => {
      const task = await client.submit('handler', { how });
      await suspended(task, 'end');
      await client.approve(task.id, { key: 'answer' });
      await eventually(() => client.approve(task.id, { key: 'end' }), Boolean);
      return [how, await client.result(task, LIMIT)];
    });
    expect(await Promise.all(results)).toEqual(FORMS.map((how) => [how, ['expired', 'expired']]));
  });

  it('a sleep beyond the longest wait fails the workflow', async () => {
    expect(await client.outcome(await client.submit('endless'), LIMIT)).toMatchObject({
      status: 'dead',
      error: { code: 'INVALID_INPUT' },
    });
  });

  it('compensation finds the steps behind timers', async () => {
    const flow = await client.submit('undone');
    await suspended(flow, '');
    await eventually(
      () => client.workflows.steps(flow),
      (steps) => steps.some(({ name }) => name === 'book'),
    );
    await client.cancel(flow);
    await python.printed('released 7');
    expect(python.output).not.toContain('coro=<undone');
  });
});
