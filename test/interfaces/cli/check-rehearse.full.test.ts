// `muster workflow check` and `rehearse`, run as a user runs them: on agent files in a project, against the servers and
// against an export.
import { existsSync, mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { eventually } from '../../support/eventually.js';
import { aFolder, type Program, printed, root, run } from '../../support/muster-program.js';
import { type World, world } from '../../support/world.js';
import { environmentOf, SHOWN } from './terminal.js';

jest.setTimeout(240_000);

const folder = aFolder();
const EXPORT = ['--from', 'export.jsonl'];
const COMMENT = 'It was <b>used</b>.\u001b[2J';

function write(name: string, text: string): string {
  writeFileSync(join(folder, name), text);
  return name;
}
const start = (words: readonly string[], environment: Record<string, string> = {}): Program =>
  run(folder, [join(root, 'bin/muster.cjs'), ...words], environment);

async function muster(words: readonly string[], environment?: Record<string, string>) {
  const { ended, out, err } = start(words, environment);
  return { code: await ended, out: out(), err: err() };
}
const check = (file: string, ...words: string[]) => muster(['workflow', 'check', file, ...EXPORT, ...words]);
const rehearse = (file: string, ...words: string[]) =>
  muster(['workflow', 'rehearse', file, ...EXPORT, '--budget', 'usd=1', ...words]);

/** Steps and tools append to the file 'effects'. */
const code = ({
  step = 'charge',
  system = 'Check the policy before each refund. '.repeat(20),
  usd = 25,
  top = '',
  inside = '',
} = {}): string => `
  import { appendFileSync, writeSync } from 'node:fs';
  import { generateText, stepCountIs, tool } from 'ai';
  import { agent, workflow } from 'muster';
  import { durable } from 'muster/ai';
  import { scriptedModel } from 'muster/testing';
  import { z } from 'zod';
  ${top}
  const effect = (name) => (appendFileSync('effects', name + '\\n'), 'done');
  const order = workflow('order', async (_, flow) => {
    ${inside}
    await flow.step('${step}', () => effect('charge'));
    await flow.event('delivered');
  });
  const model = scriptedModel(({ text, toolResults }) =>
    toolResults.length > 0 || text === 'late'
      ? 'Sorry.'
      : { toolCalls: [{ name: 'refund', input: { usd: text === 'used' ? 90 : ${usd}, reason: text } }] });
  const refund = tool({ inputSchema: z.object({ usd: z.number(), reason: z.string() }), execute: () => effect('refund') });
  const support = workflow('support', async ({ prompt }, flow) => {
    const ai = durable(flow);
    const { text } = await generateText({
      model: ai.model(model, { prices: { scripted: { input: 10, output: 10 } } }),
      tools: ai.tools({ refund }, { approve: ['refund'] }),
      stopWhen: stepCountIs(5),
      system: '${system}',
      prompt,
    });
    return text;
  });
  export default agent('shop', [order, support]);`;

let w: World;
let servers: Record<string, string>;
let orders: string[];
let used: string;
let effects: string;
const readEffects = (): string => readFileSync(join(folder, 'effects'), 'utf8');

beforeAll(async () => {
  mkdirSync(join(folder, 'node_modules'));
  symlinkSync(root, join(folder, 'node_modules/muster'));
  for (const name of ['ai', 'zod']) symlinkSync(join(root, 'node_modules', name), join(folder, 'node_modules', name));
  write('old.mjs', code());
  write('renamed.mjs', code({ step: 'pay' }));
  write('brief.mjs', code({ system: 'Be brief.' }));
  write('generous.mjs', code({ system: 'Be generous.', usd: 50 }));

  w = await world();
  servers = environmentOf(w) as Record<string, string>;
  await w.manager();
  const agent = start(['agent', 'run', 'old.mjs'], servers);
  await printed(agent, 'offers');
  const { client } = w;
  const submit = async (type: string, input: unknown): Promise<string> => (await client.submit(type, input)).id;
  const suspended = (id: string) =>
    eventually(
      () => client.task(id),
      (task) => task?.status === 'suspended',
    );
  orders = [await submit('order', {}), await submit('order', {})];
  const late = await submit('support', { prompt: 'late' });
  const broken = await submit('support', { prompt: 'broken' });
  // The newest request is the one whose history began last.
  await Promise.all([client.result(late), suspended(broken)]);
  used = await submit('support', { prompt: 'used' });
  await Promise.all([...orders, broken, used].map(suspended));
  await client.approve(broken);
  await client.refuse(used, { reason: COMMENT });
  await Promise.all([late, broken, used].map((id) => client.result(id)));
  agent.process.kill('SIGTERM');
  await agent.ended;
  expect(await muster(['workflow', 'export', '-o', 'export.jsonl'], servers)).toMatchObject({ code: 0 });
  effects = readEffects();
});
afterAll(() => w.close());
afterEach(() => expect(readEffects()).toBe(effects));

it('checks and rehearses against the servers', async () => {
  const safe = await muster(['workflow', 'check', 'old.mjs'], servers);
  expect(safe).toMatchObject({
    code: 0,
    out: expect.stringMatching(/^Checked 2 .*\n\nNot compared: .*\nSafe to deploy.*\n$/),
  });
  const unsafe = await muster(['workflow', 'check', 'renamed.mjs'], servers);
  expect(unsafe).toMatchObject({ code: 1, out: expect.stringMatching(/\nNot safe to deploy: 2 of 2 .*\n$/) });
  for (const expected of ["'charge'", "'pay'", 'Next: ', ...orders]) expect(unsafe.out).toContain(expected);

  const { code, out } = await muster(['workflow', 'rehearse', 'brief.mjs', '--budget', 'usd=1'], servers);
  expect(out.replaceAll('\n', ' ')).toMatch(
    /^Of 3 requests, 2 take the same actions and 1 proposes a call of 'refund' that a person refused\. The new code costs \d+ % less\./,
  );
  expect(out.replace(/\s+/g, ' ')).toMatch(new RegExp(`${used}.*refund.*"usd":90.*refused:.*It was <b>used</b>`));
  expect(out).not.toContain('\u001b');
  expect(code).toBe(0);
});

describe('check', () => {
  it('lists every unsafe workflow before the report', async () => {
    const { code, out } = await check('renamed.mjs', '--list', '--json');
    const lines = out
      .trimEnd()
      .split('\n')
      .map((line) => JSON.parse(line));
    expect(lines.pop()).toMatchObject({ safe: false, checked: 2, unsafe: 2 });
    expect(lines.map(({ id }) => id).sort()).toEqual(orders.toSorted());
    expect(code).toBe(1);
    expect((await check('renamed.mjs', '--list')).out).toMatch(new RegExp(`^${orders[0]}  order  .*'charge'`, 'm'));
  });

  it('says that no unfinished workflow was found', async () => {
    expect(await check('renamed.mjs', '--type', 'support')).toMatchObject({
      code: 0,
      out: expect.stringMatching(/^No unfinished workflow of .*'support' was found/),
    });
  });

  it('reads an export from stdin, and shows progress on a terminal', async () => {
    const program = start(['workflow', 'check', 'renamed.mjs', '--from', '-'], SHOWN);
    program.process.stdin!.end(readFileSync(join(folder, 'export.jsonl')));
    expect(await program.ended).toBe(1);
    expect(program.err()).toContain('Checked 1 workflow, 1 with a finding');
  });

  it('loads TypeScript with the loader of the user', async () => {
    const file = write(
      'typed.ts',
      "import { workflow } from 'muster'; export const order = workflow('order', (_: unknown, flow) => flow.event('delivered'));",
    );
    const loader = { NODE_OPTIONS: `-r ${join(root, 'test/support/register.cjs')}` };
    expect(await muster(['workflow', 'check', file, ...EXPORT], loader)).toMatchObject({
      code: 1,
      out: expect.stringContaining("'charge'"),
    });
  });

  it('keeps what the code prints out of the report, and exits despite open handles', async () => {
    const top = "setInterval(() => {}, 1000); writeSync(1, 'raw'); console.log('x'.repeat(500_000) + 'end');";
    const {
      code: exit,
      out,
      err,
    } = await check(write('noisy.mjs', code({ top, inside: "console.log('in');" })), '--json');
    expect(JSON.parse(out)).toMatchObject({ safe: true, checked: 2 });
    expect(err).toMatch(/^rawx+/);
    expect(err.match(/x/g)!.length).toBeGreaterThanOrEqual(500_000);
    expect(err.match(/in\n/g)).toHaveLength(2);
    expect(exit).toBe(0);
  });

  it.each([
    ['an unhandled rejection', { inside: "Promise.reject(new Error('lost'));" }],
    [
      'an unhandled rejection with a listener',
      { top: "process.on('unhandledRejection', () => {});", inside: "Promise.reject(new Error('lost'));" },
    ],
    ['process.exit(0)', { inside: 'process.exit(0);' }],
  ])('fails after %s', async (_, parts) => {
    const { code: exit, out } = await check(write('crashing.mjs', code(parts)), '--json');
    expect([exit, JSON.parse(out).error.code]).toEqual([1, 'FILE_CRASHED']);
  });

  it('does not succeed because its reader has closed the pipe', async () => {
    const program = start(['workflow', 'check', 'renamed.mjs', ...EXPORT, '--list']);
    program.process.stdout!.destroy();
    expect(await program.ended).toBe(1);
  });

  it('stops an endless loop on Ctrl-C', async () => {
    const file = write('endless.mjs', code({ inside: "writeSync(1, 'looping'); for (;;);" }));
    const program = start(['workflow', 'check', file, ...EXPORT]);
    await printed(program, 'looping');
    program.process.kill('SIGINT');
    // This resolves only when the child process has closed stderr too.
    expect(await program.ended).toBe(130);
    expect(program.out()).toBe('');
  });

  it.each([
    ['old.mj', undefined, 'whether you meant old.mjs'],
    ['syntax.mjs', 'export default {;', 'SyntaxError'],
    ['throws.mjs', "throw new Error('no key');", 'it cannot be loaded: Error: no key'],
    ['exits.mjs', 'process.exit(0);', 'its process exited while loading it'],
    [
      'plain.mjs',
      "import { capability } from 'muster'; export default capability('order').handle(() => 1);",
      'it exports no workflow',
    ],
  ])('exits with 2 for %s', async (name, text, said) => {
    if (text !== undefined) write(name, text);
    expect(await check(name)).toEqual({ code: 2, out: '', err: expect.stringContaining(said) });
  });

  it('exits with 2 for an unknown type or export, and with 4 without servers', async () => {
    expect(await check('old.mjs', '--type', 'ordr')).toMatchObject({
      code: 2,
      err: expect.stringContaining("no workflow 'ordr'"),
    });
    expect(await muster(['workflow', 'check', 'old.mjs', '--from', 'missing.jsonl'])).toMatchObject({ code: 2 });
    expect(await muster(['workflow', 'check', 'old.mjs'])).toMatchObject({ code: 4, out: '' });
  });
});

describe('rehearse', () => {
  it('compares with a baseline and a score, and names the thresholds that fail', async () => {
    const score = write('score.mjs', "export const score = ({ output }) => output === 'Sorry.';");
    const { code, out } = await rehearse(
      'generous.mjs',
      ...['--baseline', 'old.mjs', '--score', score, '--html', 'report.html', '--json'],
      ...['--max-refused', '1', '--max-different', '10%', '--max-cost-change', '-20', '--min-score', '1'],
    );
    expect(JSON.parse(out)).toMatchObject({
      passed: false,
      thresholds: [
        { name: 'max-refused', passed: true },
        { name: 'max-different', passed: false, reason: '1 of 3 cases' },
        { name: 'max-cost-change', passed: true },
        { name: 'min-score', passed: true },
      ],
      groups: { same: 1, different: 1, refused: 1 },
      baseline: { groups: { different: 0 } },
    });
    expect(code).toBe(1);
    const page = readFileSync(join(folder, 'report.html'), 'utf8');
    for (const expected of ['<mark>usd: 25</mark>', '<mark>usd: 50</mark>', '<mark>Be generous.</mark>', 'Baseline'])
      expect(page).toContain(expected);
    expect(page).toContain('It was &lt;b&gt;used&lt;/b&gt;');
    expect(page).not.toContain('<b>used');
  });

  it('ignores the fields that it is told to', async () => {
    const { code, out } = await rehearse('generous.mjs', '--ignore', 'refund.usd', '--max-different', '0');
    expect(out).toMatch(/\nPassed --max-different 0: 0 of 3 cases\.\n$/);
    expect(code).toBe(0);
  });

  it('rehearses only the newest requests, with a score from CommonJS', async () => {
    const score = write('score.cjs', 'exports.score = () => 0.5;');
    const { out } = await rehearse('brief.mjs', '--last', '1', '--concurrency', '1', '--score', score, '--json');
    expect(JSON.parse(out)).toMatchObject({ cases: [{ id: used }], score: { rehearsed: 0.5 } });
  });

  it('prints the result although the page cannot be written at the end', async () => {
    mkdirSync(join(folder, 'gone'));
    const file = write('removes.mjs', code({ top: "(await import('node:fs')).rmdirSync('gone');" }));
    const { code: exit, out, err } = await rehearse(file, '--html', 'gone/report.html', '--json');
    expect(JSON.parse(out).cases).toHaveLength(3);
    expect([exit, err]).toEqual([1, expect.stringContaining('The page was not written')]);
  });

  it('fails if the budget or the records allow no case', async () => {
    const spent = await rehearse('brief.mjs', '--budget', 'usd=0.0000001', '--max-refused', '3');
    expect(spent).toMatchObject({
      code: 1,
      out: expect.stringContaining('Failed --max-refused 3: 3 cases were skipped'),
    });
    expect(await rehearse('brief.mjs', '--type', 'order')).toMatchObject({
      code: 1,
      out: expect.stringContaining('nothing was rehearsed'),
    });
  });

  it.each([
    [['--budget', '5'], 'such as usd=5'],
    [['--max-refused', 'few'], '--max-refused is not valid'],
    [['--max-cost-change', '1e'], '--max-cost-change is not valid'],
    [['--min-score', '1'], 'it needs --score'],
    [['--ignore', 'reason'], 'a tool and a field'],
    [['--html', 'missing/report.html'], 'cannot be written'],
    [['--html', '.'], 'is a folder'],
    [['--score', 'old.mjs', '--html', 'untouched.html'], 'it exports no scoring function'],
  ])('exits with 2 for %j', async (words, said) => {
    expect(await rehearse('brief.mjs', ...words)).toEqual({ code: 2, out: '', err: expect.stringContaining(said) });
    expect(existsSync(join(folder, 'untouched.html'))).toBe(false);
  });

  it('needs a budget, and refuses Python', async () => {
    expect(await muster(['workflow', 'rehearse', 'brief.mjs', ...EXPORT])).toMatchObject({
      code: 2,
      err: expect.stringContaining('--budget'),
    });
    expect(await rehearse(write('agent.py', ''))).toMatchObject({
      code: 2,
      err: expect.stringContaining('only JavaScript and TypeScript'),
    });
  });
});
