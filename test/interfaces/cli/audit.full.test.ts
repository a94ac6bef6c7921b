// The output and exit codes of `muster audit`.

import { keysFor } from '../../../src/app/catalog.js';
import { capability } from '../../../src/core/worker/capability.js';
import { type World, world } from '../../support/world.js';
import { type Environment, environmentOf, json, muster } from './terminal.js';

// Each command is a process, and counting queues takes seconds.
jest.setTimeout(90_000);

let w: World;
let env: Environment;
beforeAll(async () => {
  w = await world();
  env = environmentOf(w);
  await w.manager();
  await w.join(
    'ann',
    capability('echo').handle((input) => input),
  );
});
afterAll(() => w.close());

it('reports no drift, with counts, and exits 0', async () => {
  await w.client.result(await w.client.submit('echo', { a: 1 }));
  await w.client.submit('nobody', {}, { requiresApproval: true });
  const text = await muster(['audit'], env);
  expect(text.code).toBe(0);
  expect(text.out).toMatch(/completed +1\n/);
  expect(text.out).toMatch(
    /conserved: 2 tasks, 0 multi-task runs, 0 dead letters and 0 queues checked in .*, drift 0\n$/,
  );
});

it('reports drift and exits 1, repairs it on request, and then reports none', async () => {
  const keys = keysFor(w.prefix);
  const task = await w.client.submit('nobody', {}, { notBefore: new Date(Date.now() + 3_600_000) });
  await w.redis.zrem(keys.timers, task.id);
  const found = await json(['audit'], env);
  expect(found).toMatchObject({ code: 1, document: { conserved: false, drift: 1 } });
  expect(found.document.findings).toMatchObject([{ rule: 'home', subject: task.id, repair: { do: 'mend' } }]);
  const text = await muster(['audit', '--run', task.id], env);
  expect(text.out).toContain(`loss ${task.id}: it is scheduled, but is not in the timer index`);
  expect(text.out).toContain("'muster audit --repair' fixes 1 of them");
  const repaired = await muster(['audit', '--repair'], env);
  expect(repaired.code).toBe(1);
  expect(repaired.out).toContain(`repaired ${task.id}`);
  expect(repaired.out).toContain('1 repaired, none left');
  expect(await json(['audit'], env)).toMatchObject({ code: 0, document: { conserved: true } });
  expect(await w.client.task(task.id)).toMatchObject({ status: 'scheduled' });
});

it('exits 3 for an unknown run, and 2 for an invalid name', async () => {
  expect((await muster(['audit', '--run', 'never'], env)).code).toBe(3);
  expect((await muster(['audit', '--run', '#*'], env)).code).toBe(2);
});
