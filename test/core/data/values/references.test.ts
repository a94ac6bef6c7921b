// References that Muster did not write, in memory. Invariant: the content of an artifact never becomes a value, which
// viewers may read, and a wrong reference affects only its own task.
import { Readable } from 'node:stream';
import { exchangeName, taskKey } from '../../../../src/base/bus/topology.js';
import { decodeTask } from '../../../../src/core/queue/deliver/read-message.js';
import { type Artifact, agent, type Client, capability, connect } from '../../../../src/index.js';
import { DeadLetters } from '../../../../src/modules/dead-letters/dead-letters.js';
import { eventually } from '../../../support/eventually.js';
import { type Caller, serving } from '../../../support/http.js';

const LARGE = 'x'.repeat(10_000);
let client: Client;
let http: Caller;
let ann: { stop(): Promise<unknown> };

beforeEach(async () => {
  client = await connect({ memory: true, settings: { MUSTER_LOG_LEVEL: 'silent', MUSTER_MAX_PAYLOAD: 8192 } });
  http = await serving(client);
  const offers = [
    capability('echo').handle((input) => input),
    capability('save').handle((text, context) => context.artifact('file', text as string)),
    capability('fail').handle(() => Promise.reject(Object.assign(new Error('no'), { retryable: false }))),
  ];
  ann = await agent('ann', offers).start(client);
});
afterEach(async () => {
  await ann.stop();
  await http.stop();
  await client.close();
});

async function artifactRef(text: string) {
  const { task, blob, size, sha256 } = (await client.result(await client.submit('save', text))) as Artifact;
  return { root: task, parameters_blob: { blob, size, sha256, digest: 'd' } };
}

it('refuses a reference in a submission over HTTP', async () => {
  const task = { capability: 'echo', parameters_blob: (await artifactRef('"private"')).parameters_blob };
  const bodies = { tasks: task, runs: { tasks: [task] } };
  for (const [path, body] of Object.entries(bodies))
    expect((await http.ask(`POST /api/v1/${path}`, { body })).body).toMatchObject({ code: 'INVALID_INPUT' });
});

it.each(['"private"', 'private'])('does not load the artifact %s as the input of a message', async (text) => {
  const { ports, config } = client.instance;
  await ports.bus.publish({
    exchange: exchangeName(config.MUSTER_PREFIX, 'task'),
    routingKey: taskKey('echo', 2),
    messageId: 'forged',
    appId: 'muster',
    body: Buffer.from(JSON.stringify({ capability: 'echo', ...(await artifactRef(text)) })),
  });
  await eventually(() => ports.tasks.find('forged'), Boolean);
  const answers = await Promise.all(['/result?wait=10', ''].map((end) => http.ask(`GET /api/v1/tasks/forged${end}`)));
  for (const answer of answers) expect(answer.text).not.toContain('private');
  expect(answers[0]!.body).toMatchObject({ status: 'dead', error: { code: 'BLOB_CORRUPT' } });
});

it("refuses another program's task whose input would be deleted with another tree", async () => {
  const { id } = await client.submit('nobody', LARGE);
  const { parameters_blob } = (await client.instance.ports.tasks.find(id))!;
  const decode = (as: string) => {
    const body = Buffer.from(JSON.stringify({ capability: 'echo', parameters_blob, id: as }));
    return decodeTask({ body, exchange: '', routingKey: '', headers: {} } as never, { maxPayload: 8192 }).id;
  };
  expect(() => decode('copy')).toThrow('another tree');
  expect(decode(id)).toBe(id);
});

it('exports and plans a dead letter with any reference', async () => {
  const letters = await DeadLetters.of(client.instance);
  await client.outcome(await client.submit('fail'));
  const exported = async () => {
    const lines: { letter: object; body: string }[] = [];
    await letters.export({}, (line) => void lines.push(line));
    return lines;
  };
  const [first] = await eventually(exported, (lines) => lines.length === 1);
  const refs = [
    null,
    'text',
    (await artifactRef('private')).parameters_blob,
    await client.instance.blobs.put('a', '{'),
  ];
  const lines = refs.map((parameters_blob, n) => {
    const letter = { ...first!.letter, id: `t${n}:1`, task: `t${n}`, run: `t${n}` };
    return `${JSON.stringify({ ...first, letter, body: JSON.stringify({ capability: 'fail', parameters_blob }) })}\n`;
  });
  expect(await letters.import(Readable.from(lines))).toMatchObject({ imported: refs.length });
  expect(await exported()).toHaveLength(refs.length + 1);
  const planned = await letters.plan({ filter: { capability: 'fail' } });
  expect(planned.filter(({ deed }) => deed === 'refuse')).toHaveLength(refs.length);
});

it('shows a dead letter without an input above max_bytes', async () => {
  const { id } = await client.submit('fail', LARGE);
  await client.outcome(id);
  const shown = async (query: string) =>
    JSON.parse((await http.ask(`GET /api/v1/dead-letters/${id}${query}`)).body.body);
  expect(await shown('')).toMatchObject({ parameters: LARGE });
  expect(await shown('?max_bytes=9000')).toMatchObject({ parameters_blob: { size: LARGE.length + 2 } });
});

it.each(['tasks', 'dead-letters'])('ignores query parameters other than max_bytes in GET /%s/{id}', async (path) => {
  const { id } = await client.submit('fail', {});
  await client.outcome(id);
  expect((await http.ask(`GET /api/v1/${path}/${id}?_=1700000000`)).status).toBe(200);
  expect((await http.ask(`GET /api/v1/${path}/${id}?max_bytes=-1`)).status).toBe(422);
});
