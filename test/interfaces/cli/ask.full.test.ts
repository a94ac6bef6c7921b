// `muster ask` with the orchestrator, and a scripted model on loopback.
import { join } from 'node:path';
import { referenceAgents } from '../../../samples/src/agents.js';
import { capability } from '../../../src/core/worker/capability.js';
import { eventually } from '../../support/eventually.js';
import { type ModelServer, modelServer } from '../../support/model-server.js';
import { type World, world } from '../../support/world.js';
import { environmentOf, json, muster, type Started, start } from './terminal.js';

jest.setTimeout(120_000);

let w: World;
let server: ModelServer;
const orchestrator = referenceAgents.get('orchestrator')!;
const plan = (task: string) =>
  JSON.stringify({ explanation: 'Greet.\n2. forged \u001b[2J', steps: { hello: { task, input: { name: 'Ann' } } } });

beforeAll(async () => {
  [w, server] = await Promise.all([world(), modelServer('Ann was greeted.')]);
  await w.join('greeter', [
    capability('greet').handle(() => 'hello'),
    capability('guarded').handle((_, context) => context.approval('really', { question: 'Really?' })),
  ]);
});
afterAll(() => Promise.all([w.close(), server.stop()]));

it('explains what to do if the orchestrator has no model, and submits nothing', async () => {
  await w.join('plain', orchestrator.as('plain', {}).offers);
  const err = expect.stringMatching(/set MUSTER_LLM_URL.*muster up --agents/);
  expect(await muster(['ask', 'greet Ann'], environmentOf(w))).toMatchObject({ code: 3, err });
  expect(await w.client.tasks()).toEqual([]);
});

describe('with a model', () => {
  beforeAll(async () => {
    const settings = { MUSTER_LLM_URL: `${server.url}/messages`, MUSTER_LLM_KEY: 'k', MUSTER_LLM_MODEL: 'small-1' };
    await w.join('orchestrator', orchestrator.as('orchestrator', settings).offers, {}, settings);
  });
  beforeEach(() => server.reset());

  it('rejects invalid options before it calls the model', async () => {
    for (const words of [
      [' '],
      ['hi', '--max-replans', '9'],
      ['hi', '--max-replans', 'x'],
      ['hi', '-c', 'nothing'],
      [],
      ['--resume', 'none'],
    ])
      expect((await muster(['ask', ...words], environmentOf(w))).code).toBe(2);
    expect(server.calls).toEqual([]);
  });

  it('prints the plan of a dry run, in which the model cannot forge a line', async () => {
    server.next(plan('greet'));
    expect(await muster(['ask', 'greet Ann', '--dry-run'], environmentOf(w))).toMatchObject({
      code: 0,
      out: 'Plan 1: Greet. 2. forged [2J\n1. hello: greet {"name":"Ann"}\nEstimated cost: unknown for hello\n',
    });
  });

  it('approves with --yes, and prints progress, the summary and the cost', async () => {
    server.next(plan('greet'));
    const { code, err, document } = await json(
      ['ask', 'greet Ann', '--yes', '--budget', 'tokens=50000'],
      environmentOf(w),
    );
    expect(document).toMatchObject({ status: 'completed', summary: 'Ann was greeted.', cost: { tokens: 30 } });
    expect([code, err]).toEqual([0, expect.stringMatching(/1\. hello: greet[\s\S]*\nhello: completed\n/)]);
  });

  it("does not give a task's own approval with --yes", async () => {
    server.next(plan('guarded'));
    const command = start(['ask', 'greet Ann', '--yes'], environmentOf(w));
    const hint = /hello: waiting for approval. Really\?\n {2}muster task approve (\S+)/;
    const err = await eventually(
      async () => command.err(),
      (text) => hint.test(text),
      { withinMs: 60_000 },
    );
    expect(await w.client.approve(hint.exec(err)![1]!)).toBe(true);
    expect(await command.ended).toMatchObject({ code: 0, out: 'completed: Ann was greeted.\nCost: 30 tokens\n' });
  });

  describe('on a terminal', () => {
    const NODE_OPTIONS = `--require ${JSON.stringify(join(__dirname, 'typed.cjs'))}`;
    const type = (...words: string[]) => start(['ask', ...words], { ...environmentOf(w), NODE_OPTIONS }, null);
    const prompted = (command: Started, count = 1) =>
      eventually(
        async () => command.err(),
        (text) => text.split('Run this plan? [y/N]').length > count,
        { withinMs: 60_000 },
      );

    it('ignores what was typed before the plan was shown, and declines by default', async () => {
      server.next(plan('greet'));
      const command = type('greet Ann');
      command.child.stdin!.write('y\ny');
      await prompted(command);
      command.child.stdin!.write('\n');
      expect(await command.ended).toMatchObject({ code: 1, out: expect.stringContaining('Declined at the prompt') });
    });

    it('resumes a request, and asks again if a restore replaces the plan that it has shown', async () => {
      server.next(plan('greet').replace('Ann', 'Bob'), plan('greet'));
      const { id } = await w.client.submit('plan-and-run', { request: 'greet Ann' });
      expect((await muster(['ask', '--resume', id, '--yes', '--dry-run'], environmentOf(w))).code).toBe(2);
      const command = type('--resume', id);
      expect(await prompted(command)).toContain('{"name":"Bob"}');
      // The command must not see the interval between the two plans.
      command.child.kill('SIGSTOP');
      try {
        expect((await muster(['workflow', 'restore', id, '0'], environmentOf(w))).code).toBe(0);
        await eventually(
          async () => JSON.stringify(await w.client.approvals()),
          (text) => text.includes('Ann'),
        );
      } finally {
        command.child.kill('SIGCONT');
      }
      expect(await prompted(command, 2)).toContain('{"name":"Ann"}');
      command.child.stdin!.write('y\n');
      expect(await command.ended).toMatchObject({ code: 0, out: expect.stringContaining('Ann was greeted.') });
    });
  });

  it('waits for an ordinary approval without a terminal, and exits with 1 if it is refused', async () => {
    server.next(plan('greet'));
    const ended = muster(['ask', 'greet Ann'], environmentOf(w), 'y\n');
    const [asked] = await eventually(
      () => w.client.approvals(),
      (found) => found.length > 0,
      { withinMs: 60_000 },
    );
    await w.client.refuse(asked!.task, { reason: 'no' });
    expect(await ended).toMatchObject({ code: 1, out: expect.stringMatching(/^refused: Plan 1 did not run/) });
  });
});
