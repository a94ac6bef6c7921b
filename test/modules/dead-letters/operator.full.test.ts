// `muster dlq` and `muster status` with the login of an operator.
import { randomUUID } from 'node:crypto';
import { deflateSync, gzipSync } from 'node:zlib';
import type { Options } from 'amqplib';
import { deadLetterQueue } from '../../../src/base/bus/topology.js';
import { type Client, capability, NonRetryableError } from '../../../src/index.js';
import { json, muster } from '../../interfaces/cli/terminal.js';
import { DeployedWorld } from '../../support/deployed-world.js';
import { eventually } from '../../support/eventually.js';
import { aLetter } from '../../support/letter-of.js';
import { type Publisher, publisherIn } from '../../support/publisher.js';

jest.setTimeout(240_000);
const PATCH = ['--patch', '[{"op":"move","from":"/args","path":"/parameters"}]'];

let w: DeployedWorld;
let client: Client;
let publisher: Publisher;
let operator: Record<string, string>;
const broken = new Set<string>();
const shipped: unknown[] = [];

beforeAll(async () => {
  w = await DeployedWorld.open();
  const ship = capability('ship', { breaker: false }).handle((input) => {
    const { via = '' } = input as { via?: string };
    if (broken.has(via)) throw new NonRetryableError(`the ${via} is down`);
    shipped.push(input);
    return input;
  });
  await w.join('ann', [ship], { concurrency: 16 });
  [client, publisher] = await Promise.all([w.connect(), publisherIn(w)]);
  operator = w.logins.as('operator');
});
afterEach(async () => {
  await dlq('discard', '--all', '--because', 'tested');
  broken.clear();
  shipped.length = 0;
});
afterAll(async () => {
  await publisher.close();
  await w.close();
});

const dlq = (...words: string[]) => json(['dlq', ...words], operator);
const exported = async () => (await muster(['dlq', 'export'], operator)).out;
const imported = (lines: string) => json(['dlq', 'import', '-'], operator, lines);
const publish = (body: object | string, properties?: Options.Publish) =>
  publisher.publish('task', 'task.ship.p2', body, properties);
const misnamed = (id = randomUUID()) => ({ id, capability: 'ship', args: { id } });
const indexed = (count: number) =>
  eventually(
    () => w.admin.client.instance.ports.letters.count(),
    (found) => found === count,
    { withinMs: 120_000 },
  );
async function advised(): Promise<string> {
  const { needs } = (await json(['status'], operator)).document;
  return needs.find(({ kind }: { kind: string }) => kind === 'failures').command;
}
async function deadTask(via: string, options = {}): Promise<string> {
  broken.add(via);
  const task = await client.submit('ship', { via }, options);
  await client.outcome(task);
  return task.id;
}

describe('dlq edit with filters', () => {
  it('corrects and replays 600 messages with the command that status advises', async () => {
    await Promise.all(Array.from({ length: 600 }, () => publish(misnamed(), { messageId: randomUUID() })));
    await publish('no JSON');
    await indexed(601);
    const [{ fingerprint }] = (await dlq('groups')).document;
    const words = ['edit', '--fingerprint', fingerprint, ...PATCH, '--replay'];
    expect((await muster(['status'], operator)).out).toContain(`dlq edit --fingerprint ${fingerprint} --patch`);
    expect(await dlq(...words, '--dry-run')).toMatchObject({ code: 0, document: { dry_run: true, edited: 600 } });
    expect(await exported()).not.toContain('"edits"');
    expect(await dlq(...words, '--canary', '3')).toMatchObject({
      code: 0,
      document: { edited: 600, replay: { redriven: 600, canary: { completed: 3 } } },
    });
    await eventually(() => shipped.length === 600, Boolean, { withinMs: 60_000 });
    expect((await dlq('list')).document).toMatchObject([{ excerpt: 'no JSON' }]);
  });

  it('reports the dead letters that the change does not fit or repair, and replays the others', async () => {
    await Promise.all([publish(misnamed()), publish('no JSON'), publish({ ...misnamed(), eta: 1 })]);
    await indexed(3);
    const { code, document } = await dlq('edit', '--all', ...PATCH, '--replay');
    expect([code, document]).toMatchObject([5, { edited: 2, refused: 1, replay: { selected: 1, redriven: 1 } }]);
    expect(JSON.stringify(document.letters)).toContain("unknown field 'eta'");
  });

  it('quotes a number that would be rounded', async () => {
    await publish('{"id":"long","capability":"ship","parameters":{"order":1152921504606846977}}');
    await indexed(1);
    expect((await dlq('edit', '--all', '--patch', '[]', '--replay')).code).toBe(0);
    expect(await client.result('long')).toEqual({ order: '1152921504606846977' });
  });

  it('changes the input of dead tasks', async () => {
    const ids = [await deadTask('ferry'), await deadTask('ferry')];
    expect((await dlq('edit', ...ids, '--set', 'via=rail', '--replay')).code).toBe(0);
    for (const id of ids) expect(await client.result(id)).toEqual({ via: 'rail' });
  });

  it.each([[PATCH], [['--all']], [['--all', ...PATCH, '--canary', '1']]])('refuses the options %j', async (words) => {
    expect((await muster(['dlq', 'edit', ...words], operator)).code).toBe(2);
  });
});

