// Runs workflows in memory on a manual clock, in a new world for each test.
import { agent, type Offer } from 'muster';
import { ManualWorld } from 'muster/testing';
import { storeReader } from '../../../src/app/stores.js';
import { DeadLetters } from '../../../src/modules/dead-letters/dead-letters.js';
import { explain } from '../../../src/modules/views/why/read.js';

export const HOUR = 3_600_000;
export const DAY = 24 * HOUR;

export let world: ManualWorld;
const running: { stop(): Promise<unknown> }[] = [];
let agents = 0;

/** Call it once at the top of a test file. */
export function useManualWorld(): void {
  beforeEach(async () => {
    world = await ManualWorld.open();
  });
  afterEach(async () => {
    await stopAgents();
    await world.close();
  });
}

export async function offer(...offers: Offer[]): Promise<void> {
  running.push(await agent(`agent-${++agents}`, offers, { concurrency: 20 }).start(world.client));
}

export async function stopAgents(): Promise<void> {
  for (const each of running.splice(0)) await world.until(each.stop());
}

/** Submits a task, and lets it run until it is suspended or has ended. */
export async function start(name: string, input: unknown = {}, options = {}): Promise<string> {
  const { id } = await world.client.submit(name, input, options);
  await world.advance(5000);
  return id;
}

export const result = (id: string) => world.until(world.client.result(id));
export const outcome = (id: string) => world.until(world.client.outcome(id));
export const why = (id: string) => world.until(explain(storeReader(world.client.instance), id));
export const delay = (ms: number) => new Promise<void>((resolve) => world.clock.after(ms, resolve));
export const final = (message: string) => Object.assign(new Error(message), { retryable: false });
export const replay = async (task: string) =>
  world.until((await world.until(DeadLetters.of(world.client.instance))).replay({ filter: { task } }));
