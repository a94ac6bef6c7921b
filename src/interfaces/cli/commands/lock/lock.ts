// `muster lock list|show|free`: shows lock holders and waiters, and force-releases locks.

import { InvalidInput } from '../../../../base/errors/errors.js';
import type { Lock } from '../../../../core/policies/locks/contract.js';
import { freeLock, freeLocksOf, listLocks, showLock } from '../../../operations/locks.js';
import { checked } from '../../../operations/operation.js';
import { type Output, paint, pairs, table } from '../../output/output.js';
import { type Args, type Options, text } from '../../program/command.js';
import { performs } from '../../program/performs.js';
import { invoke } from '../../runtime/caller.js';

export const lockList = performs(
  listLocks,
  ({ output, answer: { items, next } }) => {
    output.result(items, () =>
      items.length === 0
        ? 'No locks are held.'
        : table(
            ['lock', 'mode', 'held by', 'since', 'waiting'],
            items
              .map((lock) => [lock.lock, lock.lock_mode, holdersOf(lock), lock.holders[0]?.since, lock.waiting])
              .map((row) => row.map((cell) => String(cell ?? '-'))),
          ),
    );
    if (next !== undefined && !output.json) output.note('There are more: raise --limit to list them.');
  },
  { readers: { type: 'resource_type' } },
);

export const lockShow = performs(showLock, ({ output, answer: lock }) => {
  output.result(lock, () => [
    ...pairs([
      ['lock', paint.bold(lock.lock)],
      ['mode', lock.lock_mode],
      ['waiting', String(lock.waiting)],
    ]),
    ...table(
      ['', 'instance', 'task', 'mode', 'since', 'token', 'expires'],
      [
        ...lock.holders.map((one) => [
          'holder',
          one.instance,
          one.task ?? '-',
          lock.lock_mode,
          one.since,
          String(one.token),
          one.ends_at ?? '-',
        ]),
        ...lock.line.map((one) => ['waiter', one.instance, one.task ?? '-', one.lock_mode, one.since, '-', '-']),
      ],
    ),
  ]);
});

export async function lockFree(output: Output, [name]: Args, options: Options): Promise<void> {
  const [agent, task, reason] = ['agent', 'task', 'reason'].map((option) => text(options, option));
  if ([name, agent, task].filter((one) => one !== undefined).length !== 1)
    throw InvalidInput('The command', 'name a lock, or give --agent or --task');
  const of = agent === undefined ? { task } : { agent };
  const freed = await (name === undefined
    ? invoke(freeLocksOf, checked(freeLocksOf, { ...of, reason }, 'The locks'))
    : invoke(freeLock, checked(freeLock, { lock: name, reason }, 'The lock')));
  output.result(freed, () => `freed ${freed.locks.join(', ')}`);
}

function holdersOf({ holders }: Lock): string {
  const [first, ...others] = holders;
  if (first === undefined) return '-';
  return `${first.task ?? first.agent}${others.length === 0 ? '' : ` and ${others.length} more`}`;
}
