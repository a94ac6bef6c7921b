// Operations on circuit breakers: list, show, open and close them.
import { z } from 'zod';
import { flag, pageByKey, pageQuery } from '../../base/paging.js';
import { gives, page, takes } from '../../base/validation/named-schemas.js';
import { breaker, breakerName } from '../../core/policies/breakers/contract.js';
import { BreakerNotFound } from '../../core/policies/breakers/errors.js';
import { closeBreaker as close, openBreaker as open, toBreaker } from '../../core/policies/breakers/manage.js';
import type { Change } from './journaled.js';
import { operation, storeQuery } from './operation.js';

const stored = gives('Breaker', breaker);
const reason = z.string().trim().min(1).max(500);
const opening = takes(
  'BreakerOpening',
  z.strictObject({
    reason: reason.meta({ description: 'The reason for opening it. Rejected callers see this message.' }),
    for_seconds: z.number().positive().max(31_536_000).optional().meta({
      description:
        'After this time, a probe tests whether it can close. By default it stays open until it is closed manually.',
    }),
  }),
);
const closing = takes('BreakerClosing', z.strictObject({ reason }));
const params = z.strictObject({ breaker: breakerName });

const changed = (action: string, given: { readonly breaker: string; readonly reason: string }): Change => ({
  action,
  object: given.breaker,
  reason: given.reason,
  async state({ breakers }) {
    const found = (await breakers.list()).find(({ name }) => name === given.breaker);
    const { state, try_at } = toBreaker(found ?? { name: given.breaker, now: 0 });
    return { state, try_at };
  },
});

const listBreakers = storeQuery({
  id: 'listBreakers',
  path: 'GET /api/v1/breakers',
  command: 'breaker list',
  role: 'viewer',
  summary: 'Circuit breakers that are open or half open',
  input: z.strictObject({
    all: flag.meta({ description: 'true: also closed breakers that were open within the last day.' }),
    ...pageQuery,
  }),
  output: page('BreakerPage', stored),
  answer: 'A page of breakers, in the order of their names.',
  async run({ breakers }, { all, ...at }) {
    const known = await breakers.list();
    const shown = all === true ? known : known.filter(({ state }) => state?.state !== 'closed');
    return pageByKey('breakers', shown.map(toBreaker), (one) => one.breaker, at);
  },
});

const showBreaker = storeQuery({
  id: 'showBreaker',
  path: 'GET /api/v1/breakers/{breaker}',
  command: 'breaker show',
  role: 'viewer',
  summary: 'A breaker that is open, or was within the last day',
  params,
  output: stored,
  answer: 'The breaker.',
  errors: ['BREAKER_NOT_FOUND'],
  async run({ breakers }, { breaker: wanted }) {
    const found = (await breakers.list()).find(({ name }) => name === wanted);
    if (found?.state === undefined) throw BreakerNotFound(wanted);
    return toBreaker(found);
  },
});

export const openBreaker = operation({
  id: 'openBreaker',
  path: 'POST /api/v1/breakers/{breaker}/open',
  command: 'breaker open',
  role: 'operator',
  summary: 'Open a breaker: the whole fleet stops these calls',
  params,
  input: opening,
  output: stored,
  answer: 'The open breaker.',
  changes: (given) => changed('breaker.open', given),
  async run({ client, actor: by }, { breaker: name, reason: why, for_seconds: seconds }) {
    const forMs = seconds === undefined ? undefined : Math.max(1, Math.round(seconds * 1000));
    return toBreaker(await open(client.instance, name, { by, reason: why, forMs }));
  },
});

export const closeBreaker = operation({
  id: 'closeBreaker',
  path: 'POST /api/v1/breakers/{breaker}/close',
  command: 'breaker close',
  role: 'operator',
  summary: 'Close a breaker: the fleet makes these calls again',
  description: 'This also resets the count of consecutive openings, which determines the next open period.',
  params,
  input: closing,
  output: stored,
  answer: 'The closed breaker.',
  changes: (given) => changed('breaker.close', given),
  run: async ({ client, actor: by }, { breaker: name, reason: why }) =>
    toBreaker(await close(client.instance, name, { by, reason: why })),
});

export const operations = [listBreakers, showBreaker, openBreaker, closeBreaker];
