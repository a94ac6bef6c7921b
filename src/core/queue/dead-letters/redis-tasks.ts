// The Redis implementation of task-store.ts.

import { loadScript, type Reply } from '../../../base/redis/script.js';
import { unlessArchived } from '../../ports/archive/refusal.js';
import { span } from '../submit/arguments.js';
import { actArgument } from '../task/acts.js';
import { readyTasks } from '../task/answers.js';
import type { TaskConnection } from '../task/connection.js';
import type { DeadTaskStore, RedriveAnswer } from './task-store.js';

const FOLDER = 'core/queue/dead-letters';
const scripts = {
  redrive: loadScript(FOLDER, 'redrive'),
  addAct: loadScript('core/queue/task', 'add-act'),
  retire: loadScript(FOLDER, 'retire'),
  deleteRejected: loadScript(FOLDER, 'delete-rejected'),
  reserveDeadLetters: loadScript(FOLDER, 'reserve-dead-letters'),
  markDeadLettersPublished: loadScript(FOLDER, 'dead-letters-published'),
};

export function redisDeadTasks({ execute, batched }: TaskConnection, hasPostgres: boolean) {
  const addAct = batched(scripts.addAct);
  return {
    async redrive(redrive) {
      const { id, death, body, capability, assignedTo, unique, needsApproval, premises = [] } = redrive;
      const agent = assignedTo === null ? '-' : (assignedTo ?? '');
      const key = unique === undefined ? ['', ''] : [unique.digest, span(unique)];
      const reply = await execute(scripts.redrive, [
        id,
        death ?? '',
        body ?? '',
        capability ?? '',
        agent,
        ...key,
        needsApproval ? 1 : '',
        JSON.stringify(premises),
        actArgument({ act: 'replayed', ...redrive.act }),
      ]);
      return redriveAnswer(unlessArchived(reply) as Reply[]);
    },

    async addAct(id, act) {
      return { outcome: (await addAct([id, actArgument(act)])) as 'added' | 'unknown' };
    },

    async retire(id, workflow) {
      const [outcome, state] = (await execute(scripts.retire, [id, workflow])) as [
        'retired' | 'unknown' | 'not_dead',
        string,
      ];
      return outcome === 'not_dead' ? { outcome, state } : { outcome };
    },

    async deleteRejected(id) {
      return (await execute(scripts.deleteRejected, [1, Number(hasPostgres), id])) === 1;
    },

    async reserveDeadLetters(limit, inHand = []) {
      const found = (await execute(scripts.reserveDeadLetters, [limit, ...inHand])) as [string, number, 0 | 1][];
      return found.map(([id, death, isRetired]) => (isRetired === 1 ? { id, death, isRetired: true } : { id, death }));
    },

    async markDeadLettersPublished(deaths) {
      if (deaths.length > 0)
        await execute(
          scripts.markDeadLettersPublished,
          deaths.flatMap(({ id, death, isRetired }) => [id, death, isRetired ? 1 : 0]),
        );
    },
  } satisfies Partial<DeadTaskStore>;
}

function redriveAnswer([outcome, ...rest]: Reply[]): RedriveAnswer {
  switch (outcome) {
    case 'redriven':
      return { outcome, ready: readyTasks(rest[0]!) };
    case 'superseded': {
      const [state, deaths] = rest as [string, number];
      return { outcome, state, deaths };
    }
    case 'retired':
      return { outcome, workflow: rest[0] as string };
    case 'deduplicated':
      return { outcome, id: rest[0] as string, ...(rest[1] === 'run' && { isRun: true }) };
    case 'not_dead':
      return { outcome, state: rest[0] as string };
    default:
      return { outcome: outcome as 'more' | 'changed' | 'fell' | 'order_full' | 'stopping' | 'unknown' };
  }
}
