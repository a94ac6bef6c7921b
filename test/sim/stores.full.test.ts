// Faults in the stores that the random workloads do not write to. Each scenario runs once without faults, and then once
// for each of its store calls, with the connection cut before or after the store executes that call.

import type { Stores } from '../../src/app/stores.js';
import { afterMicrotasks } from '../../src/base/async/event-loop.js';
import { StoreUnavailable } from '../../src/base/errors/errors.js';
import { type Client, capability } from '../../src/index.js';
import { type Self, simulate, type Tampering } from '../../src/interfaces/testing/index.js';
import { SCENARIOS, type Scenario } from './store-scenarios.js';

type Method = (...args: unknown[]) => unknown;

/** Managers repeat some calls for as long as they run. */
const MAX_REPEATS = 4;

const asOperation = (act: (client: Client) => Promise<readonly string[]>) => ({
  id: 'test',
  at: 500,
  client: 1,
  text: 'tests',
  perform: act,
});

it('fails the calls of a store while Redis is down', async () => {
  const codes: unknown[] = [];
  const call = asOperation(async ({ instance: { ports } }) => {
    for (const read of [() => ports.tasks.find('a'), () => ports.locks.find('a'), () => ports.limits.clear('a')])
      await read().catch(({ code }) => codes.push(code));
    return [];
  });
  await simulate({
    seed: 1,
    agents: [],
    operations: [call],
    faults: [{ at: 400, do: 'store_away', who: '', ms: 500 }],
  });
  expect(codes).toEqual(Array(3).fill(StoreUnavailable.code));
});

interface Cut {
  readonly call: string;
  readonly when: 'before' | 'after';
}

async function play({ stores, handle }: Scenario, cut?: Cut) {
  const counts = new Map<string, number>();
  const calls: string[] = [];
  const ports: Tampering['ports'] = (linked, { storeLink, kind }) => {
    const counting =
      (key: string, send: Method): Method =>
      (...args) => {
        const count = (counts.get(key) ?? 0) + 1;
        counts.set(key, count);
        const call = `${key} #${count}`;
        if (count <= MAX_REPEATS) calls.push(call);
        if (call !== cut?.call) return send(...args);
        storeLink.partition(cut.when === 'before' ? 'to' : 'from');
        // A store sends its first command a few microtasks later.
        afterMicrotasks(() => {
          storeLink.cut();
          storeLink.heal();
        });
        return send(...args);
      };
    const counted = (name: keyof Stores) =>
      new Proxy(linked[name] as object, {
        get(store, method) {
          const member = Reflect.get(store, method);
          return typeof member === 'function'
            ? counting(`${name}.${String(method)} by ${kind}`, member.bind(store))
            : member;
        },
      });
    return { ...linked, ...Object.fromEntries(stores.map((name) => [name, counted(name)])) };
  };
  let runs = 0;
  const offers = (self: Self) => [
    capability('scenario', { retry: { base_ms: 10 } }).handle((_, context) => handle(context, self)),
    capability('echo').handle((input) => input),
    capability('dies-once', { retry: { max_attempts: 1 } }).handle(() => {
      runs += 1;
      if (runs === 1) throw new Error('not yet');
      return runs;
    }),
    capability('large').handle(() => 'x'.repeat(1_100_000)),
  ];
  let outcome: unknown;
  const submit = asOperation(async (client) => {
    const { id } = await client.submit('scenario');
    outcome = await client.result(id).catch(String);
    return [id];
  });
  const agents = [{ id: 'ann', offers, options: { concurrency: 2 } }];
  const { violations } = await simulate({ seed: 1, managers: 1, agents, operations: [submit] }, { ports });
  return { calls, outcome, violations };
}

it.each(SCENARIOS)(
  '$title, whichever store call fails',
  async (scenario) => {
    const { calls, ...undisturbed } = await play(scenario);
    expect(undisturbed).toEqual({ outcome: scenario.result, violations: [] });
    expect(new Set(calls.map((call) => call.split('.')[0]))).toEqual(new Set(scenario.stores));
    const cuts = calls.flatMap((call): Cut[] => [
      { call, when: 'before' },
      { call, when: 'after' },
    ]);
    const wrong = [];
    for (const cut of cuts) {
      const { outcome, violations } = await play(scenario, cut);
      if (violations.length > 0 || JSON.stringify(outcome) !== JSON.stringify(scenario.result))
        wrong.push({ ...cut, outcome, violations });
    }
    expect(wrong).toEqual([]);
  },
  60_000,
);
