// Random commands that keep limits crowded, for the comparison of the embedded server with Redis. The general generator
// rarely builds the backlogs in which windows, side lines, the order of classes and lent slots matter.

import type { PriorityClass } from '../../src/base/priority.js';
import type { Verdict } from '../../src/core/queue/attempt/store.js';
import type { NewTask } from '../../src/core/queue/submit/store.js';
import { backlogCommand } from './backlog-commands.js';
import type { Command } from './store-commands.js';
import { type Chance, randomPick, type Step } from './task-commands.js';
import type { TaskModel } from './task-model.js';
import { aContext, aTask, CANCEL, COMPLETE, retry } from './task-stage.js';

const NEEDS = ['api', 'api', 'api=2', 'api,customer:a', 'customer:b,api', 'customer:a'];
const VERDICTS: readonly Verdict[] = [
  COMPLETE,
  COMPLETE,
  COMPLETE,
  retry(100),
  { do: 'decline' },
  { do: 'hand_back' },
  { do: 'suspend', for: [], afterMs: 200 },
];

function inState(chance: Chance, model: TaskModel, state: string): string | undefined {
  const ids = [...model.tasks].filter(([, record]) => record.state === state).map(([id]) => id);
  return ids.length === 0 ? undefined : chance.one(ids);
}

/** For a state that some task has. A task may occur twice, as after a duplicate message. */
function batchIn(chance: Chance, model: TaskModel, state: string): string[] {
  return Array.from({ length: chance.one([1, 1, 3, 12]) }, () => inState(chance, model, state)!);
}

function submissions(chance: Chance, model: TaskModel): Command[] {
  const parent = chance.hit(0.3) ? inState(chance, model, 'running') : undefined;
  const over: Partial<NewTask> = {
    ...(chance.hit(0.85) && { limit: chance.one(NEEDS) }),
    capability: chance.one(['build', 'test']),
    priority: chance.one([0, 0, 1, 2, 2, 3]) as PriorityClass,
    ...(chance.hit(0.15) && { locks: ['repo'] }),
    tenant: chance.one(['a', 'b']),
    ...(parent !== undefined && { lineage: { parent } }),
  };
  return Array.from({ length: chance.one([1, 2, 20]) }, (_, n) => {
    const id = `t${model.tasks.size + n}`;
    return { do: 'submit', task: aTask(id, over), context: aContext({ root: id }), digest: 'd', assigns: true };
  });
}

function definition(chance: Chance): Command {
  if (chance.hit(0.3)) return { do: 'setLimit', key: 'customer:*', definition: { concurrency: chance.one([1, 3]) } };
  const rate = { tokens: chance.one([4, 50]), perMs: 1000, ...(chance.hit(0.3) && { burst: 2 }) };
  const concurrency = chance.one([1, 3, 40]);
  return { do: 'setLimit', key: 'api', definition: chance.one([{ concurrency }, { rate }, { concurrency, rate }]) };
}

export function limitStep(chance: Chance, model: TaskModel): Step {
  const draw = chance.below(100);
  const [ready, running, limited] = ['ready', 'running', 'limited'].map((state) => inState(chance, model, state));
  const token = model.tasks.get(running ?? '')?.token ?? 0;
  const one = (command: Command): Step => ({ commands: [command] });
  if (draw < 3 || !model.limits.has('api')) return one(definition(chance));
  if (draw < 5) {
    const limit = chance.one([undefined, 'api', 'api=3', 'customer:a', 'api,customer:b']);
    return one({ do: 'declareLimits', capability: chance.one(['build', 'test']), limit });
  }
  if (draw < 13) return { commands: submissions(chance, model) };
  if (draw < 19) {
    const id = chance.one([ready, limited, limited]) ?? running ?? 'never';
    if (draw < 16) return one(backlogCommand(model, id, chance.below(4)));
    return one({ do: 'setPriority', id, priority: chance.below(4) as PriorityClass });
  }
  if (draw < 24 && ready !== undefined) return one(randomPick(chance, model));
  if (draw < 48 && ready !== undefined) {
    const holder = chance.hit(0.003) ? 'bus:cat' : 'ann-1';
    return { commands: batchIn(chance, model, 'ready').map((id) => ({ do: 'claim', id, holder, redelivered: false })) };
  }
  if (draw < 72 && running !== undefined) {
    const common = { holder: 'ann-1', assigns: chance.hit(0.5) };
    const settlements = batchIn(chance, model, 'running').map((id) => ({
      ...common,
      id,
      token: model.tasks.get(id)!.token,
      verdict: chance.one(VERDICTS),
    }));
    return one({ do: 'settle', settlements });
  }
  if (draw < 79 && running !== undefined)
    return one({
      do: 'changeLoan',
      id: running,
      token,
      lends: chance.hit(0.6),
      awaited: chance.some([limited ?? 'never', running], 2),
    });
  if (draw < 81 && limited !== undefined) return one({ do: 'cancel', id: limited, how: CANCEL });
  if (draw < 82) {
    const capabilities = [{ name: 'build', slots: chance.one([0, 3]), urgent: 3, prefetch: 5 }];
    return one({ do: 'setOpenings', instance: 'ben-1', capabilities });
  }
  if (draw < 91) return { pass: chance.one([1, 100, 300, 1500]) };
  return one({ do: 'release', limit: chance.one([3, 250]), assigns: chance.hit(0.5) });
}
