// A large response to a viewer is redacted in a thread, which only the built package has.
import { setImmediate } from 'node:timers/promises';
import '../support/muster-program.js';

it('redacts a large response while the process serves other requests', async () => {
  const { redactFor } =
    require('../../dist/interfaces/api/redact-response.js') as typeof import('../../src/interfaces/api/redact-response.js');
  const rows = (password: string) => Array.from({ length: 100_000 }, (_, id) => ({ id, name: 'Zoë', password }));
  const route = { tag: 'tasks', responses: {} } as never;
  const redacting = redactFor({ id: 'k', kind: 'key', roles: ['viewer'] }, route, {
    status: 200,
    body: rows('hunter2'),
  });
  expect(await Promise.race([redacting.then(() => 'blocked'), setImmediate('served')])).toBe('served');
  const { body } = await redacting;
  expect(Buffer.from(body as Uint8Array).toString() === JSON.stringify(rows('[redacted]'))).toBe(true);
});
