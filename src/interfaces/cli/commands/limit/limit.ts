// `muster limit set|list|show|clear|pause|resume`: manages concurrency and rate limits.

import { formatDuration } from '../../../../base/time/duration.js';
import type { Limit } from '../../../../core/policies/limits/contract.js';
import { clearLimit, listLimits, pauseLimit, resumeLimit, setLimit, showLimit } from '../../../operations/limits.js';
import { checked, perform } from '../../../operations/operation.js';
import { asInteger, readDuration } from '../../input/option-values.js';
import { type Output, paint, pairs, table } from '../../output/output.js';
import { type Args, type Options, optional, text } from '../../program/command.js';
import { cliCaller, invoke } from '../../runtime/caller.js';
import { withClient } from '../../runtime/connections.js';
import { WHOLE_LIST } from '../../runtime/pages.js';

export async function limitSet(output: Output, words: Args, options: Options): Promise<void> {
  const [concurrency, burst] = [optional(options, 'concurrency', asInteger), optional(options, 'burst', asInteger)];
  // Validate before connecting, so that invalid options fail immediately.
  const given = checked(setLimit, { key: words[0], concurrency, rate: text(options, 'rate'), burst }, 'The limit');
  const { key } = given;
  return withClient(async (client) => {
    const limit = await perform(setLimit, cliCaller(client), given);
    output.result(limit, () => `${key}: ${terms(limit)}; ${limit.in_use} in use, ${limit.waiting} waiting`);
    // At the other levels, the client has logged it.
    const isQuiet = ['silent', 'error'].includes(client.instance.config.MUSTER_LOG_LEVEL);
    if (limit.warning !== undefined && isQuiet) output.note(limit.warning);
  });
}

export async function limitList(output: Output): Promise<void> {
  const { items: all } = await invoke(listLimits, WHOLE_LIST);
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
}

export async function limitShow(output: Output, words: Args): Promise<void> {
  const given = checked(showLimit, { key: words[0] }, 'The limit');
  const { key } = given;
  const limit = await invoke(showLimit, given);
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
}

export async function limitClear(output: Output, words: Args): Promise<void> {
  const given = checked(clearLimit, { key: words[0] }, 'The limit');
  const { key } = given;
  await invoke(clearLimit, given);
  output.result({ key, cleared: true }, () => `${key} cleared; managers will release all waiting tasks`);
}

export async function limitPause(output: Output, [key, duration = '']: Args): Promise<void> {
  const given = checked(pauseLimit, { key, for_seconds: readDuration(duration, 'The pause') / 1000 }, 'The pause');
  const pause = await invoke(pauseLimit, given);
  output.result(pause, () => `${key} paused for ${formatDuration(pause.paused_ms)}; running tasks continue`);
}

export async function limitResume(output: Output, [key]: Args): Promise<void> {
  const given = checked(resumeLimit, { key }, 'The limit');
  output.result(await invoke(resumeLimit, given), () => `${key} is not paused`);
}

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
