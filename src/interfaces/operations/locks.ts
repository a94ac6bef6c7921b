// Operations that list, show and force-release locks. A forced release writes its own journal entry.
import { z } from 'zod';
import { agentName, name, taskId } from '../../base/names.js';
import { fromCursor, pageQuery, toCursor } from '../../base/paging.js';
import { gives, page, takes } from '../../base/validation/named-schemas.js';
import { lock, lockName } from '../../core/policies/locks/contract.js';
import { LockNotFound } from '../../core/policies/locks/errors.js';
import { freeLocks, toLock } from '../../core/policies/locks/manage.js';
import { operation, storeQuery } from './operation.js';

const stored = gives('Lock', lock);
const params = z.strictObject({ lock: lockName });
const reason = z
  .string()
  .trim()
  .min(1)
  .max(500)
  .meta({ description: 'The reason for the forced release. The holder sees it, and the journal records it.' });
const freed = gives('FreedLocks', z.strictObject({ locks: z.array(z.string()) }));
const agent = agentName.meta({ description: 'The agent, or the name of the client.' });
const task = taskId.meta({ description: 'The task whose handler requested the locks.' });

export const listLocks = storeQuery({
  id: 'listLocks',
  path: 'GET /api/v1/locks',
  command: 'lock list',
  role: 'viewer',
  summary: 'List held locks with their holders and waiters',
  input: z.strictObject({
    resource_type: name.optional().meta({ description: "The resource type, such as 'env' in 'env:production'." }),
    agent: agent.optional(),
    task: task.optional(),
    ...pageQuery,
  }),
  output: page('LockPage', stored),
  answer: 'A page of locks, ordered by name.',
  async run({ locks }, { resource_type: type, agent: ofAgent, task: ofTask, limit, cursor }) {
    const after = fromCursor('locks', z.string(), cursor);
    const found = await locks.list({ type, agent: ofAgent, task: ofTask }, limit + 1, after);
    const items = found.slice(0, limit).map(toLock);
    return found.length > limit ? { items, next: toCursor('locks', items.at(-1)!.lock) } : { items };
  },
});

export const showLock = storeQuery({
  id: 'showLock',
  path: 'GET /api/v1/locks/{lock}',
  command: 'lock show',
  role: 'viewer',
  summary: 'Show a lock, its holders and its wait queue',
  params,
  output: stored,
  answer: 'The lock.',
  errors: ['LOCK_NOT_FOUND'],
  async run({ locks }, { lock: wanted }) {
    const state = await locks.find(wanted);
    if (state === undefined) throw LockNotFound(`Lock '${wanted}' is not held`);
    return toLock(state);
  },
});

export const freeLock = operation({
  id: 'freeLock',
  path: 'POST /api/v1/locks/{lock}/free',
  command: 'lock free',
  role: 'operator',
  summary: 'Force-release a lock',
  description:
    'Aborts the signal of the holder, then makes the lock available. Use this if the holder hangs. The locks of a dead process are released automatically within 5 seconds.',
  params,
  input: takes('LockFreeing', z.strictObject({ reason })),
  output: freed,
  answer: 'The name of the lock, once it is available again.',
  errors: ['LOCK_NOT_FOUND'],
  run: async ({ client, actor: by }, { lock: wanted, reason: why }) => ({
    locks: [...(await freeLocks(client.instance, { lock: wanted }, { by, reason: why }))],
  }),
});

export const freeLocksOf = operation({
  id: 'freeLocksOf',
  path: 'POST /api/v1/locks/free',
  role: 'operator',
  summary: 'Force-release all locks of a task or an agent',
  input: takes(
    'LocksFreeing',
    z
      .strictObject({ agent: agent.optional(), task: task.optional(), reason })
      .refine((given) => (given.agent === undefined) !== (given.task === undefined), {
        error: 'specify either an agent or a task',
      }),
  ),
  output: freed,
  answer: 'The names of the locks, once they are available again.',
  errors: ['LOCK_NOT_FOUND'],
  run: async ({ client, actor: by }, { agent: ofAgent, task: ofTask, reason: why }) => ({
    locks: [
      ...(await freeLocks(client.instance, ofTask === undefined ? { agent: ofAgent! } : { task: ofTask }, {
        by,
        reason: why,
      })),
    ],
  }),
});

export const operations = [listLocks, showLock, freeLock, freeLocksOf];
