// Invariant: a task runs only where it may, in priority order, and starts soon when a fit agent is free. It is judged by
// what the handlers see, for generated fleets.
import { allCombinations } from '../../../support/pairwise.js';
import { type Case, DIMENSIONS, Fleet, isPossible, type Stage } from './fleet.js';

export const POSSIBLE = allCombinations(DIMENSIONS).filter(isPossible);

/** Long enough for the cache. */
const CACHED_STEPS = 70;
const SOON_MS = 4000;
/** A reservation expires after five seconds, plus the delays of its confirm and of the relay. */
const RESERVATION_MS = 6500;

/** A slot may be reserved just before its agent fills it or stops. Only the SDK reports a stall. */
function allowedWaitMs({ routing, agent, condition, history }: Case): number {
  if (routing === 'assigned') return SOON_MS;
  if (condition === 'stalled' && agent !== 'SDK') return SOON_MS + RESERVATION_MS;
  const mayLoseSlot = history !== 'new' && (condition === 'full' || condition === 'restarting');
  return mayLoseSlot ? SOON_MS + RESERVATION_MS : SOON_MS;
}

type Action = () => Promise<unknown>;

/** Gives the job 'subject' its history on 'ann'. Resolves to the action that makes it ready. */
const HISTORIES: Record<Case['history'], (fleet: Fleet) => Promise<Action>> = {
  new: async (fleet) => () => fleet.send({ name: 'subject' }),
  async retried(fleet) {
    fleet.hold('subject');
    await fleet.send({ name: 'subject' });
    await fleet.started('subject');
    return async () => fleet.end('subject', false);
  },
  woken: (fleet) => awaitApproval(fleet, 1),
  cached: (fleet) => awaitApproval(fleet, CACHED_STEPS),
  async dependent(fleet) {
    fleet.hold('parent');
    await fleet.send({ name: 'subject' }, { parent: 'parent' });
    await fleet.started('parent');
    return async () => fleet.end('parent');
  },
};

async function awaitApproval(fleet: Fleet, steps: number): Promise<Action> {
  await fleet.send({ name: 'subject', steps }, { isGated: !fleet.isWorkflow });
  await fleet.reach('subject', fleet.isWorkflow ? 'suspended' : 'blocked');
  return () => fleet.client.approve(fleet.ids.get('subject')!);
}

/** Puts 'ann' into a condition. Resolves to the action that ends it. */
const CONDITIONS: Record<Case['condition'], (fleet: Fleet) => Promise<Action>> = {
  async full(fleet) {
    await fleet.block('long');
    return async () => fleet.end('long');
  },
  async draining({ client }) {
    await client.instance.ports.agents.setDraining('ann', true);
    return () => client.instance.ports.agents.setDraining('ann', false);
  },
  async stalled(fleet) {
    await fleet.stall('ann');
    return () => fleet.stop('ann').then(() => fleet.start('ann'));
  },
  async failing(fleet) {
    const isAlone = fleet.given.routing === 'assigned';
    const hasFailed = (name: string) => fleet.starts.some((start) => start.name === name && start.hasFailed);
    fleet.fails = (agent, name) => agent === 'ann' && !(isAlone && hasFailed(name));
    return async () => {
      fleet.fails = () => false;
    };
  },
  async restarting(fleet) {
    await fleet.stop('ann');
    return () => fleet.start('ann');
  },
  async paused({ client }) {
    await client.instance.ports.agents.setPaused('job', true);
    return () => client.instance.ports.agents.setPaused('job', false);
  },
};

async function checkPlacement(fleet: Fleet): Promise<void> {
  const { routing, history, condition } = fleet.given;
  const { isVirtual } = fleet.stage;
  // A workflow stays on its release when a newer one joins. Other work goes to the newest.
  const isPinned = routing === 'release' && fleet.isWorkflow;
  if (routing === 'tags' || (routing === 'release' && !isPinned)) await fleet.start('odd');
  await fleet.start('ann');
  const makeReady = await HISTORIES[history](fleet);
  await fleet.start('bob');
  if (isPinned) await fleet.start('odd');
  const earlier = fleet.starts.length;

  const entering = CONDITIONS[condition](fleet);
  const needsSlot = ['retried', 'dependent'].includes(history) && ['full', 'stalled', 'restarting'].includes(condition);
  if (!needsSlot) await entering;
  await makeReady();
  const recover = await entering;
  const names = isPinned ? ['subject'] : ['subject', 'second', 'third'];
  for (const name of names.slice(1)) await fleet.send({ name });
  const starts = () => fleet.starts.slice(earlier).filter(({ name }) => names.includes(name));

  const mustWait = condition === 'paused' || (routing === 'assigned' && condition !== 'failing');
  if (mustWait) {
    await fleet.pass(isVirtual ? 10_000 : 200);
    expect(starts().filter(({ name }) => !needsSlot || name !== 'subject')).toEqual([]);
    await recover();
  }
  const since = fleet.now;
  for (const name of names) await fleet.reach(name, 'completed');
  const waitedMs = fleet.now - since;

  const allowed = routing === 'assigned' ? ['ann'] : condition === 'draining' ? ['bob'] : ['ann', 'bob'];
  expect(starts().filter((start) => !allowed.includes(start.agent))).toEqual([]);
  const ended = (hasFailed: boolean) => starts().flatMap((one) => (one.hasFailed === hasFailed ? [one.name] : []));
  expect(ended(false).sort()).toEqual(names.toSorted());
  if (isVirtual) {
    expect(waitedMs).toBeLessThan(allowedWaitMs(fleet.given));
    expect(ended(true)).toEqual([...new Set(ended(true))]);
    if (history === 'retried' && routing !== 'assigned' && !mustWait)
      expect(starts()).toContainEqual({ agent: 'bob', name: 'subject', hasFailed: false });
  }
  if (!mustWait) await recover();
}

async function checkOrder(fleet: Fleet): Promise<void> {
  const { entrance, routing, agent } = fleet.given;
  const isOrderedByStore = entrance !== 'exchange' && (routing === 'least-connections' || routing === 'tags');
  // A bus-only agent chooses among its queues itself, and a real broker may deliver one queue later than another.
  if (!isOrderedByStore && (agent === 'AMQP' || !fleet.stage.isVirtual)) return;
  // The API reads an inbox in order, and no manager sees a published message there.
  if (agent === 'HTTP' && entrance === 'exchange' && routing === 'assigned') return;
  await Promise.all([fleet.stop('bob'), fleet.stop('odd')]);
  await fleet.block('first');
  for (const priority of ['P3', 'P0'] as const) await fleet.send({ name: priority }, { priority });
  await fleet.client.instance.dispatcher.flushed();
  await fleet.pass(100);
  fleet.end('first');
  for (const name of ['P0', 'P3']) await fleet.reach(name, 'completed');
  expect(fleet.starts.slice(-2).map(({ name }) => name)).toEqual(['P0', 'P3']);
}

export function combinationsSuite(open: () => Promise<Stage>, cases: readonly Case[]): void {
  it.each(cases)(
    'dispatches a $history task from $entrance, routed by $routing, while an $agent agent is $condition',
    async (given) => {
      const stage = await open();
      const fleet = new Fleet(stage, given);
      try {
        await stage.run(checkPlacement(fleet));
        await stage.run(checkOrder(fleet));
      } finally {
        await stage.run(fleet.close());
        await stage.close();
      }
    },
    120_000,
  );
}
