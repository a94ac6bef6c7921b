// Contract tests for every SyncStore. Invariant: a round passes exactly when enough distinct parties join it before it
// closes, and no call counts for two rounds.
import * as fc from 'fast-check';
import type {
  Arrival,
  Arrived,
  RoundRef,
  RoundState,
  SyncStore,
} from '../../../../src/modules/collaboration/coordination/redis-store.js';

export const RETENTION_MS = 3_600_000;
const PARTIES = ['ann', 'ben', 'cy'];

export interface Subject {
  readonly store: SyncStore;
  now(): number;
  pass(ms: number): void;
  close(): Promise<void>;
}

interface ModelRound extends RoundRef {
  /** All parties that joined, including after the round passed. */
  readonly members: string[];
}

/** Keeps every round, and searches all of them for each arrival. */
class Model {
  readonly rounds: ModelRound[] = [];
  readonly #calls = new Map<string, ModelRound>();
  readonly #tasks = new Map<string, string>();
  readonly #atLeast: number;

  constructor(atLeast: number) {
    this.#atLeast = atLeast;
  }

  arrive({ key, task, timeoutMs, ...given }: Arrival, now: number): Arrived {
    const answer = ({ number, closesAt }: RoundRef, isFirst = false) =>
      ({ outcome: 'arrived', round: { number, closesAt }, isFirst }) as const;
    if (key !== undefined && this.#calls.has(key)) return answer(this.#calls.get(key)!);
    const party = (task && this.#tasks.get(task)) ?? given.party;
    if (!PARTIES.includes(party)) return { outcome: 'stranger' };
    const open = this.rounds.filter(({ closesAt }) => closesAt > now);
    const waiting = open.find(({ members }) => members.includes(party) && members.length < this.#atLeast);
    const known = waiting ?? open.find(({ members }) => !members.includes(party));
    const round = known ?? { number: this.rounds.length + 1, closesAt: now + timeoutMs, members: [] };
    if (known === undefined) this.rounds.push(round);
    if (key !== undefined) this.#calls.set(key, round);
    if (task !== undefined) this.#tasks.set(task, party);
    const completes = waiting === undefined && round.members.push(party) === this.#atLeast;
    return { ...answer(round, known === undefined), ...(completes && { completes: [...round.members] }) };
  }

  stateOf({ members, closesAt }: ModelRound, now: number): RoundState {
    if (members.length >= this.#atLeast) return { status: 'passed', arrived: members.slice(0, this.#atLeast) };
    return now < closesAt ? { status: 'waiting', leftMs: closesAt - now } : { status: 'expired' };
  }
}

const sometimes = (...values: string[]) => fc.option(fc.constantFrom(...values), { nil: undefined, freq: 2 });
const step = fc.record({
  afterMs: fc.constantFrom(0, 0, 0, 100, 400),
  party: fc.constantFrom(...PARTIES, ...PARTIES, 'dora'),
  timeoutMs: fc.constantFrom(200, 500, 1500),
  key: sometimes(...'abcdefgh'),
  task: sometimes('t1', 't2', 't3', 't4'),
});

export function testSyncStore(open: () => Promise<Subject>): void {
  let subject: Subject;
  beforeEach(async () => {
    subject = await open();
  });
  afterEach(() => subject.close());
  const arrival = { id: 's', party: 'ann', parties: PARTIES, atLeast: 2, timeoutMs: 1000 };

  it('agrees with the model on any order of arrivals, repeated calls, moved tasks and timeouts', async () => {
    const { store, now, pass } = subject;
    let count = 0;
    const property = fc.property(
      fc.integer({ min: 1, max: 3 }),
      fc.array(step, { maxLength: 30, size: 'max' }),
      async (atLeast, steps) => {
        const id = `s${++count}`;
        const model = new Model(atLeast);
        for (const { afterMs, ...given } of steps) {
          pass(afterMs);
          const next = { ...given, id, parties: PARTIES, atLeast };
          expect(await store.arrive(next)).toEqual(model.arrive(next, now()));
          const states = await Promise.all(model.rounds.map((round) => store.read(id, round)));
          expect(states).toEqual(model.rounds.map((round) => model.stateOf(round, now())));
        }
      },
    );
    await fc.assert(property, { numRuns: 100 });
  });

  it('accepts different terms only when all rounds have closed', async () => {
    const { store, pass } = subject;
    await store.arrive(arrival);
    for (const other of [{ atLeast: 3 }, { parties: ['ann', 'ben'] }])
      expect(await store.arrive({ ...arrival, ...other })).toEqual({ outcome: 'conflict' });
    pass(1000);
    expect(await store.arrive({ ...arrival, atLeast: 1 })).toMatchObject({ round: { number: 2 }, completes: ['ann'] });
  });

  it('notifies listeners when a round passes, and does not confuse it with another round of the same number', async () => {
    const { store, now } = subject;
    let heard = (): void => undefined;
    const passed = new Promise<void>((resolve) => {
      heard = resolve;
    });
    const off = await store.onPassed('s', heard);
    for (const party of ['ann', 'ben']) await store.arrive({ ...arrival, party });
    await passed;
    off();
    expect(await store.read('s', { number: 1, closesAt: now() + 1000 })).toMatchObject({ status: 'passed' });
    expect(await store.read('s', { number: 1, closesAt: now() - 1 })).toEqual({ status: 'expired' });
  });
}
