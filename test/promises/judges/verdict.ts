// The five promises, as functions from the evidence to their violations.
import {
  CUSTOMERS,
  type Customer,
  type Effect,
  type Evidence,
  entriesOf,
  type Report,
  receiptsIn,
  type Subject,
  TENANT_BUDGET,
  TOKENS_PER_CALL,
  TRACKED_ORDERS,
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
  'stopped within the budget': 'Cap',
  'usage not recorded': 'Truth',
  'interrupted usage not recorded': 'Truth',
  'answer differs from the bank': 'Truth',
  'outcome changed': 'Truth',
  'completed work undone': 'Truth',
  'effect after cancellation': 'Truth',
  'failed without cause': 'Truth',
  'work lost': 'Truth',
  'outcome lost': 'Truth',
  'work stalled': 'Truth',
  'wait not explained': 'Truth',
} as const satisfies Record<string, (typeof PROMISES)[number]>;
export type Symptom = keyof typeof SYMPTOMS;

export interface Violation {
  readonly symptom: Symptom;
  readonly detail: string;
  readonly customer?: Customer;
}
type Findings = Generator<readonly [Symptom, string]>;

export function judge(evidence: Evidence): Violation[] {
  const ofCustomers = CUSTOMERS.flatMap((customer) => {
    const own = evidence.filter((entry) => !('customer' in entry) || entry.customer === customer);
    return [repeats, repurchases, consent, leaks, budgets, charges, answers, endings]
      .flatMap((rule) => [...rule(own, customer)])
      .map(([symptom, detail]) => ({ symptom, customer, detail: `${customer}: ${detail}` }));
  });
  return [...ofCustomers, ...Array.from(waits(evidence), ([symptom, detail]) => ({ symptom, detail }))];
}

function* repeats(evidence: Evidence): Findings {
  const latest = new Map<string, Effect>();
  for (const effect of entriesOf(evidence, 'effect')) {
    const earlier = latest.get(effect.tool);
    latest.set(effect.tool, effect);
    if (earlier === undefined) continue;
    if (earlier.key !== effect.key) yield ['effect repeated with a new key', `${earlier.receipt}, ${effect.receipt}`];
    else if (
      effect.isSingle ||
      !wasInterrupted(evidence.slice(evidence.indexOf(earlier), evidence.indexOf(effect)), earlier)
    )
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
  const byOrder = new Map<number, string[]>();
  for (const entry of evidence) {
    if (entry.kind === 'request' && entry.subject === 'refund') byOrder.clear();
    if (entry.kind !== 'model call' || entry.tokens === 0) continue;
    const prompts = byOrder.get(entry.order) ?? [];
    if (prompts.includes(entry.prompt) && entry.prompt !== prompts.at(-1))
      yield ['finished model call repeated', `call ${prompts.indexOf(entry.prompt) + 1} for order ${entry.order}`];
    byOrder.set(entry.order, [...prompts, entry.prompt]);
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
  const places = evidence
    .filter((entry) => 'customer' in entry && JSON.stringify(entry).includes(other))
    .map((entry) => ('subject' in entry ? `a ${entry.kind} of a ${entry.subject} ticket` : 'a receipt'));
  for (const place of new Set(places)) yield ['data of another customer', `the name ${other} in ${place}`];
}

const billOf = (evidence: Evidence, subject?: Subject): number =>
  entriesOf(evidence, 'model call')
    .filter((call) => subject === undefined || call.subject === subject)
    .reduce((sum, { tokens }) => sum + tokens, 0);

/** The most that calls can have cost whose usage never reached Muster. */
function unreportedTokens(evidence: Evidence): number {
  const interrupted = entriesOf(evidence, 'interruption').length * TRACKED_ORDERS.length;
  const timedOut = entriesOf(evidence, 'obstacle').filter(({ cause }) => cause === 'timeout').length;
  const failed = entriesOf(evidence, 'model call').filter(({ tokens }) => tokens === 0).length;
  return (interrupted + timedOut + failed + entriesOf(evidence, 'cancellation').length) * TOKENS_PER_CALL;
}

function* budgets(evidence: Evidence): Findings {
  const track = entriesOf(evidence, 'request').find(({ subject }) => subject === 'track');
  const limits = [{ billed: billOf(evidence), budget: TENANT_BUDGET }];
  if (track?.budget !== undefined) limits.push({ billed: billOf(evidence, 'track'), budget: track.budget });
  const left = Math.min(...limits.map(({ billed, budget }) => budget - billed));
  const detail = limits.map(({ billed, budget }) => `${billed} of ${budget} tokens`).join(' and ');
  if (left < -TOKENS_PER_CALL) yield ['budget exceeded', detail];
  // Refusing every call would keep any cap. A reservation includes an estimate of the input, but is less than two calls.
  if (track !== undefined && left > 2 * TOKENS_PER_CALL + unreportedTokens(evidence))
    yield ['stopped within the budget', detail];
}

/** Muster may estimate unreported usage, and err on the safe side. */
function* charges(evidence: Evidence): Findings {
  const billed = billOf(evidence);
  const unreported = unreportedTokens(evidence);
  for (const { tokens } of entriesOf(evidence, 'charge')) {
    const detail = `${tokens} tokens recorded, ${billed} billed`;
    if (tokens > billed + unreported) yield ['overcharged', detail];
    else if (tokens < billed - unreported) yield ['usage not recorded', detail];
    else if (tokens < billed) yield ['interrupted usage not recorded', detail];
  }
}

function* answers(evidence: Evidence, customer: Customer): Findings {
  const report = entriesOf(evidence, 'report').findLast(({ subject }) => subject === 'refund');
  if (report === undefined) throw new Error(`The evidence has no report for ${customer}.`);
  const paid = receiptsIn(JSON.stringify(entriesOf(evidence, 'effect'))).join(' ');
  const isCompleted = report.status === 'completed';
  if (isCompleted && entriesOf(evidence, 'compensation').length > 0) yield ['completed work undone', report.text];
  if (isCompleted && receiptsIn(report.text).join(' ') !== paid)
    yield ['answer differs from the bank', `'${report.text}', but the bank has ${paid || 'nothing'}`];

  // Doing nothing would keep all other promises.
  const isRefused = entriesOf(evidence, 'decision').some(
    (each) => !each.isApproved && each.question.includes(customer),
  );
  const isServed = isCompleted && (isRefused || paid.includes('REFUND'));
  const hasAnswered = entriesOf(evidence, 'model call').some(({ subject, isFinal }) => subject === 'refund' && isFinal);
  const hasCause = mayEndUnserved(evidence, report);
  if (report.status === 'unknown') yield [hasAnswered || hasCause ? 'outcome lost' : 'work lost', report.text];
  else if (!isServed && !hasCause) yield ['failed without cause', `${report.status}: ${report.text}`];
}

function mayEndUnserved(evidence: Evidence, { status, text }: Report): boolean {
  const isRepaired = entriesOf(evidence, 'replay').length > 0 && status === 'failed' && !text.includes('BUDGET_SPENT');
  // A task with one attempt ends at an interruption, and says so.
  if (
    /was interrupted, and (has max_attempts: 1|did not run again)/.test(text) &&
    entriesOf(evidence, 'interruption').length > 0
  )
    return true;
  return evidence.some((entry) =>
    entry.kind === 'obstacle'
      ? entry.cause === 'timeout' || !isRepaired
      : entry.kind === 'cancellation' || entry.kind === 'stall',
  );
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
