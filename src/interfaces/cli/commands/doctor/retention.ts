// The findings of `muster doctor` about the retention policy.

import type { Stores } from '../../../../app/stores.js';
import { formatDuration } from '../../../../base/time/duration.js';
import { count } from '../../../../base/wording.js';
import type { RetentionPolicy } from '../../../../core/ports/retention/store.js';
import { countLetters } from '../../../../modules/storage/retention/old-letters.js';
import { isSamePolicy, longest } from '../../../../modules/storage/retention/rules.js';
import type { Finding } from './findings.js';

const check = 'retention';

export async function retentionFindings(stores: Stores): Promise<Finding[]> {
  const [proposals, managers] = await Promise.all([stores.retention.proposals(), stores.agents.managers()]);
  const policy = longest(Object.values(proposals));
  if (policy === undefined) return [];
  const findings: Finding[] = [];
  const live = Object.entries(proposals).filter(([manager]) => managers.includes(manager));
  if (live.some(([, one]) => !isSamePolicy(one, live[0]![1])))
    findings.push({
      check,
      level: 'warning',
      cause: `the managers disagree: ${live.map(([manager, one]) => `${manager} keeps ${policyText(one)}`).join('; ')}`,
      effect: 'the longest periods apply, and shorter ones would as soon as their managers are the only ones running',
      next: 'give all managers the same MUSTER_RETENTION_MS, MUSTER_STREAM_RETENTION_MS and MUSTER_DEAD_LETTER_RETENTION_MS',
    });
  const old = policy.lettersMs > 0 ? 0 : await countLetters(stores, (await stores.schedules.now()) - policy.tasksMs);
  if (old > 0)
    findings.push({
      check,
      level: 'warning',
      cause: `${count(old, 'dead letter')} ${old === 1 ? 'is' : 'are'} older than the retention period`,
      effect: 'their inputs, runs, histories and blobs are kept until they are replayed or discarded',
      next: "replay or discard them ('muster dlq list'), or set MUSTER_DEAD_LETTER_RETENTION_MS on the managers",
    });
  return findings.length > 0 ? findings : [{ check, level: 'ok', cause: `managers keep ${policyText(policy)}` }];
}

function policyText({ tasksMs, streamsMs, lettersMs }: RetentionPolicy): string {
  const letters = lettersMs === 0 ? 'until they are discarded' : `for ${formatDuration(lettersMs)}`;
  return `finished work for ${formatDuration(tasksMs)}, chunks for ${formatDuration(streamsMs)}, dead letters ${letters}`;
}
