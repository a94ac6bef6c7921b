// Operations on limits: list, show, set, clear, pause and resume them.
import { z } from 'zod';
import { limitKey, limitKeyOrPattern } from '../../base/names.js';
import { pageInStore, pageQuery } from '../../base/paging.js';
import { gives, page, takes } from '../../base/validation/named-schemas.js';
import { toLimit } from '../../core/policies/limits/client.js';
import { BURST_PROBLEM, isBurstValid, limit, limitSpec, MAX_PAUSE_MS } from '../../core/policies/limits/contract.js';
import { LimitNotFound } from '../../core/policies/limits/errors.js';
import type { Change } from './journaled.js';
import { operation, storeQuery } from './operation.js';

const stored = gives('Limit', limit);
const settings = takes(
  'LimitTerms',
  z
    .strictObject({
      concurrency: limitSpec.shape.concurrency,
      rate: limitSpec.shape.rate,
      burst: limitSpec.shape.burst,
    })
    .refine(({ concurrency, rate }) => concurrency !== undefined || rate !== undefined, {
      error: 'give a concurrency, a rate, or both',
    })
    .refine(isBurstValid, BURST_PROBLEM),
);
const params = z.strictObject({ key: limitKeyOrPattern });

const changed = (action: string, key: string): Change => ({
  action,
  object: key,
  async state({ limits }) {
    const seen = await limits.find(key);
    if (seen?.definition === undefined || seen.pattern !== undefined) return undefined;
    const { concurrency, rate, burst } = toLimit(seen);
    return { concurrency, rate, burst };
  },
});

export const listLimits = storeQuery({
  id: 'listLimits',
  path: 'GET /api/v1/limits',
  command: 'limit list',
  role: 'viewer',
  summary: 'Limits, how many slots are in use, and how many tasks wait',
  input: z.strictObject(pageQuery),
  output: page('LimitPage', stored),
  answer: 'A page of limits, in the order of their keys.',
  run: async ({ limits }, at) =>
    pageInStore(
      'limits',
      async (range) => (await limits.list(range)).map(toLimit),
      ({ key }) => key,
      at,
    ),
});

export const showLimit = storeQuery({
  id: 'showLimit',
  path: 'GET /api/v1/limits/{key}',
  command: 'limit show',
  role: 'viewer',
  summary: 'A limit, its slots in use, and the waiting tenants in round-robin order',
  params,
  output: stored,
  answer: 'The limit.',
  errors: ['LIMIT_NOT_FOUND'],
  async run({ limits }, { key }) {
    const seen = await limits.find(key);
    if (seen === undefined) throw LimitNotFound(key);
    return toLimit(seen);
  },
});

export const setLimit = operation({
  id: 'setLimit',
  path: 'PUT /api/v1/limits/{key}',
  command: 'limit set',
  role: 'operator',
  summary: 'Set or replace a limit, or a default such as customer:*; running tasks continue',
  params,
  input: settings,
  output: stored,
  answer: 'The limit.',
  changes: ({ key }) => changed('limit.set', key),
  run: ({ client }, { key, ...wanted }) => client.limits.set(key, wanted),
});

export const clearLimit = operation({
  id: 'clearLimit',
  path: 'DELETE /api/v1/limits/{key}',
  command: 'limit clear',
  role: 'operator',
  summary: 'Remove a limit; all tasks waiting for it become ready',
  params,
  answer: 'The limit was removed.',
  errors: ['LIMIT_NOT_FOUND'],
  changes: ({ key }) => changed('limit.clear', key),
  run: ({ client }, { key }) => client.limits.clear(key),
});

const pause = gives(
  'LimitPause',
  z.strictObject({
    key: limitKey,
    paused_ms: z.int().meta({ description: 'The ms until the pause ends; 0 if the limit is not paused.' }),
  }),
);
const pauseChanged = (action: string, key: string): Change => ({
  action,
  object: key,
  async state({ limits }) {
    return { paused_ms: (await limits.pausedMs(key)) ?? 0 };
  },
});

export const pauseLimit = operation({
  id: 'pauseLimit',
  path: 'POST /api/v1/limits/{key}/pause',
  command: 'limit pause',
  role: 'operator',
  summary: 'Start no task that names the limit for a time; running tasks continue',
  params: z.strictObject({ key: limitKey }),
  input: takes(
    'LimitPauseTerms',
    z.strictObject({
      for_seconds: z
        .number()
        .positive()
        .max(MAX_PAUSE_MS / 1000)
        .meta({ description: 'The length of the pause. A longer pause that is in effect stays.' }),
    }),
  ),
  output: pause,
  answer: 'The remaining pause.',
  changes: ({ key }) => pauseChanged('limit.pause', key),
  run: async ({ client }, { key, for_seconds }) => ({
    key,
    paused_ms: await client.limits.pause(key, Math.max(1, Math.round(for_seconds * 1000))),
  }),
});

export const resumeLimit = operation({
  id: 'resumeLimit',
  path: 'POST /api/v1/limits/{key}/resume',
  command: 'limit resume',
  role: 'operator',
  summary: 'End the pause of a limit',
  params: z.strictObject({ key: limitKey }),
  output: pause,
  answer: 'The limit is not paused.',
  changes: ({ key }) => pauseChanged('limit.resume', key),
  async run({ client }, { key }) {
    await client.limits.resume(key);
    return { key, paused_ms: 0 };
  },
});

export const operations = [listLimits, showLimit, setLimit, clearLimit, pauseLimit, resumeLimit];
