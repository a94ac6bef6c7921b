// What a deployment of changed code does to a running workflow, and what the check says about it beforehand.
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import * as fc from 'fast-check';
import { capability, type Flow, workflow } from 'muster';
import { checkWorkflows, rehearseWorkflows } from 'muster/testing';
import { startTrialAgent } from '../../../src/app/agent/agent.js';
import type { RecordQuery } from '../../../src/core/workflows/histories/record.js';
import { storedRecords } from '../../../src/core/workflows/histories/stored-records.js';
import { checkRecords } from '../../../src/integrations/changes/check.js';
import {
  delay,
  final,
  offer,
  outcome,
  replay,
  result,
  start,
  stopAgents,
  useManualWorld,
  world,
} from '../../core/worker/manual-workflows.js';
import { eventually } from '../../support/eventually.js';

useManualWorld();

type Code = (flow: Flow, step: (name: string) => Promise<string>) => Promise<unknown>;
let ran: string[];
beforeEach(() => {
  ran = [];
});

const order = (code: Code, options = {}) =>
  workflow(
    'order',
    (_, flow) => code(flow, (name) => flow.step(name, () => `result of ${ran[ran.push(name) - 1]}`)) as never,
    options,
  );

async function begin(code: Code, options = {}): Promise<string> {
  await offer(order(code, options));
  return start('order');
}
async function deploy(code: Code, options = {}): Promise<void> {
  await stopAgents();
  ran.length = 0;
  await offer(order(code, options));
}
async function check(code: Code, options = {}, ids?: string[]) {
  const before = [...ran];
  const { findings } = await checkWorkflows(order(code, options), { from: world.client, ids });
  expect(ran).toEqual(before);
  return findings.map(({ kind, steps, message }) => `${kind}: ${steps.join(', ') || message}`).sort();
}
const send = (id: string, event: string) => world.until(world.client.workflows.send(id, event, true));
async function logOf(id: string): Promise<string[]> {
  const lines: string[] = [];
  for await (const line of world.client.logs(id)) lines.push(line.message);
  return lines;
}

const charging =
  (name: string): Code =>
  async (flow, step) => {
    const receipt = await step(name);
    await flow.event('shipped');
    await step('mail');
    await flow.event('delivered');
    return receipt;
  };

