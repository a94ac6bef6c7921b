// Large values on real servers, with a directory as the blob store.
import { mkdtempSync, renameSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { capability } from '../../../../src/core/worker/capability.js';
import { workflow } from '../../../../src/core/workflows/flow/workflow.js';
import { environmentOf, muster } from '../../../interfaces/cli/terminal.js';
import { eventually } from '../../../support/eventually.js';
import { serving } from '../../../support/http.js';
import { HttpAgent } from '../../../support/http-agent.js';
import { describeWithPostgres, postgresUrl } from '../../../support/postgres.js';
import { type World, world } from '../../../support/world.js';

const LARGE = 'x'.repeat(2_000_000);
const echo = capability('echo').handle((input) => input);

let w: World;
let folder: string;
beforeEach(async () => {
  folder = mkdtempSync(join(tmpdir(), 'muster-values-'));
  w = await world({ settings: { MUSTER_BLOBS: pathToFileURL(join(folder, 'blobs')).href } });
  await w.client.instance.blobs.verify();
});
afterEach(async () => {
  await w.close();
  rmSync(folder, { recursive: true });
});

const unmount = () => renameSync(join(folder, 'blobs'), join(folder, 'away'));
const mount = () => renameSync(join(folder, 'away'), join(folder, 'blobs'));

async function redisBytes(): Promise<number> {
  const sizes = await Promise.all((await w.storedKeys()).map((key) => w.redis.memory('USAGE', key, 'SAMPLES', 0)));
  return sizes.reduce((sum: number, size) => sum + Number(size), 0);
}

it('passes a 50 MB input, step result and result, and Redis grows by less than 100 kB', async () => {
  await w.join(
    'ann',
    workflow('grow', async (input, flow) => `${await flow.step('first', () => `${input}a`)}b`),
  );
  const before = await redisBytes();
  const input = 'x'.repeat(50_000_000);
  const result = await w.client.result(await w.client.submit('grow', input));
  expect(result === `${input}ab`).toBe(true);
  const grown = (await redisBytes()) - before;
  expect(grown).toBeGreaterThan(0);
  expect(grown).toBeLessThan(100_000);
});

it('passes large values over HTTP and to the CLI, and lists only their size', async () => {
  const http = await serving(w.client);
  try {
    const ann = new HttpAgent(http.api.url, 'ann');
    await ann.register(['echo']);
    const tasks = [
      { key: 'first', capability: 'echo', parameters: { text: LARGE } },
      { key: 'second', capability: 'echo', after: ['first'] },
    ];
    expect((await http.ask('POST /api/v1/runs', { body: { tasks } })).status).toBe(201);
    const first = await ann.one();
    expect(first.parameters).toEqual({ text: LARGE });
    // As after a lost response.
    expect(await ann.claim({ holding: [] })).toEqual([first]);
    expect((await ann.say('complete', first, { output: LARGE })).status).toBe(204);
    const second = await ann.one();
    const results = await http.ask(`GET /agents/ann/tasks/${second.id}/dependencies?token=${second.token}`);
    expect(results.body).toEqual({ first: LARGE });

    const whole = { parameters: { text: LARGE }, result: LARGE };
    const sizes = { parameters_blob: { size: LARGE.length + 11 }, result_blob: { size: LARGE.length + 2 } };
    const path = `GET /api/v1/tasks/${first.id}`;
    expect((await http.ask(`${path}/result`)).body).toMatchObject({ output: LARGE });
    expect((await http.ask(path)).body).toMatchObject(whole);
    expect((await http.ask(`${path}?max_bytes=1000`)).body).toMatchObject(sizes);
    const listed = await http.ask('GET /api/v1/tasks?state=completed');
    expect(listed.body.items).toMatchObject([sizes]);
    expect(listed.text.length).toBeLessThan(5000);
    const card = { agent_id: 'bob', agent_name: LARGE, capabilities: [] };
    expect((await http.ask('POST /register', { body: card })).status).toBe(413);

    const show = (...words: string[]) => muster(['task', 'show', first.id, ...words], environmentOf(w));
    const [text, json] = await Promise.all([show(), show('--json')]);
    expect(text.out).toMatch(/result +2\.0 MB in the blob store/);
    expect(JSON.parse(json.out)).toMatchObject(whole);
  } finally {
    await http.stop();
  }
});

it('shows a large step result over HTTP and in the CLI', async () => {
  await w.join(
    'ann',
    workflow('long', async (_, flow) => void (await flow.step('write', () => LARGE))),
  );
  const { id } = await w.client.submit('long');
  await w.client.result(id);
  const http = await serving(w.client);
  try {
    const path = `GET /api/v1/workflows/${id}/steps`;
    expect((await http.ask(path)).body.items).toMatchObject([{ number: 1, output_blob: { size: LARGE.length + 2 } }]);
    expect((await http.ask(`${path}/1`)).body).toMatchObject({ name: 'write', output: LARGE });
    expect((await http.ask(`${path}/2`)).body).toMatchObject({ code: 'STEP_NOT_FOUND' });
  } finally {
    await http.stop();
  }
  const { out } = await muster(['workflow', 'step', id, '1', '--json'], environmentOf(w));
  expect(JSON.parse(out)).toMatchObject({ output: LARGE });
});

describeWithPostgres('with PostgreSQL', () => {
  it('recovers a workflow with a large input, step result and event after Redis has lost all data', async () => {
    Object.assign(w.settings, { MUSTER_POSTGRES_URL: await postgresUrl() });
    let paid = 0;
    const waits = workflow('waits', async (input, flow) => {
      const seen = [input, await flow.step('pay', () => `${LARGE}${++paid}`), await flow.event('first')];
      await flow.event('second');
      return seen.map((each) => String(each).length - LARGE.length);
    });
    const ann = await w.join('ann', waits);
    const client = await w.connect('caller');
    const { id } = await client.submit(waits, LARGE);
    await client.workflows.send(id, 'first', `${LARGE}ab`);
    await eventually(
      () => client.workflows.steps(id),
      ({ length }) => length === 2,
    );
    await ann.stop();
    await w.redis.del(await w.storedKeys());
    await w.join('bob', waits);
    const after = await w.connect('caller');
    await after.workflows.send(id, 'second');
    expect([await after.result(id), paid]).toEqual([[0, 1, 2], 1]);
  });
});

describe('while the blob store is unavailable', () => {
  it('keeps a result that fits into a message in Redis', async () => {
    w.settings.MUSTER_BLOB_THRESHOLD = 100_000;
    await w.join('ann', echo);
    unmount();
    const medium = 'x'.repeat(500_000);
    expect(await w.client.result(await w.client.submit('echo', medium))).toBe(medium);
  });

  it.each(['result', 'step', 'once'])('holds a paid %s until it can be stored', async (kind) => {
    let paid = 0;
    const pay = () => {
      paid += 1;
      unmount();
      return LARGE;
    };
    await w.join('ann', [
      capability('result').handle(pay),
      workflow('step', (_, flow) => flow.step('pay', pay)),
      capability('once').handle((_, context) => context.once('pay', pay)),
    ]);
    const task = await w.client.submit(kind, {}, { retry: { max_attempts: 1 } });
    await w.until('loop.failed');
    mount();
    expect([await w.client.result(task), paid]).toEqual([LARGE, 1]);
  });

  it('holds a paid result of an agent that found the directory through Redis', async () => {
    delete w.settings.MUSTER_BLOBS;
    const pay = capability('pay').handle((isAway) => {
      if (isAway === true) unmount();
      return LARGE;
    });
    await w.join('ann', pay);
    await w.client.result(await w.client.submit('pay', false));
    const result = w.client.result(await w.client.submit('pay', true));
    await Promise.race([w.until('loop.failed'), result]);
    mount();
    expect(await result).toBe(LARGE);
  });

  it('defers a task whose input cannot be loaded, without using an attempt', async () => {
    const task = await w.client.submit('echo', LARGE, { retry: { max_attempts: 1 } });
    unmount();
    await w.manager();
    await w.join('ann', echo);
    await w.until('task.put_off');
    mount();
    expect(await w.client.result(task)).toBe(LARGE);
  });
});

it('shows a workflow as text without loading its result', async () => {
  await w.join(
    'ann',
    workflow('large', async () => LARGE),
  );
  const { id } = await w.client.submit('large');
  await w.client.outcome(id);
  unmount();
  expect((await muster(['workflow', 'show', id], environmentOf(w))).out).toMatch(/status +completed/);
});
