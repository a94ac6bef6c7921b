// Budgets and guards treat SDK and HTTP agents alike: the same handlers and workflows run in both.
import { agent } from '../../../src/app/agent/define.js';
import type { Client } from '../../../src/app/client/client.js';
import { connect } from '../../../src/app/client/connect.js';
import { untrustedFrom } from '../../../src/core/queue/task/untrusted/contract.js';
import { workflow } from '../../../src/core/workflows/flow/workflow.js';
import { eventually } from '../../support/eventually.js';
import { type Script, type Scripted, startScripted, TRANSPORTS, type Usage } from '../../support/scripted-agents.js';
import { payRun, statesOf, theApproval } from '../policies/budgets/fleet.js';

const USD = { usd: 1 };

describe.each(TRANSPORTS)('an agent %s', (transport) => {
  let client: Client;
  let ran: string[];
  let stops: (() => Promise<void>)[];
  beforeEach(async () => {
    client = await connect({ memory: true, settings: { MUSTER_LOG_LEVEL: 'silent' } });
    [ran, stops] = [[], []];
  });
  afterEach(async () => {
    for (const stop of stops) await stop();
    await client.close();
  });

  const start = async (...offers: Scripted[]) => stops.push(await startScripted(transport, client, offers));
  const submit = (usd: number, name = 'pay') => client.submit(name, {}, { budget: { usd }, onBudgetSpent: 'ask' });
  const reaches = (id: string, status: string) =>
    eventually(
      () => client.task(id),
      (task) => task?.status === status,
    );
  const untilStates = (run: string, states: object) =>
    eventually(
      () => statesOf(client, run),
      (found) => Object.entries(states).every(([state, count]) => found[state] === count),
    );
  /** Waits for the question, and for its task to be suspended. */
  const asker = async (matching?: RegExp): Promise<string> =>
    (await reaches((await theApproval(client, matching)).task, 'suspended'))!.id;
  const refuse = async () => client.refuse(await asker(), { reason: 'enough' });
  const spends = (name: string) => (usage: Usage) => ran.push(name) && usage.spend(USD);
  const BUDGET_SPENT = { status: 'dead', error: { code: 'BUDGET_SPENT' } };

  describe.each([
    ['workflow', true],
    ['handler', false],
  ])('under a budget that asks, a %s', (_, isWorkflow) => {
    const record = (script: Script, name: string, code: (usage: Usage) => unknown) =>
      isWorkflow ? script.steps({ [name]: code }) : script.once(name, code);

    it('is stopped before its next step, and repeats none after the approval', async () => {
      const run = async (script: Script) => {
        for (const name of '12345') await record(script, name, spends(name));
      };
      await start({ name: 'pay', isWorkflow, run });
      const task = await submit(2.5);
      await client.approve(await asker(/^3 USD spent/));
      await client.result(task);
      expect(ran.join('')).toBe('12345');
    });

    it.each([
      ['reports', 1],
      ['reports', 2],
      ['reserves', 1],
      ['reserves', 2],
    ])('that %s pays for no further step after a refusal, in %i tasks', async (how, count) => {
      const run = async (script: Script) => {
        await record(script, '1', async (usage) => {
          ran.push('1');
          await eventually(() => ran.length === count, Boolean);
          await usage.spend(USD);
          await eventually(async () => (await client.budgets.get(script.id)).spent.usd === count, Boolean);
        });
        await record(script, '2', async (usage) => {
          if (how === 'reserves') await usage.pay({ usd: 2 });
          ran.push('2');
        });
      };
      await start({ name: 'pay', isWorkflow, run });
      const tree = await payRun(client, count, { usd: how === 'reserves' ? count + 1 : count }, 'ask');
      await untilStates(tree.id, { suspended: count });
      await refuse();
      await untilStates(tree.id, { dead: count });
      expect(ran.join('')).toBe('1'.repeat(count));
      await client.budgets.raise(tree, { usd: 10 }, { replay: true });
      await untilStates(tree.id, { completed: count });
      expect(ran.join('')).toBe('1'.repeat(count) + '2'.repeat(count));
    });

    it('that is running during the refusal starts no further step', async () => {
      const run = async (script: Script) => {
        await record(script, '1', async (usage) => {
          await spends('1')(usage);
          await client.submit('other', {}, { parent: script.id });
          await eventually(async () => (await client.budgets.get(script.id)).status === 'refused', Boolean);
        });
        await record(script, '2', spends('2'));
      };
      await start({ name: 'pay', isWorkflow, run }, { name: 'other', run: async () => ran.push('other') });
      const task = await submit(1);
      await refuse();
      expect(await client.outcome(task)).toMatchObject(BUDGET_SPENT);
      expect(ran).toEqual(['1']);
      await client.budgets.raise(task, { usd: 10 }, { replay: true });
      await client.result(task);
      expect(ran.filter((name) => name !== 'other')).toEqual(['1', '2']);
    });

    it('that keeps spending within one step is stopped at its second report', async () => {
      const run = (script: Script) =>
        record(script, 'loop', async (usage) => {
          for (;;) await spends('call')(usage);
        });
      await start({ name: 'pay', isWorkflow, run });
      const task = await submit(2);
      await refuse();
      expect(await client.outcome(task)).toMatchObject(BUDGET_SPENT);
      expect(ran).toHaveLength(3);
    });

    it('that is part of a compensation is not stopped', async () => {
      const run = async (script: Script) => {
        const part = { usd: 0.25 };
        for (const name of 'ab')
          await record(script, name, async (usage) => {
            await usage.pay(part);
            await usage.spend(part);
            ran.push(name);
          });
      };
      await start({ name: 'refund', isWorkflow, run });
      const order = workflow('order', async (_, flow) => {
        await flow.step('book', () => flow.context.spend(USD), {
          undo: (_, context) => context.subtask('refund', 'refund'),
        });
        throw Object.assign(new Error('No stock.'), { retryable: false });
      });
      const bob = await agent('bob', order).start(client);
      stops.push(() => bob.stop());
      await client.runOutcome((await submit(1, 'order')).id);
      expect([ran, await client.approvals()]).toEqual([['a', 'b'], []]);
    });
  });

  it('lets concurrent steps finish that each report beyond a budget that asks', async () => {
    const run = async (script: Script) => {
      await script.steps({ a: spends('a'), b: spends('b'), c: spends('c') });
      await script.steps({ d: spends('d') });
    };
    await start({ name: 'pay', isWorkflow: true, run });
    const task = await submit(1);
    await client.approve(await asker());
    await client.result(task);
    expect(ran.sort()).toEqual([...'abcd']);
  });

  it('resumes a workflow that was waiting during the refusal, so that it can handle the failure', async () => {
    const run = async (script: Script) => {
      await script.steps({ first: spends('first') });
      await script.event('go');
      await script.steps({ notify: () => ran.push('notify') });
    };
    await start({ name: 'pay', isWorkflow: true, run }, { name: 'other', run: async () => ran.push('other') });
    const task = await submit(1);
    await reaches(task.id, 'suspended');
    await client.submit('other', {}, { parent: task.id });
    await refuse();
    await client.workflows.send(task, 'go');
    await client.result(task);
    expect(ran).toEqual(['first', 'notify']);
  });

  it('stops a loop without steps at its second report beyond a budget that asks', async () => {
    const run = async (script: Script) => {
      for (;;) await script.spend(USD);
    };
    await start({ name: 'pay', run });
    const task = await submit(2);
    await client.refuse(await asker(/^3 USD spent/), { reason: 'endless' });
    expect(await client.outcome(task)).toMatchObject(BUDGET_SPENT);
  });

  it('starts no handler under a spent budget that does not ask, and fails a report beyond it', async () => {
    await start({ name: 'pay', run: (script) => script.spend({ usd: ran.push(script.id) + 1 }) });
    const task = await client.submit('pay', {}, { budget: USD });
    expect(await client.outcome(task)).toMatchObject(BUDGET_SPENT);
    expect(await client.outcome(await client.submit('pay', {}, { parent: task.id }))).toMatchObject(BUDGET_SPENT);
    expect(ran).toEqual([task.id]);
  });

  describe('with a guard', () => {
    const traceparent = `00-${'a'.repeat(32)}-${'b'.repeat(16)}-01`;
    const outside = () => client.onBehalfOf({ traceparent, untrusted: untrustedFrom('webhook:pr') });
    const guarded = (name: string, untrusted: 'ask' | 'refuse'): Scripted => ({
      name,
      untrusted,
      run: async () => ran.push(name),
    });

    it('runs an untrusted task only after the approval', async () => {
      await start(guarded('deploy', 'ask'));
      const task = await outside().submit('deploy');
      const id = await asker();
      expect(ran).toEqual([]);
      await client.approve(id);
      await client.result(task);
      expect(ran).toEqual(['deploy']);
    });

    it('cancels a task that a person refuses, and fails one that the capability refuses', async () => {
      await start(guarded('deploy', 'ask'), guarded('pay', 'refuse'));
      const task = await outside().submit('deploy');
      await refuse();
      expect(await client.outcome(task)).toMatchObject({ status: 'cancelled', reason: 'refused' });
      const paid = await client.outcome(await outside().submit('pay'));
      expect(paid).toMatchObject({ status: 'dead', attempt: 1, error: { code: 'UNTRUSTED_REFUSED' } });
      expect(ran).toEqual([]);
    });

    it('is suspended when it marks its own task, and continues after the approval', async () => {
      const run = async (script: Script) => {
        await script.once('fetch', () => ran.push('fetch'));
        await script.markUntrusted('web');
        ran.push('use');
      };
      await start({ name: 'browse', untrusted: 'ask', run });
      const task = await client.submit('browse');
      const id = await asker();
      expect(ran).toEqual(['fetch']);
      await client.approve(id);
      await client.result(task);
      expect(ran).toEqual(['fetch', 'use']);
    });

    it('holds a workflow before it receives an untrusted event', async () => {
      const run = async (script: Script) => {
        await script.steps({ book: () => ran.push('book') });
        await script.event('go');
        ran.push('use');
      };
      await start({ name: 'ship', isWorkflow: true, untrusted: 'ask', run });
      const task = await client.submit('ship');
      await outside().workflows.send(task, 'go', 'poison');
      await refuse();
      expect(await client.outcome(task)).toMatchObject({ status: 'cancelled', reason: 'refused' });
      expect(ran).toEqual(['book']);
    });

    it('asks about the guard before it asks for more budget', async () => {
      await start({ name: 'pay', run: spends('pay') as Scripted['run'] }, guarded('deploy', 'ask'));
      const task = await submit(1);
      await client.result(task);
      const child = await outside().submit('deploy', {}, { parent: task.id });
      await client.approve(await asker(/untrusted work/));
      await client.approve(await asker(/1 USD spent/), { key: '#budget-1' });
      await client.result(child);
      expect(ran).toEqual(['pay', 'deploy']);
    });
  });
});