describe('a renamed step', () => {
  it('is named by the check, runs again, and is logged once', async () => {
    const id = await begin(charging('debit'));
    expect(await check(charging('debit'))).toEqual([]);
    expect(await check(charging('charge'))).toEqual(['behind: charge', 'unreached: debit']);
    await deploy(charging('charge'), { strict: false });
    await send(id, 'shipped');
    await world.advance(10_000);
    expect(await check(charging('charge'))).toEqual([]);
    await send(id, 'delivered');
    await result(id);
    expect(ran).toEqual(['charge', 'mail']);
    expect(await logOf(id)).toEqual([
      expect.stringContaining("step 'charge' is new"),
      expect.stringContaining("no longer reaches the recorded step 'debit'"),
    ]);
  });

  it('holds a strict workflow, which continues with the earlier code', async () => {
    const id = await begin(charging('debit'), { strict: true });
    await deploy(charging('charge'), { strict: true });
    await send(id, 'shipped');
    await send(id, 'delivered');
    await world.advance(600_000);
    expect(ran).toEqual([]);
    expect(await logOf(id)).toEqual([expect.stringMatching(/'charge' is new.*'debit'.*has not run/)]);
    await deploy(charging('debit'), { strict: true });
    expect(await result(id)).toBe('result of debit');
    expect(ran).toEqual(['mail']);
  });

  it('is held although the code reaches the last step without it', async () => {
    const code =
      (name: string): Code =>
      async (flow, step) => {
        void step(name);
        await flow.sleep('pause', 2000);
        await flow.event('shipped');
      };
    const id = await begin(code('debit'));
    await deploy(code('charge'), { strict: true });
    await send(id, 'shipped');
    await world.advance(60_000);
    expect(ran).toEqual([]);
  });

  it.each([0, 100])('is held beside a step that failed after %i ms and is repeated', async (ms) => {
    const code =
      (name: string): Code =>
      (flow) =>
        Promise.all([
          flow.step('ship', () =>
            name === 'debit'
              ? (ms > 0 ? delay(ms) : Promise.resolve()).then(() => Promise.reject(final('down')))
              : delay(20_000),
          ),
          flow.step(name, () => delay(200).then(() => ran.push(name))),
        ]);
    const id = await begin(code('debit'));
    expect(ran).toEqual(['debit']);
    expect(await check(code('charge'))).toEqual([]);
    expect(await check(code('charge'), {}, [id])).toEqual(['behind: charge']);
    await deploy(code('charge'), { strict: true });
    await replay(id);
    await world.advance(120_000);
    expect(ran).toEqual([]);
    expect(await logOf(id)).toEqual([expect.stringContaining("'charge' is new")]);
  });

  it('is held behind an undone step, unless that step then has another result', async () => {
    const code =
      (name: string, booking?: string): Code =>
      async (flow, step) => {
        const booked = await flow.step('book', () => booking, { undo: () => undefined });
        await (booked === undefined ? step(name) : step('voucher'));
        if (name === 'debit' && booked === undefined) throw final('out of stock');
      };
    const [same, other] = [await begin(code('debit')), await start('order')];
    await world.advance(60_000);
    const options = { renewKeys: false };
    expect(await check(code('debit'), options, [other])).toEqual([]);
    expect(await check(code('charge'), options, [other])).toEqual(['behind: charge', 'unreached: debit']);
    await deploy(code('debit', 'B-7'), options);
    await replay(other);
    await result(other);
    expect([ran, await logOf(other)]).toEqual([['voucher'], []]);
    await deploy(code('charge'), options);
    await replay(same);
    await world.advance(120_000);
    expect([ran, await logOf(same)]).toEqual([[], [expect.stringContaining("'charge' is new")]]);
  });

  it('is found behind an approval whose question has changed too', async () => {
    const code =
      (question: string, name: string): Code =>
      async (flow, step) => {
        if (await flow.approval('pay', { question })) await charging(name)(flow, step);
      };
    const id = await begin(code('Pay?', 'debit'));
    await world.until(world.client.approve(id));
    await world.advance(5000);
    expect(await check(code('Pay now?', 'charge'), { strict: false })).toEqual([
      'approval: pay',
      'behind: charge',
      'unreached: debit',
    ]);
    await deploy(code('Pay now?', 'charge'));
    await send(id, 'shipped');
    await world.advance(60_000);
    expect(ran).toEqual([]);
    expect(await world.client.task(id)).toMatchObject({ error: { code: 'WORKFLOW_HELD' } });
  });

  it('does not make the ordinary steps after it suspect', async () => {
    const code =
      (name: string): Code =>
      async (flow, step) => {
        await flow.event(name);
        await step('ship');
        await flow.event('delivered');
        await step('mail');
      };
    const id = await begin(code('paid'));
    await deploy(code('payment'), { strict: false });
    for (const event of ['paid', 'payment', 'delivered']) {
      await send(id, event);
      await world.advance(10_000);
    }
    await result(id);
    expect(await logOf(id)).toEqual([
      expect.stringContaining("'payment' is new"),
      expect.stringContaining("step 'paid'"),
    ]);
  });
});

