// Builds dead letters for tests.
import type { DeadLetter } from '../../src/core/queue/dead-letters/contract.js';
import { fingerprintOf } from '../../src/core/queue/dead-letters/letter.js';

export function aLetter(id: string, over: Partial<DeadLetter> = {}): DeadLetter {
  const error = { code: 'DISK_FULL', message: 'the disk is full' };
  const letter = {
    id,
    capability: 'build',
    reason: 'attempts_exhausted' as const,
    error,
    attempts: 3,
    history: [],
    death: 0,
    redriven_before: 0,
    queue: 'muster.dlq.build',
    died_at: '2026-01-02T03:04:05.678Z',
    bytes: 2,
    excerpt: '{}',
    ...over,
  };
  return { fingerprint: fingerprintOf(letter.reason, letter.error), ...letter };
}
