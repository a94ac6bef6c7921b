// Generates work of several tenants, callers and marks, and compares what handlers then receive with a model.

import {
  type Client,
  capability,
  NonRetryableError,
  type OutcomeOptions,
  type RecentOutcome,
} from '../../../../src/index.js';
import type { Chance } from '../../../../src/interfaces/testing/index.js';
import { startErasure } from '../../../../src/modules/tenancy/tenants/data/erase.js';
import { eventually } from '../../../support/eventually.js';

const CAPABILITIES = ['work', 'review'];
const TRACEPARENT = `00-${'a'.repeat(32)}-${'b'.repeat(16)}-01`;
const ENDS = ['completes', 'fails', 'cancelled', 'unstarted', 'refused', 'commented', 'plain', 'rule'] as const;
const KINDS = { fails: 'failed', unstarted: 'refused', refused: 'refused', commented: 'approved' } as const;

interface Party {
  readonly capability: string;
  readonly tenant: string | undefined;
  readonly labels: Record<string, string>;
  readonly source: string | undefined;
}
export interface Expected extends Party {
  readonly task: string;
  readonly kind: RecentOutcome['kind'];
  readonly text: string;
}
interface Input {
  readonly read?: OutcomeOptions;
  readonly end?: (typeof ENDS)[number];
  readonly text?: string;
  /** The task is marked only after its approval was answered. */
  readonly lateSource?: string;
}

export const offers = CAPABILITIES.map((name) =>
  capability(name).handle(async (input, context) => {
    const { read, end, text, lateSource } = input as Input;
    if (read !== undefined) return context.recentOutcomes(read);
    if (end !== 'completes' && end !== 'fails') await context.approval('go', { question: `May I, ${text}?` });
    if (lateSource !== undefined) await context.markUntrusted(lateSource);
    if (end === 'fails') throw new NonRetryableError(text!);
    return null;
  }),
);

const partyOf = (chance: Chance): Party => ({
  capability: chance.one(CAPABILITIES),
  tenant: chance.one(['acme', 'acme', 'bits', undefined]),
  labels: chance.hit(0.7)
    ? {}
    : chance.one<Party['labels']>([{ 'muster.caller': 'key:a' }, { 'muster.caller': 'key:b' }, { conversation: 'c' }]),
  source: chance.one([undefined, undefined, 'webhook:a', 'webhook:b']),
});

function submit(client: Client, { capability, tenant, labels, source }: Party, input: Input, approval = false) {
  const from = source ? client.onBehalfOf({ traceparent: TRACEPARENT, untrusted: { source } }) : client;
  return from.submit(capability, input, { tenant, labels, requiresApproval: approval });
}

/** Runs tasks until they have ended, and resolves to the outcomes that they leave. */
export async function plant(client: Client, chance: Chance, count: number): Promise<Expected[]> {
  const planted = Array.from({ length: count }, async (_, n): Promise<Expected[]> => {
    const [party, end, isLate, text] = [partyOf(chance), chance.one(ENDS), chance.hit(0.3), `text ${n}.`];
    const lateSource = isLate && end !== 'unstarted' ? party.source : undefined;
    const submitter = lateSource === undefined ? party : { ...party, source: undefined };
    const task = await submit(client, submitter, { end, text, lateSource }, end === 'unstarted');
    const decide = {
      completes: async () => true,
      fails: async () => true,
      cancelled: () => client.cancel(task).then(() => true),
      unstarted: () => client.refuse(task, { reason: text }),
      refused: () => client.refuse(task, { reason: text }),
      commented: () => client.approve(task, { note: text }),
      plain: () => client.approve(task),
      rule: () => client.approve(task, { note: text, by: 'rule:work' }),
    }[end];
    await eventually(decide, Boolean);
    await client.outcome(task);
    return end in KINDS ? [{ ...party, task: task.id, kind: KINDS[end as keyof typeof KINDS], text }] : [];
  });
  return (await Promise.all(planted)).flat();
}

/** Resolves to the number of outcomes that the readers received. */
export async function checkReaders(client: Client, chance: Chance, planted: readonly Expected[], count: number) {
  let received = 0;
  for (let n = 0; n < count; n++) {
    const reader = partyOf(chance);
    const read = {
      comments: chance.one([undefined, true, true]),
      capabilities: chance.one([undefined, CAPABILITIES]),
      limit: chance.one([undefined, 2, 25]),
      untrusted: chance.one([undefined, undefined, true, false]),
    };
    const task = await submit(client, reader, { read });
    const outcomes = (await client.result(task)) as RecentOutcome[];
    const allowed = planted.filter(
      ({ kind, capability, tenant, labels, source }) =>
        (kind === 'failed' || read.comments === true) &&
        (read.capabilities ?? [reader.capability]).includes(capability) &&
        tenant === reader.tenant &&
        JSON.stringify(labels) === JSON.stringify(reader.labels) &&
        (source === undefined || read.untrusted === true || (read.untrusted !== false && source === reader.source)),
    );
    expect(new Set(outcomes.map(({ task }) => task)).size).toBe(outcomes.length);
    expect(outcomes).toHaveLength(Math.min(allowed.length, read.limit ?? 10));
    for (const { task, kind, capability, text, untrusted } of outcomes) {
      const expected = allowed.find((one) => one.task === task);
      expect(expected).toMatchObject({ kind, capability, source: untrusted?.source });
      expect(text).toContain(expected!.text);
    }
    const times = outcomes.map(({ at }) => at);
    expect(times).toEqual([...times].sort().reverse());
    const source = reader.source ?? outcomes.find(({ untrusted }) => untrusted)?.untrusted?.source;
    expect((await client.task(task))!.untrusted?.source).toBe(source);
    received += outcomes.length;
  }
  return received;
}

export async function erase(client: Client, tenant: string): Promise<void> {
  const { ended } = await startErasure(client.instance, tenant, { actor: 'test', dryRun: false });
  expect(await ended).toMatchObject({ status: 'completed' });
}
