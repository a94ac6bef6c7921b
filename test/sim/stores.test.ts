// Faults in the stores that the random workloads do not write to. Each scenario runs once without faults, and then once
// for each of its store calls, with the connection cut before or after the store executes that call.

import { MemoryWorld, memoryStores } from '../../src/app/memory-stores.js';
import type { Stores } from '../../src/app/stores.js';
import { StoreUnavailable } from '../../src/base/errors/errors.js';
import { type Client, capability } from '../../src/index.js';
import { type Self, simulate, type Tampering } from '../../src/interfaces/testing/index.js';
import { SCENARIOS, type Scenario } from './store-scenarios.js';

type Methods = Record<string, (...args: unknown[]) => Promise<unknown> | AsyncIterable<unknown>>;

/** Managers repeat some calls for as long as they run. */
const MAX_REPEATS = 4;
const STORES = Object.keys(memoryStores(new MemoryWorld())) as (keyof Stores)[];

function methodsIn(stores: Stores, names: readonly (keyof Stores)[]) {
  return names.flatMap((name) => {
    const store = stores[name] as unknown as Methods;
    return Object.keys(store)
      .filter((method) => typeof store[method] === 'function')
      .map((method) => ({ name, store, method }));
  });
}

const asOperation = (act: (client: Client) => Promise<readonly string[]>) => ({
  id: 'test',
  at: 500,
  client: 1,
  text: 'tests',
  perform: act,
});

it('fails every call to every store while Redis is down', async () => {
  const outcomes = new Set<string>();
  const callAll = asOperation(async (client) => {
    for (const { name, store, method } of methodsIn(client.instance.ports, STORES)) {
      const call = store[method]!();
      const response = Symbol.asyncIterator in call ? call[Symbol.asyncIterator]().next() : call;
      outcomes.add(`${name} ${await response.catch(({ code }) => code)}`);
    }
    return [];
  });
  await simulate({
    seed: 1,
    agents: [],
    operations: [callAll],
    faults: [{ at: 400, do: 'store_away', who: '', ms: 500 }],
  });
  expect([...outcomes]).toEqual(STORES.map((name) => `${name} ${StoreUnavailable.code}`));
});

interface Cut {
  readonly call: string;
  readonly when: 'before' | 'after';
}

async function play({ stores, handle }: Scenario, cut?: Cut) {
  const counts = new Map<string, number>();
  const calls: string[] = [];
  const ports: Tampering['ports'] = (linked, { storeLink, kind }) => {
    for (const { name, store, method } of methodsIn(linked, stores)) {
      const send = store[method]!;
      const key = `${name}.${method} by ${kind}`;
      store[method] = (...args) => {
        const count = (counts.get(key) ?? 0) + 1;
        counts.set(key, count);
        const call = `${key} #${count}`;
        if (count <= MAX_REPEATS) calls.push(call);
        if (call !== cut?.call) return send(...args);
        storeLink.partition(cut.when === 'before' ? 'to' : 'from');
        const response = send(...args);
        storeLink.cut();
        storeLink.heal();
        return response;
      };
    }
    return linked;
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
