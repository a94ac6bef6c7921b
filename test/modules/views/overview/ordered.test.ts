// `muster status` counts the tasks behind an order key as waiting.

import { connect } from '../../../../src/index.js';
import { readWaits } from '../../../../src/modules/views/backlog/read.js';
import { countBy, waitingTasks } from '../../../../src/modules/views/backlog/waits.js';

it('counts the tasks behind an order key, but not those that need an approval', async () => {
  const client = await connect({ memory: true, settings: { MUSTER_PREFIX: 'ordered', MUSTER_LOG_LEVEL: 'silent' } });
  for (let n = 0; n < 3; n++) await client.submit('mail', { n }, { orderKey: 'ann' });
  await client.submit('mail', {}, { requiresApproval: true });
  const { waits } = await readWaits(client.instance.ports);
  await client.close();
  expect(countBy(waits, waitingTasks).get('mail')).toBe(3);
});
