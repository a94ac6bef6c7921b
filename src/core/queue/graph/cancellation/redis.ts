// The cancellation methods of the Redis QueueStore. cancel-marks.lua describes the stored form of a mark.

import { type Argument, jsonForLua, loadScript, type Reply } from '../../../../base/redis/script.js';
import { withStoreErrors } from '../../../../base/redis/store-errors.js';
import { actArgument, actOfDecision } from '../../task/acts.js';
import { type Released, releasedTasks } from '../../task/answers.js';
import type { TaskConnection } from '../../task/connection.js';
import { cancelError, type StoredState } from '../../task/rules/states.js';
import type { AsSelected, CancellationStore, CancelMark, CancelOptions, CoveredTask, MarkAnswer } from './store.js';

const FOLDER = 'core/queue/graph/cancellation';
const scripts = {
  cancel: loadScript(FOLDER, 'cancel'),
  mark: loadScript(FOLDER, 'mark-cancelled'),
  expect: loadScript(FOLDER, 'expect-children'),
  covered: loadScript(FOLDER, 'covered'),
  sweeps: loadScript(FOLDER, 'sweeps'),
  replacements: loadScript(FOLDER, 'replacements'),
};

/** The number of tasks or marks per script call. */
const BATCH = 250;

const markText = ({ at, size, top, by }: CancelMark): string => `${at} ${size} ${top} ${by}`;

export function markOf(text: string): CancelMark {
  const [at, size, top, ...by] = text.split(' ');
  return { top: top!, at: Number(at), size: Number(size), by: by.join(' ') };
}

export function taskCancellation({ redis, keys, execute, batched }: TaskConnection): CancellationStore {
  function sweeps(...args: Argument[]): Promise<Reply> {
    return execute(scripts.sweeps, args);
  }

  const cancel = batched(scripts.cancel);

  return {
    replacements: () => withStoreErrors(() => redis.hgetall(keys.replacing), 'replacements'),

    async replacedTrees(digest) {
      const stored = await withStoreErrors(() => redis.hgetall(keys.replaced(digest)), 'replacedTrees');
      return Object.entries(stored).map(([top, root]) => ({ top, root }));
    },

    async releaseSuccessors(digest, stopped, awaited = '') {
      return releasedTasks((await execute(scripts.replacements, [digest, awaited, ...stopped])) as Released);
    },

    async cancel(id, how) {
      const error = JSON.stringify(cancelError(id, how));
      const args = [
        id,
        how.state,
        how.reason,
        error,
        cancelCondition(how),
        JSON.stringify(how.decision) ?? '',
        how.fingerprint ?? '',
        how.descendants === undefined ? 0 : 1,
        how.descendants?.by ?? '',
        ...asSelected(how),
        actArgument(how.act ?? actOfDecision(how.decision)),
        how.by ?? '',
      ];
      const [outcome, state, holder, capability, [root, mark] = [], ready, ended, more, isAnnounced] = (await cancel(
        args,
      )) as [
        ...[outcome: 'cancelled' | 'already_final' | 'unknown', state: string, holder: string, capability: string],
        ...[marked: [root?: string, mark?: string] | undefined],
        ...Released,
        ...[isAnnounced: 1 | undefined],
      ];
      if (outcome === 'unknown')
        return { outcome, state: '', released: { outcome, ready: [], ended: [], more: false } };
      return {
        outcome,
        state,
        ...(holder !== '' && { holder }),
        capability,
        ...(root !== undefined && { marked: { root, mark: markOf(mark!) } }),
        released: { ...releasedTasks([ready, ended, more]), ...(isAnnounced === 1 && { isAnnounced: true }) },
      };
    },

    async expectChildren(id) {
      await execute(scripts.expect, [id]);
    },

    async markCancelled({ id, isRun, by }) {
      const reply = await execute(scripts.mark, [id, isRun ? 1 : 0, by]);
      const [outcome, root, mark] = reply as [MarkAnswer['outcome'], string, string];
      return outcome === 'marked' ? { outcome, root, mark: markOf(mark) } : { outcome };
    },

    async copyMarks(root, marks) {
      for (let from = 0; from < marks.length; from += BATCH)
        await sweeps('copy', root, ...marks.slice(from, from + BATCH).map(markText));
    },

    async marks(root) {
      const stored = await withStoreErrors(() => redis.hgetall(keys.cancelled(root)), 'marks');
      return Object.values(stored).map(markOf);
    },

    async covered(root, ids) {
      const found: CoveredTask[] = [];
      for (let from = 0; from < ids.length; from += BATCH) {
        const reply = await execute(scripts.covered, [root, ...ids.slice(from, from + BATCH)]);
        for (const [id, mark, state, own, hops] of reply as [string, string, StoredState, string, number][])
          found.push({ id, mark: markOf(mark), state, root: own, hops });
      }
      return found;
    },

    async postponeSweep(root) {
      await sweeps('postpone', root);
    },

    async dueSweeps(limit) {
      const [until, roots] = (await sweeps('due', limit)) as [number, string[]];
      return roots.map((root) => ({ root, until }));
    },

    async finishSweep({ root, until }, keepsMarks) {
      await sweeps('finish', root, until, keepsMarks ? 1 : 0);
    },
  };
}

/** The arguments `states` and `seen` of as-selected.lua. */
export const asSelected = ({ backlogStates, seen }: AsSelected): Argument[] => [
  backlogStates === undefined ? '' : `,${backlogStates.join()},`,
  seen === undefined ? '' : jsonForLua(seen),
];

/** The argument `only` of cancel.lua. */
function cancelCondition(how: CancelOptions): string {
  if (how.onlyUnapproved === true) return 'approval';
  if (how.onlyExpiring === true) return 'expiring';
  if (how.onlyReady === true) return 'ready';
  return how.onlyLimited === true ? 'limited' : '';
}
