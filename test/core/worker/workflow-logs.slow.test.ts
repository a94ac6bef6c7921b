// The replay of a workflow neither repeats nor loses log lines, and logging survives an outage.
import * as fc from 'fast-check';
import { capability, type Flow, workflow } from 'muster';
import { StoreUnavailable } from '../../../src/base/errors/errors.js';
import { caseCount } from '../../support/seeds.js';
import { delay, final, offer, outcome, start, stopAgents, useManualWorld, world } from './manual-workflows.js';

useManualWorld();

async function logsOf(id: string, tree = false): Promise<string[]> {
  const lines: string[] = [];
  for await (const { message } of world.client.logs(id, { tree })) lines.push(message);
  return lines;
}

const echo = capability('echo').handle(() => delay(10_000));
const KINDS = ['quick', 'slow', 'sleep', 'task', 'retried'] as const;

it('logs each line once, across suspensions, parallel branches and retries of steps', async () => {
  const failed = new Set<string>();
  const begin = (flow: Flow, kind: (typeof KINDS)[number], name: string): Promise<unknown> => {
    if (kind === 'sleep') return flow.sleep(name, 20_000);
    if (kind === 'task') return flow.task(name, 'echo', {});
    const act = async (key: string) => {
      if (kind === 'retried' && !failed.has(key) && failed.add(key)) throw new Error('busy');
      flow.context.log.info(`in ${name}`);
      if (kind === 'slow') await delay(10_000);
    };
    return flow.step(name, act, { retry: { base_ms: 20_000, cap_ms: 20_000 } });
  };
  const code = async (input: unknown, flow: Flow) => {
    const { log } = flow.context;
    log.info('start');
    const branches = (input as { branches: (typeof KINDS)[number][][] }).branches.map(async (kinds, branch) => {
      for (const [i, kind] of kinds.entries()) {
        const ended = begin(flow, kind, `${branch}-${i}`);
        log.info(`began ${branch}-${i}`);
        await ended;
        log.info(`ended ${branch}-${i}`);
      }
    });
    await Promise.all(branches);
    log.info('end');
  };
  await offer(workflow('logged', code), echo);
  const branches = fc.array(fc.array(fc.constantFrom(...KINDS), { maxLength: 4 }), { minLength: 1, maxLength: 3 });
  await fc.assert(
    fc.property(branches, async (branches) => {
      const id = await start('logged', { branches });
      expect(await outcome(id)).toMatchObject({ status: 'completed' });
      const expected = branches.flatMap((kinds, branch) =>
        kinds.flatMap((kind, i) =>
          ['began', 'ended', ...(kind === 'sleep' || kind === 'task' ? [] : ['in'])].map(
            (at) => `${at} ${branch}-${i}`,
          ),
        ),
      );
      expect((await logsOf(id)).sort()).toEqual(['start', 'end', ...expected].sort());
    }),
    { numRuns: caseCount(25) },
  );
});

it('logs after a step whose result the failed attempt stored but never received', async () => {
  const code = async (_: unknown, flow: Flow) => {
    const { log, attempt } = flow.context;
    log.info('start');
    await flow.step('first', () => delay(1000));
    log.info('after first');
    const flaky = flow.step('flaky', () => {
      log.info(`try ${attempt}`);
      if (attempt === 1) throw new Error('busy');
    });
    await Promise.all([flaky, flow.step('slow', () => delay(3000)).then(() => log.info('after slow'))]);
  };
  await offer(workflow('logged', code));
  const id = await start('logged');
  await outcome(id);
  expect(await logsOf(id)).toEqual(['start', 'after first', 'try 1', 'try 2', 'after slow']);
});

it('repeats only the interrupted step on another agent', async () => {
  const logged = workflow('logged', async (_, flow) => {
    const { log, attempt } = flow.context;
    await flow.step('first', () => delay(1000));
    log.info('after first');
    await flow.step('long', () => {
      log.info(`try ${attempt}`);
      return delay(120_000);
    });
  });
  await offer(logged);
  const id = await start('logged');
  await stopAgents();
  await offer(logged);
  await outcome(id);
  expect(await logsOf(id)).toEqual(['after first', 'try 1', 'try 2']);
});

it('logs only the undo functions during compensation', async () => {
  const code = async (_: unknown, flow: Flow) => {
    const { log } = flow.context;
    log.info('booking');
    await flow.step('book', () => 1, { undo: () => log.info('unbooked') });
    throw final('sold out');
  };
  await offer(workflow('logged', code));
  const id = await start('logged');
  await world.advance(60_000);
  expect(await logsOf(id, true)).toEqual(['booking', 'unbooked']);
});

it('stores the lines of a plain handler across its waits', async () => {
  const polls = capability('logged').handle(async (_, { log, sleep, attempt }) => {
    log.info(`run ${attempt}`);
    for (const n of [1, 2]) {
      log.info('checking');
      await sleep(`nap ${n}`, 60_000);
    }
    log.info('done');
  });
  await offer(polls);
  const id = await start('logged');
  await outcome(id);
  expect(await logsOf(id)).toEqual(['run 1', 'checking', 'checking', 'done']);
});

it('completes a task whose lines cannot be stored, and stores them after the outage', async () => {
  const { output } = world.client.instance.ports;
  const write = output.write.bind(output);
  output.write = () => Promise.reject(StoreUnavailable('it is restarting'));
  await offer(capability('logged').handle((_, { log }) => log.info('written late')));
  const id = await start('logged');
  expect([(await world.client.task(id))?.status, await logsOf(id)]).toEqual(['completed', []]);
  output.write = write;
  await world.advance(1000);
  expect(await logsOf(id)).toEqual(['written late']);
});
