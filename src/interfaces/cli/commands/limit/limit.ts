// `muster limit set|list|show|clear|pause|resume`: manages concurrency and rate limits.

import { formatDuration } from '../../../../base/time/duration.js';
import type { Limit } from '../../../../core/policies/limits/contract.js';
import { clearLimit, listLimits, pauseLimit, resumeLimit, setLimit, showLimit } from '../../../operations/limits.js';
import { paint, pairs, table } from '../../output/output.js';
import { performs } from '../../program/performs.js';

export const limitSet = performs(setLimit, ({ output, answer: limit, client }) => {
  output.result(limit, () => `${limit.key}: ${terms(limit)}; ${limit.in_use} in use, ${limit.waiting} waiting`);
  // At the other levels, the client has logged it.
  const isQuiet = ['silent', 'error'].includes(client.instance.config.MUSTER_LOG_LEVEL);
  if (limit.warning !== undefined && isQuiet) output.note(limit.warning);
});

export const limitList = performs(listLimits, ({ output, answer: { items: all } }) => {
  output.result(all, () =>
    all.length === 0
      ? "No limits; 'muster limit set' defines one."
      : table(
          ['limit', 'concurrency', 'rate', 'in use', 'waiting', 'tenants', 'note'],
          all.map((limit) => [
            limit.key,
            String(limit.concurrency ?? '-'),
            limit.rate ?? '-',
            String(limit.in_use),
            String(limit.waiting),
            String(new Set(limit.tenants.map(({ tenant }) => tenant)).size),
            [limit.pattern && `by ${limit.pattern}`, limit.paused_ms && `paused for ${formatDuration(limit.paused_ms)}`]
              .filter(Boolean)
              .join(', '),
          ]),
        ),
  );
});

export const limitShow = performs(showLimit, ({ output, answer: limit, given: { key } }) => {
  output.result(limit, () => [
    ...pairs([
      ['limit', paint.bold(key)],
      ['settings', terms(limit)],
      ['pattern', limit.pattern],
      ['pause ends', limit.paused_ms === undefined ? undefined : inTime(limit.paused_ms)],
      ['in use', String(limit.in_use)],
      ['waiting', String(limit.waiting)],
      ['next token', limit.next_token_ms === undefined ? undefined : inTime(limit.next_token_ms)],
    ]),
    ...(limit.tenants.length === 0
      ? []
      : table(
          ['position', 'priority', 'tenant', 'tasks'],
          limit.tenants.map(({ tenant, priority, tasks }, i) => [
            String(i + 1),
            priority,
            tenant === '' ? '-' : tenant,
            String(tasks),
          ]),
        )),
  ]);
});

export const limitClear = performs(clearLimit, ({ output, given: { key } }) => {
  output.result({ key, cleared: true }, () => `${key} cleared; managers will release all waiting tasks`);
});

export const limitPause = performs(
  pauseLimit,
  ({ output, answer: pause, given: { key } }) => {
    output.result(pause, () => `${key} paused for ${formatDuration(pause.paused_ms)}; running tasks continue`);
  },
  { readers: { duration: 'for' } },
);

export const limitResume = performs(resumeLimit, ({ output, answer, given: { key } }) =>
  output.result(answer, () => `${key} is not paused`),
);

function terms({ concurrency, rate, burst }: Limit): string {
  const parts = [
    concurrency === undefined ? '' : `concurrency ${concurrency}`,
    rate ?? '',
    burst === undefined ? '' : `burst ${burst}`,
  ].filter((part) => part !== '');
  return parts.length === 0 ? 'not defined' : parts.join(', ');
}

function inTime(ms: number): string {
  return ms === 0 ? 'now' : `in ${formatDuration(ms)}`;
}