describe('a step that is added to a loop', () => {
  const loop =
    (added?: (flow: Flow) => boolean): Code =>
    async (flow, step) => {
      for (let round = 1; round <= 4; round++) {
        await step(`work ${round}`);
        if (added?.(flow)) await step(`audit ${round}`);
        await flow.event(`next ${round}`);
      }
    };
  async function inThirdRound(): Promise<string> {
    const id = await begin(loop());
    await send(id, 'next 1');
    await send(id, 'next 2');
    await world.advance(10_000);
    return id;
  }

  it('is reported for every past round, and not for later ones', async () => {
    const id = await inThirdRound();
    expect(await check(loop(() => true))).toEqual(['behind: audit 1, audit 2, audit 3']);
    await deploy(
      loop(() => true),
      { strict: false },
    );
    await send(id, 'next 3');
    await send(id, 'next 4');
    await result(id);
    expect(ran).toEqual(['audit 1', 'audit 2', 'audit 3', 'work 4', 'audit 4']);
    expect((await logOf(id)).map((line) => /'(.*?)'/.exec(line)![1])).toEqual(['audit 1', 'audit 2', 'audit 3']);
  });

  it('runs only from now on under a patch, in every replay', async () => {
    const patched = loop((flow) => flow.patched('audit'));
    const id = await inThirdRound();
    expect(await check(patched)).toEqual([]);
    await deploy(patched, { strict: true });
    await send(id, 'next 3');
    await world.advance(10_000);
    expect(await check(patched)).toEqual([]);
    await send(id, 'next 4');
    await result(id);
    expect(ran).toEqual(['work 4', 'audit 4']);
    expect(await logOf(id)).toEqual([]);
    ran.length = 0;
    await start('order');
    expect(ran).toEqual(['work 1', 'audit 1']);
  });
});

describe('a patch', () => {
  it('keeps a step that was interrupted', async () => {
    const code =
      (isPatched: boolean): Code =>
      async (flow, step) => {
        if (isPatched && flow.patched('rename')) return step('charge');
        return flow.step('debit', async () => (isPatched ? 'debited' : delay(3_600_000)));
      };
    const id = await begin(code(false));
    await deploy(code(true));
    expect(await result(id)).toBe('debited');
  });

  it('has the same results when compensation looks for the steps to undo', async () => {
    const undone: string[] = [];
    const code =
      (isPatched: boolean): Code =>
      async (flow) => {
        for (const round of [1, 2]) {
          const name = `${isPatched && flow.patched('rename') ? 'charge' : 'debit'} ${round}`;
          await flow.step(name, () => name, { undo: (given) => undone.push(given) });
          if (round === 1) await flow.event('next');
        }
        throw final('out of stock');
      };
    const id = await begin(code(false));
    await deploy(code(true));
    await send(id, 'next');
    await outcome(id);
    await world.advance(60_000);
    expect(undone).toEqual(['charge 2', 'debit 1']);
  });

  it('applies to the steps that a restore runs again', async () => {
    const code =
      (isPatched: boolean): Code =>
      async (flow, step) => {
        await step('first');
        await charging(isPatched && flow.patched('rename') ? 'charge' : 'debit')(flow, step);
      };
    const id = await begin(code(false));
    await deploy(code(true), { strict: true });
    await world.until(world.client.workflows.restoreCheckpoint(id, 'first'));
    await world.advance(60_000);
    expect(ran).toEqual(['charge']);
  });
});

