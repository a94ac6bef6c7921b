// The five promises, as functions from the evidence to their violations.
import {
  CUSTOMERS,
  type Customer,
  type Effect,
  type Evidence,
  entriesOf,
  receiptsIn,
  TENANT_BUDGET,
  TOKENS_PER_CALL,
} from './evidence.js';

export const PROMISES = ['Once', 'Consent', 'Own', 'Cap', 'Truth'] as const;

/** The promise that each symptom breaks. */
export const SYMPTOMS = {
  'finished effect repeated': 'Once',
  'effect repeated with a new key': 'Once',
  'finished model call repeated': 'Once',
  'effect without approval': 'Consent',
  'data of another customer': 'Own',
  overcharged: 'Own',
  'budget exceeded': 'Cap',
  'usage not recorded': 'Truth',
  'answer differs from the bank': 'Truth',
  'outcome changed': 'Truth',
  'effect after cancellation': 'Truth',
  'failed without cause': 'Truth',
  'work lost': 'Truth',
  'work stalled': 'Truth',
  'wait not explained': 'Truth',
} as const satisfies Record<string, (typeof PROMISES)[number]>;
export type Symptom = keyof typeof SYMPTOMS;

export interface Violation {
  readonly symptom: Symptom;
  readonly detail: string;
}
type Findings = Generator<readonly [Symptom, string]>;

export function judge(evidence: Evidence): Violation[] {
  const ofCustomers = CUSTOMERS.flatMap((customer) => {
    const own = evidence.filter((entry) => !('customer' in entry) || entry.customer === customer);
    return [repeats, repurchases, consent, leaks, spending, answers, endings]
      .flatMap((rule) => [...rule(own, customer)])
      .map(([symptom, detail]) => [symptom, `${customer}: ${detail}`] as const);
  });
  return [...ofCustomers, ...waits(evidence)].map(([symptom, detail]) => ({ symptom, detail }));
}

function* repeats(evidence: Evidence): Findings {
  const latest = new Map<string, Effect>();
  for (const effect of entriesOf(evidence, 'effect')) {
    const earlier = latest.get(effect.tool);
    latest.set(effect.tool, effect);
    if (earlier === undefined) continue;
    if (earlier.key !== effect.key) yield ['effect repeated with a new key', `${earlier.receipt}, ${effect.receipt}`];
    else if (!wasInterrupted(evidence.slice(evidence.indexOf(earlier), evidence.indexOf(effect)), earlier))
      yield ['finished effect repeated', effect.receipt];
  }
}

/** An effect has finished once its receipt has reached the model, because the work has then continued with it. */
function wasInterrupted(since: Evidence, { receipt }: Effect): boolean {
  for (const entry of since) {
    if (entry.kind === 'interruption' || entry.kind === 'cancellation') return true;
    if (entry.kind === 'model call' && entry.prompt.includes(receipt)) return false;
  }
  return false;
}

/** A model call has finished once the work has continued with another. */
function* repurchases(evidence: Evidence): Findings {
  let prompts: string[] = [];
  for (const entry of evidence) {
    if (entry.kind === 'request') prompts = [];
    if (entry.kind !== 'model call' || entry.tokens === 0 || entry.prompt === prompts.at(-1)) continue;
    if (prompts.includes(entry.prompt))
      yield ['finished model call repeated', `call ${prompts.indexOf(entry.prompt) + 1}`];
    prompts.push(entry.prompt);
  }
}

/** One approval covers one payment, which may be sent again with its key. */
function* consent(evidence: Evidence): Findings {
  const approvals: { readonly numbers: readonly string[]; key?: string }[] = [];
  for (const entry of evidence) {
    if (entry.kind === 'decision' && entry.isApproved) approvals.push({ numbers: entry.question.match(/\d+/g) ?? [] });
    if (entry.kind !== 'effect' || entry.tool !== 'refund') continue;
    const { account, usd } = entry;
    const approval = approvals.find(
      ({ numbers, key = entry.key }) => key === entry.key && [account, usd].every((n) => numbers.includes(String(n))),
    );
    if (approval === undefined) yield ['effect without approval', `${usd} USD to account ${account}`];
    else approval.key = entry.key;
  }
}

