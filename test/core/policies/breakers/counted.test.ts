// Only faults of a capability count for its breakers. Every code of the error catalogue is checked.

import { errorTable } from '../../../../src/app/catalog.js';
import { MusterError } from '../../../../src/base/errors/muster-error.js';
import { errorRecord } from '../../../../src/base/errors/record.js';
import { isCounted } from '../../../../src/core/policies/breakers/counted.js';
import { agent, type Client, capability, connect } from '../../../../src/index.js';
import { generated } from '../../../support/generated.js';

const codes = [...errorTable.keys()];
const errorOf = (code: string): MusterError => new MusterError(code, errorTable.get(code)!, 'It failed.');
const counted = codes.filter((code) => isCounted(errorRecord(errorOf(code))));

it('counts exactly the codes that the documentation lists', () => {
  const list = counted.toSorted().map((code) => `\`${code}\``);
  const lines = list.join(', ').match(/\S.{0,118}(?= |$)/g)!;
  generated('docs/guides/breakers.md', 'counted errors', `${lines.join('\n')}.\n`);
});

it('never counts a conflict, invalid input, a failed subtask, or an object that a task names wrongly', () => {
  const ofTask = codes.filter((code) => [404, 409, 413, 422, 424].includes(errorTable.get(code)!.status));
  expect(ofTask).toContain('BUDGET_SPENT');
  // A missing route is the response of an HTTP service that the handler called.
  expect(ofTask.filter((code) => counted.includes(code))).toEqual(['ROUTE_NOT_FOUND']);
});

it("never counts an outage of Muster's own servers", () => {
  expect(counted.filter((code) => /^(BROKER|STORE|POSTGRES|PUBLISH|CONFIRM|TOPOLOGY)_/.test(code))).toEqual([]);
});

it('treats a wrapped error like its cause', () => {
  const wrapped = (code: string) => errorRecord(new Error('The step failed.', { cause: errorOf(code) }));
  expect(codes.filter((code) => isCounted(wrapped(code)))).toEqual(counted);
});

it('treats an AggregateError like the errors in it', () => {
  const all = (...inner: Error[]) => isCounted(errorRecord(new AggregateError(inner, 'All promises were rejected')));
  expect(codes.filter((code) => all(errorOf(code), errorOf(code)))).toEqual(counted);
  expect(all(errorOf('BUDGET_SPENT'), new Error('The model is down.'))).toBe(true);
});

describe('with an agent', () => {
  const limits = { volume: 2, openMs: 100_000 };
  let client: Client;
  beforeEach(async () => {
    client = await connect({ memory: true, settings: { MUSTER_LOG_LEVEL: 'silent' } });
  });
  afterEach(() => client.close());

  it('tasks with too short a timeout do not stop other tasks', async () => {
    const research = capability('research', { breaker: limits, timeoutMs: 60_000 }).handle(
      (isSlow, { signal }) => isSlow !== true || new Promise((resolve) => signal.addEventListener('abort', resolve)),
    );
    const worker = await agent('worker', research).start(client);
    for (let run = 0; run < 5; run++) {
      const task = await client.submit('research', true, { timeoutMs: 1, retry: { max_attempts: 1 } });
      expect((await client.outcome(task, { timeoutMs: 3000 })).error?.code).toBe('TIMED_OUT');
    }
    expect(await client.result(await client.submit('research', false), { timeoutMs: 3000 })).toBe(true);
    await worker.stop();
  });

  it('runs that exceed their budgets do not stop other runs', async () => {
    const research = capability('research', { breaker: limits }).handle((_, context) =>
      context.breaker('model', () => context.spend({ tokens: 1000 }).then(() => 'done'), limits),
    );
    const worker = await agent('worker', research).start(client);
    for (let run = 0; run < 5; run++) {
      const task = await client.submit('research', {}, { budget: { tokens: 10 } });
      expect((await client.outcome(task, { timeoutMs: 20_000 })).error?.code).toBe('BUDGET_SPENT');
    }
    expect(await client.result(await client.submit('research', {}), { timeoutMs: 20_000 })).toBe('done');
    await worker.stop();
  });
});
