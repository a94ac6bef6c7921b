// A submission is a duplicate if its JSON is the same, regardless of the objects that produced it.

import type { Client } from '../../../src/app/client/client.js';
import { digestOf } from '../../../src/base/json/digest.js';
import { connect } from '../../../src/index.js';

let client: Client;
beforeEach(async () => {
  client = await connect({ memory: true, settings: { MUSTER_LOG_LEVEL: 'silent' } });
});
afterEach(() => client.close());

describe.each([
  ['date', new Date('2030-01-01'), new Date('2030-01-02')],
  ['URL', new URL('https://example.com/a'), new URL('https://example.com/b')],
])('an input with a %s', (_, first, other) => {
  const submissions = {
    task: (value: unknown) => client.submit('report', { of: [value] }, { idempotencyKey: 'once' }),
    run: (value: unknown) =>
      client.run({ idempotency_key: 'once', tasks: [{ capability: 'report', parameters: { of: [value] } as never }] }),
  };

  it.each(Object.entries(submissions))(
    'is the same %s as its string form, and differs from others',
    async (_, submit) => {
      const { id } = await submit(first);
      expect(await submit(first)).toMatchObject({ id });
      expect(await submit(first.toJSON())).toMatchObject({ id });
      await expect(submit(other)).rejects.toMatchObject({ code: 'IDEMPOTENCY_CONFLICT' });
    },
  );
});

it('the digest of plain JSON matches digests already stored in Redis', () => {
  expect(digestOf({ b: [1, null, 'x'], a: { toJSON: 'a field' }, c: undefined })).toBe('nxxxNCetiKZeEjZ94nmBhc');
});

it('the handle of a submission can be passed instead of its id', async () => {
  const task = await client.submit('report');
  const run = await client.run({ tasks: [{ capability: 'report' }] });
  expect(await client.task(task)).toMatchObject({ id: task.id });
  expect(await client.runState(run)).toEqual(await client.runState(run.id));
  expect(await client.cancelRun(run)).toBe(1);
  expect(await client.runOutcome(run)).toMatchObject({ run: run.id });
});