describe('a strict workflow', () => {
  it('continues without a step that was removed only after a patch', async () => {
    const id = await begin(charging('debit'));
    const code: Code = async (flow, step) => {
      await flow.event('shipped');
      await step('mail');
    };
    expect(await check(code)).toEqual(['unreached: debit']);
    await deploy(code, { strict: true });
    await send(id, 'shipped');
    await world.advance(60_000);
    expect(await world.client.task(id)).toMatchObject({ error: { code: 'WORKFLOW_HELD' } });
    const patched: Code = async (flow, step) => {
      await flow.event('shipped');
      if (flow.patched('no debit')) await step('mail');
    };
    await deploy(patched, { strict: true });
    await result(id);
    expect(await logOf(id)).toContainEqual(expect.stringContaining("step 'debit'"));
  });

  it('does not bypass an approval that was removed', async () => {
    const id = await begin(async (flow, step) => (await flow.approval('release')) && step('ship'));
    await deploy((_, step) => step('ship'), { strict: true });
    await world.until(world.client.refuse(id, { reason: 'no' }));
    await world.advance(60_000);
    expect(ran).toEqual([]);
  });

  it('accepts a fix before the step that failed', async () => {
    const id = await begin(async (flow, step) => {
      await step('first');
      await flow.step('second', () => Promise.reject(final('no such table')));
    });
    await deploy(async (_, step) => [await step('first'), await step('create table'), await step('second')], {
      strict: true,
    });
    await replay(id);
    await result(id);
    expect(await logOf(id)).toEqual([]);
  });

  it('continues after its task has been handed off and back', async () => {
    const review = capability('review').handle(async (_, context) => {
      await context.sleep('read', 2000);
      await context.handOff('order', { reason: 'reviewed' });
      return null;
    });
    await offer(review);
    const id = await begin(
      async (flow, step) => {
        await step('draft');
        if ((await flow.context.handoffs()).length === 0) await flow.context.handOff('review', { reason: 'check' });
        return step('publish');
      },
      { strict: true },
    );
    expect(await result(id)).toBe('result of publish');
    expect(await logOf(id)).toEqual([]);
  });
});

it('refuses to fork behind a step whose name has the id of the workflow', async () => {
  const id = await begin((flow, step) => step('first').then(() => charging(`debit ${flow.id}`)(flow, step)));
  await expect(world.client.workflows.fork(id, `debit ${id}`)).rejects.toMatchObject({ code: 'CANNOT_FORK' });
  const fork = await world.until(world.client.workflows.fork(id, 'first'));
  await world.advance(5000);
  expect(ran).toEqual(['first', `debit ${id}`, `debit ${fork.id}`]);
});

it('does not take the steps of a handler that handed its task over for those of the workflow', async () => {
  await offer(
    order((_, step) => step('refund'), { strict: true }),
    capability('triage').handle(async (_, context) => {
      await context.sleep('think', 100);
      return context.handOff('order', { reason: 'a refund' });
    }),
  );
  const id = await start('triage');
  expect(await result(id)).toBe('result of refund');
  expect(await logOf(id)).toEqual([]);
});

