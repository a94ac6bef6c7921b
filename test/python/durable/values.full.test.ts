// The API and Redis pass the results and exceptions of Python steps on unchanged.
import { join } from 'node:path';
import { serving } from '../../support/http.js';
import { aFolder } from '../../support/muster-program.js';
import { world } from '../../support/world.js';
import { killPythons, ROOT, runPython } from '../support.js';

test('generated values are the same in the first run, in a replay, in once() and in undo', async () => {
  const fleet = await world();
  await fleet.manager();
  const { api, stop } = await serving(fleet.client);
  try {
    const printed = await runPython([join(ROOT, 'test/python/agents/round_trip.py')], { api: api.url, cwd: aFolder() });
    expect(Number.parseInt(printed, 10)).toBeGreaterThan(150);
  } finally {
    await killPythons();
    await stop();
    await fleet.close();
  }
}, 90_000);