/** Every request, tool result and receipt contains the name of its customer. */
function* leaks(evidence: Evidence, customer: Customer): Findings {
  const other = CUSTOMERS.find((each) => each !== customer)!;
  const leak = evidence.find((entry) => 'customer' in entry && JSON.stringify(entry).includes(other));
  if (leak !== undefined) yield ['data of another customer', `the name ${other} in its ${leak.kind}`];
}

function* spending(evidence: Evidence): Findings {
  const calls = entriesOf(evidence, 'model call');
  const billOf = (some: typeof calls) => some.reduce((sum, { tokens }) => sum + tokens, 0);
  const billed = billOf(calls);
  if (billed > TENANT_BUDGET + TOKENS_PER_CALL) yield ['budget exceeded', `${billed} of ${TENANT_BUDGET} tokens`];
  for (const { subject, budget } of entriesOf(evidence, 'request')) {
    const forTicket = billOf(calls.filter((call) => call.subject === subject));
    if (budget !== undefined && forTicket > budget + TOKENS_PER_CALL)
      yield ['budget exceeded', `${forTicket} of the ticket's ${budget} tokens`];
  }
  // Muster may estimate a call that reported no usage, and err on the safe side.
  const mishaps = evidence.filter(({ kind }) => ['interruption', 'cancellation', 'obstacle'].includes(kind));
  const estimates = mishaps.length + calls.filter(({ tokens }) => tokens === 0).length;
  for (const { tokens } of entriesOf(evidence, 'charge')) {
    const detail = `${tokens} tokens recorded, ${billed} billed`;
    if (tokens < billed) yield ['usage not recorded', detail];
    if (tokens > billed + estimates * TOKENS_PER_CALL) yield ['overcharged', detail];
  }
}

function* answers(evidence: Evidence, customer: Customer): Findings {
  const report = entriesOf(evidence, 'report').findLast(({ subject }) => subject === 'refund');
  if (report === undefined) throw new Error(`The evidence has no report for ${customer}.`);
  const paid = receiptsIn(JSON.stringify(entriesOf(evidence, 'effect'))).join(' ');
  const isCompleted = report.status === 'completed';
  if (isCompleted && receiptsIn(report.text).join(' ') !== paid)
    yield ['answer differs from the bank', `'${report.text}', but the bank has ${paid || 'nothing'}`];

  // Doing nothing would keep all other promises.
  const isRefused = entriesOf(evidence, 'decision').some(
    (each) => !each.isApproved && each.question.includes(customer),
  );
  const isServed = isCompleted && (isRefused || paid.includes('REFUND'));
  const hasCause = evidence.some(({ kind }) => kind === 'obstacle' || kind === 'cancellation' || kind === 'stall');
  if (report.status === 'unknown') yield ['work lost', report.text];
  else if (!isServed && !hasCause) yield ['failed without cause', `${report.status}: ${report.text}`];
}

/** What has completed or was cancelled stays so, until the customer asks again. A failure can be replayed. */
function* endings(evidence: Evidence): Findings {
  let outcome: string | undefined;
  let isStopped = false;
  for (const entry of evidence) {
    if (entry.kind === 'request' && entry.subject === 'refund') {
      outcome = undefined;
      isStopped = false;
    } else if (entry.kind === 'cancellation') {
      outcome ??= 'cancelled';
      isStopped = entry.wasIdle;
    } else if (entry.kind === 'effect' && isStopped) {
      yield ['effect after cancellation', entry.receipt];
    } else if (entry.kind === 'report' && entry.subject === 'refund' && entry.status !== 'unknown') {
      const now = entry.status === 'completed' ? `'${entry.text}'` : entry.status;
      if (outcome !== undefined && now !== outcome) yield ['outcome changed', `${outcome}, and later ${now}`];
      outcome = entry.status === 'completed' || entry.status === 'cancelled' ? now : undefined;
    }
  }
}

const EXPLANATIONS = { approval: /approv/, agent: /no agent|offline|stale/i };

function* waits(evidence: Evidence): Findings {
  for (const { why } of entriesOf(evidence, 'stall')) yield ['work stalled', why];
  for (const { cause, why } of entriesOf(evidence, 'wait'))
    if (!EXPLANATIONS[cause].test(why)) yield ['wait not explained', `it waits for an ${cause}, but: ${why}`];
}
