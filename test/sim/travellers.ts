// Agents that run workflows. Each piece of code records that it ran, and each step records that its result arrived,
// after which it must not run again.
import { capability } from '../../src/core/worker/capability.js';
import type { Flow } from '../../src/core/workflows/flow/flow.js';
import { workflow } from '../../src/core/workflows/flow/workflow.js';
import type { Self, SimulatedAgent } from '../../src/interfaces/testing/simulation/fleet.js';
import { Chance } from '../../src/interfaces/testing/simulation/seeded-random.js';
import type { Operation, SimulationPlan } from '../../src/interfaces/testing/simulation/simulate.js';
import { CLIENTS, planOf } from './plan.js';

export interface Travels {
  /** Pieces of code that ran. */
  ran: number;
  ended: number;
  readonly wrong: string[];
}

const STEPS = 4;

function travellers(travels: Travels): SimulatedAgent[] {
  const finished = new Set<string>();
  const trip = (self: Self) =>
    workflow('trip', async (input, flow: Flow) => {
      const { fails } = input as { fails: boolean };
      const step = async (name: string): Promise<void> => {
        const place = `${flow.id} ${name}`;
        const result = await flow.step(name, async () => {
          if (self.process.isRunning && finished.has(place)) travels.wrong.push(`${place} ran again`);
          travels.ran += 1;
          await self.sleep(30);
          return name;
        });
        if (result !== name) travels.wrong.push(`${place} returned ${result}`);
        if (self.process.isRunning) finished.add(place);
      };
      for (let n = 1; n <= STEPS; n++) {
        await step(`city ${n}`);
        if (n === 2) await flow.sleep('rest', 1500);
        const hotel = await flow.task(`hotel ${n}`, 'book', { n });
        if (hotel !== n * 2) travels.wrong.push(`${flow.id} hotel ${n} is ${hotel}`);
        await flow.update(`note ${n}`, ({ cities = [] }) => ({ cities: [...(cities as number[]), n] }));
      }
      const both = await flow.all({ left: ['book', { n: 1 }], right: ['book', { n: 2 }] });
      if (JSON.stringify(both) !== '{"left":2,"right":4}') travels.wrong.push(`${flow.id} got ${JSON.stringify(both)}`);
      const { cities } = await flow.update('last', (state) => state);
      if (JSON.stringify(cities) !== '[1,2,3,4]') travels.wrong.push(`${flow.id} was in ${JSON.stringify(cities)}`);
      if (fails) throw Object.assign(new Error('no way home'), { retryable: false });
      travels.ended += self.process.isRunning ? 1 : 0;
      return 'home';
    });
  const book = (self: Self) =>
    capability('book').handle(async (input) => {
      await self.sleep(40);
      return (input as { n: number }).n * 2;
    });
  const offers = (self: Self) => [trip(self), book(self)];
  return ['ann', 'ben', 'cat'].map((id) => ({ id, offers, options: { concurrency: 2 } }));
}

export function tripPlan(seed: number, travels: Travels): SimulationPlan {
  const plan = planOf(seed, { only: ['submit'] });
  const chance = Chance.of(seed, 'trips');
  const operations: Operation[] = Array.from({ length: 1 + chance.below(3) }, (_, i) => ({
    id: `trip-${i + 1}`,
    at: 200 + chance.below(3000),
    client: 1 + chance.below(CLIENTS),
    text: 'a trip',
    perform: async (client) => [(await client.submit('trip', { fails: chance.hit(0.1) })).id],
  }));
  return { ...plan, agents: travellers(travels), operations, drainMs: 400_000 };
}
