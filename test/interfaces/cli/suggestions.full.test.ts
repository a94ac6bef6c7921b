// Runs the commands that `task why` and `status` suggest, as a shell would read them.
import { execFileSync } from 'node:child_process';
import { z } from 'zod';
import { capability, NonRetryableError, workflow } from '../../../src/index.js';
import { eventually } from '../../support/eventually.js';
import { type World, world } from '../../support/world.js';
import { environmentOf, json, muster } from './terminal.js';

jest.setTimeout(60_000);

const NAMES = ['ann', 'call 1', "it's $(echo 5) `or` $HOME!", '-x "y"'];
const PLACEHOLDERS: Record<string, string> = { '{"n":NUMBER}': '{"n":1}', 'UNIT=AMOUNT': 'usd=10' };

let w: World;
let isRefundDown = true;
const refunded: number[] = [];
beforeAll(async () => {
  w = await world();
  await w.manager();
  await w.join('ann', [
    workflow('payroll', async (_, flow) => {
      const schema = z.object({ n: z.number() });
      await Promise.all(NAMES.map((key) => flow.decision(key, { question: `Pay ${key}?`, schema })));
    }),
    workflow('listen', (name: string, flow) => flow.event(name)),
    capability('ask').handle((_, context) => context.approval('pay', { question: 'Pay?' })),
    capability('spend').handle(async (_, context) => {
      await (await context.reserve({ usd: 2 })).settle({ usd: 2 });
    }),
    capability('strict', { input: z.object({ n: z.number() }) }).handle(({ n }) => n),
    workflow(capability('shop', { input: z.object({ usd: z.number() }) }), async ({ usd }, flow) => {
      const undo = (): void => {
        if (isRefundDown) throw new NonRetryableError('The bank is down');
        refunded.push(usd);
      };
      await flow.step('charge', () => usd, { undo });
      if (usd > 5) throw new NonRetryableError('Too much');
    }),
    workflow('invoice', async ({ address }: { address: string }, flow) => {
      await flow.step('print', () => address.length);
      await flow.step('send', () => Promise.reject(new NonRetryableError('No such address')));
    }),
  ]);
});
afterAll(() => w.close());

const cli = async (...words: string[]) => (await json(words, environmentOf(w))).document;

function wordsOf(command: string): string[] {
  const words = execFileSync('sh', ['-c', `printf '%s\\n' ${command}`], { encoding: 'utf8' });
  const given = words.trimEnd().split('\n').slice(1);
  return given.map((word) => PLACEHOLDERS[word] ?? word);
}

async function run(command: string, ...more: string[]): Promise<void> {
  const { code, err } = await muster([...wordsOf(command), ...more], environmentOf(w));
  expect({ command, code, err }).toMatchObject({ code: 0 });
}

async function until(id: string, status: string): Promise<void> {
  await eventually(
    () => w.client.task(id),
    (task) => task?.status === status,
  );
  if (status === 'dead') await eventually(() => w.client.instance.ports.letters.find(`${id}:1`), Boolean);
}

const pending = async (id: string) => (await w.client.approvals()).find(({ task }) => task === id)?.approvals ?? [];

interface Suggestion {
  readonly text: string;
  readonly command: string;
}

const SOURCES: Record<string, (id: string) => Promise<Suggestion>> = {
  async why(id) {
    const { sentence, hint } = await cli('task', 'why', id);
    return { text: sentence, command: hint };
  },
  async status(id) {
    const read = async (): Promise<{ detail: string; command: string }> =>
      (await cli('status')).needs.find(({ command }: Suggestion) => command?.includes(id));
    const { detail, command } = await eventually(read, Boolean);
    return { text: detail, command };
  },
};

describe.each(Object.entries(SOURCES))('a command from %s', (_, suggest) => {
  it('grants one approval, whose question is shown', async () => {
    const { id } = await w.client.submit('payroll');
    for (let left = NAMES.length; left > 0; left--) {
      const before = await eventually(
        () => pending(id),
        (keys) => keys.length === left,
      );
      await until(id, 'suspended');
      const { text, command } = await suggest(id);
      await run(command);
      await until(id, left === 1 ? 'completed' : 'suspended');
      const after = await pending(id);
      const granted = before.filter((key) => !after.includes(key));
      expect(granted).toHaveLength(1);
      expect(text).toContain(`Pay ${granted[0]}?`);
    }
  });

  it('that starts a task does not grant its next approval', async () => {
    const { id } = await w.client.submit('ask', {}, { requiresApproval: true });
    const { command } = await suggest(id);
    await run(command);
    await until(id, 'suspended');
    await muster(wordsOf(command), environmentOf(w));
    expect(await pending(id)).toEqual(['pay']);
    await w.client.cancel(id);
  });

  it.each(['fail', 'ask'] as const)('completes a task whose budget is spent, with %s', async (onBudgetSpent) => {
    const { id } = await w.client.submit('spend', {}, { budget: { usd: 1 }, onBudgetSpent });
    await until(id, onBudgetSpent === 'fail' ? 'dead' : 'suspended');
    await run((await suggest(id)).command);
    await until(id, 'completed');
  });

  it('completes a task whose input is invalid', async () => {
    const { id } = await w.client.submit('strict', { n: 'one' });
    await until(id, 'dead');
    await run((await suggest(id)).command, '--set', 'n=1');
    expect(await w.client.result(id)).toBe(1);
  });
});

it.each([
  ['show', /^next: (.*?) \|/m],
  ['groups', /^ +correct +(.*)$/m],
])('dlq %s suggests how to complete a task whose budget is spent', async (verb, line) => {
  const { id } = await w.client.submit('spend', {}, { budget: { usd: 1 }, onBudgetSpent: 'fail' });
  await until(id, 'dead');
  const { out } = await muster(['dlq', verb, ...(verb === 'show' ? [id] : [])], environmentOf(w));
  await run(line.exec(out)![1]!);
  await until(id, 'completed');
});

it('sends an event whose name a shell would expand', async () => {
  const { id } = await w.client.submit('listen', NAMES[2]);
  await until(id, 'suspended');
  await run((await SOURCES.why!(id)).command);
  await w.client.result(id);
});

it('names the steps that keep the old input after an edit', async () => {
  const { id } = await w.client.submit('invoice', { address: 'old' });
  await until(id, 'dead');
  const kept = "keep their results from the old input: 'print'";
  expect((await muster(['dlq', 'edit', id, '--set', 'address=new'], environmentOf(w))).out).toContain(`${kept}.`);
  const { notes } = await cli('dlq', 'show', id);
  expect(notes.join()).toContain("these failed steps get new idempotency keys: 'send'");
  expect((await muster(['dlq', 'replay', id, '--dry-run'], environmentOf(w))).out).toContain(kept);
});

it('replays a failed compensation with the old input, before the edited workflow', async () => {
  const { id } = await w.client.submit('shop', { usd: 10 });
  const undo = `${id}.undo-1`;
  await until(undo, 'dead');
  await run(`muster dlq replay ${id}`);
  await eventually(() => w.client.instance.ports.letters.find(`${id}:2`), Boolean);
  const { command } = await SOURCES.why!(id);
  const { out } = await muster(['dlq', 'edit', id, '--set', 'usd=5', '--replay'], environmentOf(w));
  expect(out).toContain(`not replayed: task '${undo}' would undo`);
  isRefundDown = false;
  await run(command);
  await until(undo, 'completed');
  await run(`muster dlq replay ${id}`);
  await until(id, 'completed');
  expect(refunded).toEqual([10]);
});
