// Invariant: work that makes no progress, without waiting on purpose, is named with its cause, and a healthy fleet raises
// no alarm. It is judged by the overview of generated fleets, on virtual time.

import { storeReader } from '../../../../src/app/stores.js';
import { ManualWorld } from '../../../../src/interfaces/testing/index.js';
import { audit } from '../../../../src/modules/views/audit/run.js';
import { FleetReader } from '../../../../src/modules/views/overview/read.js';
import { overviewOf } from '../../../../src/modules/views/overview/rules.js';
import { allCombinations, pairwise } from '../../../support/pairwise.js';
import { IS_FULL_RUN, seedOr } from '../../../support/seeds.js';
import { DIMENSIONS, Fleet, isPossible } from './fleet.js';

const MINUTE = 60_000;
const NAMES = ['first', 'second', 'third'];

interface Incident {
  /** Resolves to the repair. */
  begin(fleet: Fleet): Promise<() => unknown>;
  /** The stated time, and the kinds of item that may name it. None: the fleet is healthy. */
  readonly withinMs: number;
  readonly kinds: readonly string[];
}

const INCIDENTS: Record<string, Incident> = {
  hung: {
    async begin(fleet) {
      for (let n = 0; n < 5; n++) await fleet.client.result(await fleet.client.submit('job', { name: 'quick' }));
      await fleet.block('long');
      return () => fleet.end('long');
    },
    withinMs: 5 * MINUTE,
    kinds: ['hung'],
  },
  absent: {
    begin: (fleet) => fleet.stop('ann').then(() => () => fleet.start('ann')),
    withinMs: MINUTE,
    kinds: ['no_agent', 'tags_missing', 'agents_unavailable'],
  },
  drained: {
    async begin({ client }) {
      await client.instance.ports.agents.setDraining('ann', true);
      return () => client.instance.ports.agents.setDraining('ann', false);
    },
    withinMs: MINUTE,
    kinds: ['agents_unavailable'],
  },
  frozen: {
    begin: (fleet) => fleet.stall('ann').then(() => () => fleet.stop('ann').then(() => fleet.start('ann'))),
    withinMs: MINUTE,
    kinds: ['agents_unavailable', 'stalled'],
  },
  'busy with a long task': {
    begin: (fleet) => fleet.block('long').then(() => () => fleet.end('long')),
    withinMs: (IS_FULL_RUN ? 60 : 6) * MINUTE,
    kinds: [],
  },
};

const { entrance, routing, agent } = DIMENSIONS;
const NEW = { history: 'new', condition: 'full' } as const;
const POSSIBLE = allCombinations({ entrance, routing, agent, incident: Object.keys(INCIDENTS) }).filter((one) =>
  isPossible({ ...one, ...NEW }),
);

async function check(fleet: Fleet, { begin, withinMs, kinds }: Incident): Promise<void> {
  const read = async () => overviewOf(await new FleetReader().read(storeReader(fleet.client.instance)));
  await fleet.start('ann');
  // An idle agent that may not run the tasks must hide nothing, and must not be blamed.
  if (['tags', 'assigned'].includes(fleet.given.routing)) await fleet.start('odd');
  const repair = await begin(fleet);
  for (const name of NAMES) await fleet.send({ name });
  await fleet.pass(withinMs + 15_000);

  const { needs, capabilities } = await read();
  const named = needs.filter(({ capability }) => capability === 'job');
  if (kinds.length === 0) expect(needs).toEqual([]);
  else
    expect(named).toMatchObject([
      { kind: expect.stringMatching(kinds.join('|')), title: expect.stringContaining('3 tasks') },
    ]);
  for (const { filter, count } of named) {
    const { capability, state: states, assigned_to, requires, until } = filter!;
    const options = { capability: capability?.[0], states, assignedTo: assigned_to?.[0], requires };
    expect(await fleet.client.tasks({ ...options, until: until && new Date(until[0]!) })).toHaveLength(count);
    expect(await fleet.client.tasks({ ...options, requires: ['other'] })).toEqual([]);
  }
  const { waiting, startable = 0 } = capabilities.find(({ capability }) => capability === 'job')!;
  expect([waiting, startable]).toEqual([3, fleet.given.routing === 'assigned' ? 0 : 3]);
  if (kinds.length > 0) expect((await audit(fleet.client.instance, { queues: false })).findings).toEqual([]);

  await repair();
  for (const name of NAMES) await fleet.reach(name, 'completed');
  expect((await read()).needs).toEqual([]);
}

it.each(IS_FULL_RUN ? POSSIBLE : pairwise(POSSIBLE, seedOr(1)))(
  'judges tasks from $entrance, routed by $routing, while their $agent agent is $incident',
  async ({ incident, ...given }) => {
    const world = await ManualWorld.open();
    const { client } = world;
    const run = (story: Promise<void>) => world.until(story, 120 * MINUTE);
    const stage = { client, connect: async () => client, isVirtual: true, run, close: () => world.close() };
    const fleet = new Fleet(stage, { ...given, ...NEW });
    try {
      await run(check(fleet, INCIDENTS[incident]!));
    } finally {
      await run(fleet.close());
      await world.close();
    }
  },
  120_000,
);
