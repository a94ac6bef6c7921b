// Random commands that lose agents often, keep several locks contended or fill pick lists, for the comparison of the
// embedded server with Redis. The general generator rarely makes a suspect or a long list, and its agents offer nothing.
import type { PriorityClass } from '../../src/base/priority.js';
import type { Verdict } from '../../src/core/queue/attempt/store.js';
import type { NewTask } from '../../src/core/queue/submit/store.js';
import type { Command } from './store-commands.js';
import { type Chance, randomPick, type Step } from './task-commands.js';
import type { TaskModel } from './task-model.js';
import { aContext, aTask, COMPLETE, retry } from './task-stage.js';

export const OFFERS = [
  { name: 'ann', instance: 'ann-1', capacity: 2 },
  { name: 'ben', instance: 'ben-1', capacity: 4 },
];
export const FLEET = [...OFFERS, { name: 'cat', instance: 'bus:cat', capacity: 1 }];
const VERDICTS: readonly Verdict[] = [COMPLETE, COMPLETE, retry(100), { do: 'decline' }, { do: 'hand_back' }];

function step(chance: Chance, model: TaskModel, needs: readonly Partial<NewTask>[], losses: number): Step {
  const inState = (state: string) => [...model.tasks.values()].filter((record) => record.state === state);
  const [ready, running] = [inState('ready'), inState('running')];
  const one = (command: Command): Step => ({ commands: [command] });
  const holder = chance.one(OFFERS).instance;
  const draw = chance.below(100);
  if (draw < losses) return one({ do: 'rescue', holder, maxLost: 5, limit: 1000 });
  if (draw < 30 && running.length > 0) {
    const { task, token, holder } = chance.one(running);
    const verdict = chance.one(VERDICTS);
    return one({ do: 'settle', settlements: [{ id: task.id, token, holder: holder!, verdict, assigns: true }] });
  }
  if (draw < 40 && ready.length > 0) return one(randomPick(chance, model));
  if (draw < 58 && ready.length > 0)
    return { commands: ready.map(({ task }) => ({ do: 'claim', id: task.id, holder, redelivered: false })) };
  if (draw < 70) {
    const id = `t${model.tasks.size}`;
    const parent = running.length > 0 && chance.hit(0.3) && { lineage: { parent: chance.one(running).task.id } };
    const task = aTask(id, { priority: chance.one([0, 2, 2]) as PriorityClass, ...chance.one(needs), ...parent });
    return one({ do: 'submit', task, context: aContext({ root: id }), digest: 'd' });
  }
  return draw < 85
    ? one({ do: 'release', limit: 100, assigns: true })
    : { pass: chance.one([1, 300, 1000, 6000, 31_000]) };
}

export const suspectStep = (chance: Chance, model: TaskModel): Step =>
  step(chance, model, [{}, {}, { assignedTo: 'ann' }, { limit: 'api' }, { locks: ['a'] }], 24);

const ROUTED = [
  {},
  { leastConnections: true },
  { leastConnections: true },
  { assignedTo: 'ann' },
  { assignedTo: 'cat' },
];

/** For FLEET, whose bus-only agent gets listed tasks from the relay and from its own settlements. */
export function routeStep(chance: Chance, model: TaskModel): Step {
  const draw = chance.below(100);
  const id = chance.one([...model.tasks.keys(), 'never']);
  const one = (command: Command): Step => ({ commands: [command] });
  if (draw < 12) return one({ do: 'due', limit: 100 });
  if (draw < 16) return one({ do: 'messageGone', id });
  if (draw < 20) return one({ do: 'claim', id, holder: 'ann-1', redelivered: false, shelves: true });
  if (draw < 24) return one({ do: 'claim', id, holder: 'bus:cat', redelivered: false, nonce: 7 });
  if (draw < 27) return one({ do: 'setPriority', id, priority: chance.one([0, 2]) });
  if (draw < 30) {
    const heartbeat = { holding: [], leaseMs: 45_000 };
    return one({ do: 'rescue', holder: 'bus:cat', maxLost: 5, limit: 1000, heartbeat });
  }
  if (draw < 45) {
    const task = aTask(`t${model.tasks.size}`, { priority: chance.one([0, 2, 2]), ...chance.one(ROUTED) });
    return one({ do: 'submit', task, context: aContext({ root: task.id }), digest: 'd' });
  }
  return step(chance, model, ROUTED, 2);
}

export function lockStep(chance: Chance, model: TaskModel): Step {
  const sets = [['a'], ['b'], ['c'], ['a', 'b'], ['c', 'b'], ['a', 'b', 'c']];
  return step(
    chance,
    model,
    sets.map((locks) => ({ locks })),
    1,
  );
}