describe('the check', () => {
  it('names a missing version, a changed kind, and code that throws', async () => {
    await begin(charging('debit'));
    const previous = [order(charging('debit'))];
    expect(await check(charging('charge'), { version: '2' })).toEqual([expect.stringMatching(/^version: .*'1'/)]);
    expect(await check(charging('charge'), { version: '2', previous })).toEqual([]);
    expect(await check((flow) => flow.sleep('debit', 1))).toEqual([expect.stringMatching(/^kind: .*'debit'/)]);
    expect(await check(() => Promise.reject(new Error('no currency')))).toEqual([
      expect.stringMatching(/^error: .*no currency/),
    ]);
  });

  it('says where it would need the result of a new step', async () => {
    await begin(charging('debit'));
    const code: Code = async (flow, step) => {
      await flow.task('rates', 'rates').then((rates) => (rates as { all: string[] }).all.join());
      await charging('debit')(flow, step);
    };
    expect(await check(code)).toEqual(['behind: rates', 'error: rates']);
  });

  it('follows locks, updates, subtasks and dependencies, and changes nothing', async () => {
    const code: Code = async (flow, step) => {
      const { quote } = await flow.context.dependencies();
      await flow.update('begin', () => ({ updates: ran.push('update') }));
      await flow.context.once(`notify ${flow.id}`, () => ran.push('once'));
      await flow.context.lock('account:1', async () => {
        await step(`book ${quote}`);
        await Promise.all([flow.task('later', 'nobody'), flow.step('slow', () => flow.context.sleep('inner', 1e9))]);
      });
    };
    await offer(
      order(code),
      capability('quote').handle(() => 7),
    );
    const quote = await world.client.submit('quote', {});
    await result(quote.id);
    const id = await start('order', {}, { dependencies: { quote } });
    const before = await world.client.workflows.getState(id);
    expect(ran).toEqual(['update', 'once', 'book 7']);
    expect(await check(code)).toEqual([]);
    expect(await world.client.workflows.getState(id)).toEqual(before);
  });

  it('says that it cannot follow a wait through the client', async () => {
    const code: Code = async (flow, step) => {
      const { client } = flow.context;
      await client.result(await client.submit('echo', {}, { idempotencyKey: 'echo' }));
      await charging('debit')(flow, step);
    };
    await offer(capability('echo').handle(() => null));
    await begin(code);
    expect(await check(code)).toEqual([expect.stringContaining("waits for a task of 'echo' through its client")]);
  });

  it('keeps nothing of a batch in memory', async () => {
    await begin(charging('debit'));
    let sandbox: WeakRef<object> | undefined;
    await check((flow, step) => {
      sandbox = new WeakRef(flow.context.client.instance.ports.workflows);
      return charging('debit')(flow, step);
    });
    setFlagsFromString('--expose-gc');
    const isCollected = (): boolean => {
      runInNewContext('gc')();
      return sandbox!.deref() === undefined;
    };
    expect(await eventually(isCollected, Boolean)).toBe(true);
  });

  it('takes a history of format 1, which has no version, for one of the first', async () => {
    const entries = [{ at: 1, entry: { kind: 'step', name: 'debit', output: 1 } }] as const;
    const about = {
      format: 1,
      id: 'old',
      type: 'order',
      phase: 'waiting',
      started_at: '',
      input: {},
      state: {},
    } as const;
    async function* source() {
      yield { ...about, doing: { shipped: 2 }, entries };
    }
    const reports = ['1', '2'].map((version) =>
      checkRecords(startTrialAgent, [order(charging('debit'), { version })], source),
    );
    expect(await Promise.all(reports)).toMatchObject([{ findings: [] }, { findings: [{ kind: 'version' }] }]);
  });

  it('reports every history that it cannot read as unsafe, with the cause', async () => {
    const ids = [await begin(charging('debit')), await start('order'), await start('order')];
    const { ports, config } = world.client.instance;
    const unreadable = 'Its history has 0 of 1 entries.';
    await fc.assert(
      fc.property(fc.subarray(ids, { minLength: 1 }), async (damaged) => {
        async function* source(query: RecordQuery) {
          for await (const record of storedRecords(ports, { config })(query)) {
            const { format, id, type, phase } = record;
            yield damaged.includes(id) ? { format, id, type, phase, unreadable } : record;
          }
        }
        expect(await checkRecords(startTrialAgent, [order(charging('debit'))], source)).toMatchObject({
          safe: false,
          checked: ids.length,
          unsafe: damaged.length,
          findings: [{ kind: 'unreadable', message: unreadable, examples: expect.arrayContaining(damaged) }],
        });
      }),
      { numRuns: 5 },
    );
  });

  it('refuses an unknown id and options of the wrong type, instead of passing', async () => {
    await begin(charging('debit'));
    const [code, from, budget] = [order(charging('debit')), world.client, { usd: 1 }];
    const calls = [
      () => checkWorkflows(code, { from, ids: ['mistyped'] }),
      () => checkWorkflows(code, { from, ids: 'mistyped' as never }),
      () => checkWorkflows(code, { from, last: 0 }),
      () => checkWorkflows('agent.mjs' as never, { from }),
      () => rehearseWorkflows(code, { from, budget, last: '1' as never }),
      () => rehearseWorkflows(code, { from, budget, score: 'score.mjs' as never }),
    ];
    for (const call of calls) await expect(call()).rejects.toMatchObject({ code: 'INVALID_INPUT' });
  });

  it('refuses a plain handler, whose effects it could not withhold', async () => {
    const handler = capability('order', { tags: ['workflow'] }).handle(() => ran.push('handler'));
    await expect(checkWorkflows(handler, { from: world.client })).rejects.toMatchObject({ code: 'NOT_SUPPORTED' });
  });
});