describe('dlq import', () => {
  it('restores a discarded task and a compressed CloudEvent, which can then be edited and replayed', async () => {
    const task = await deadTask('ferry');
    const headers = { compression: 'application/x-gzip', cloudEvents_id: 'event-1', cloudEvents_source: 'shop' };
    await publish(deflateSync('{"capability":"ship","args":{"n":1}}'), { headers });
    await indexed(2);
    const lines = await exported();
    await dlq('discard', '--all', '--because', 'by mistake');
    await expect(client.outcome('event-1')).rejects.toMatchObject({ code: 'TASK_NOT_FOUND' });
    expect(await imported(lines)).toMatchObject({ code: 0, document: { imported: 2 } });
    expect(await client.outcome('event-1')).toMatchObject({ status: 'dead' });
    expect((await dlq('rebuild')).code).toBe(0);
    broken.clear();
    expect((await dlq('edit', 'event-1', ...PATCH)).code).toBe(0);
    expect((await dlq('replay', '--all')).document).toMatchObject({ redriven: 2, refused: [] });
    expect([await client.result(task), await client.result('event-1')]).toEqual([{ via: 'ferry' }, { n: 1 }]);
  });

  it('keeps the encoding of a body that is too large to be exported as text', async () => {
    const body = gzipSync(JSON.stringify({ parameters: 'a'.repeat(3 * 2 ** 20) }));
    await publish(body, { contentEncoding: 'gzip' });
    await indexed(1);
    const lines = await exported();
    await dlq('discard', '--all', '--because', 'by mistake');
    await imported(lines);
    expect(JSON.parse(await exported())).toMatchObject({
      body: body.toString('base64'),
      message: { content_encoding: 'gzip' },
    });
  });

  it('applies a corrected export, and does not revert it for the original file', async () => {
    const task = await deadTask('ferry');
    await publish(misnamed('00000000-0000-0000-0000-000000000001'));
    await indexed(2);
    const lines = await exported();
    expect((await imported(lines)).document).not.toHaveProperty('corrected');
    const corrected = lines.replaceAll('\\"args\\"', '\\"parameters\\"').replaceAll('\\"ferry\\"', '\\"rail\\"');
    expect(await imported(corrected)).toMatchObject({ code: 0, document: { known: 2, corrected: 2 } });
    expect((await imported(lines)).document).not.toHaveProperty('corrected');
    expect((await dlq('replay', '--all')).document).toMatchObject({ redriven: 2 });
    expect(await client.result(task)).toEqual({ via: 'rail' });
  });

  it('loses no message for a capability that has no dead-letter queue yet', async () => {
    const lines = Array.from({ length: 40 }, (_, n) => ({
      letter: aLetter(`moved-${n}:1`, { task: `moved-${n}`, death: 1, capability: 'moved' }),
      encoding: 'utf8',
      body: '{"capability":"moved"}',
    }));
    const file = lines.map((line) => JSON.stringify(line)).join('\n');
    expect(await imported(file)).toMatchObject({ code: 0, document: { imported: 40 } });
    expect((await exported()).trim().split('\n')).toHaveLength(40);
    const { bus } = w.admin.client.instance.ports;
    expect(await bus.inspect(deadLetterQueue(w.admin.prefix, 'moved'))).toBeDefined();
  });
});

it('a canary samples each cause, so one that is not fixed is not replayed in full', async () => {
  for (const via of ['ferry', 'ferry', 'ferry', 'truck', 'truck', 'truck']) await deadTask(via);
  broken.delete('ferry');
  expect((await dlq('replay', '--all', '--canary', '2')).document).toMatchObject({
    stopped: 'canary',
    canary: { completed: 2, failed: 2 },
    left: 2,
  });
});

describe('a replay that would be refused', () => {
  it('is predicted by a dry run, and status advises an edit of the message', async () => {
    await publish(misnamed());
    await indexed(1);
    expect((await dlq('replay', '--all', '--dry-run')).document).toMatchObject([{ refusal: 'unreadable' }]);
    expect(await advised()).toMatch(/^muster dlq edit aside-\w+ --replay$/);
    expect((await muster(['dlq', 'replay', '--all', '--canary', '1'], operator)).out).toContain("'muster dlq edit'");
  });

  it('is not advised while another task holds the unique key', async () => {
    await deadTask('ferry', { unique: { key: 'order-7' } });
    await indexed(1);
    expect(await advised()).toMatch(/^muster dlq replay --fingerprint \w+$/);
    await client.submit('ship', {}, { unique: { key: 'order-7' }, delayMs: 3_600_000 });
    expect(await advised()).toMatch(/--dry-run$/);
  });
});
