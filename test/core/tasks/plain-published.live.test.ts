// A published task without options needs no manager, and pays for no policy.

import { keysFor } from '../../../src/app/catalog.js';
import { queueFields } from '../../../src/core/queue/task/keys.js';
import { capability } from '../../../src/index.js';
import { DeployedWorld } from '../../support/deployed-world.js';

it("is stored and started without a manager, and its record has only the kernel's fields", async () => {
  const world = await DeployedWorld.open();
  try {
    const { admin } = world;
    await world.join('ann', [capability('work').handle(() => 'done')]);
    const { ports } = (await world.connect()).instance;
    await admin.stopManagers();
    const body = Buffer.from(JSON.stringify({ id: 'a', capability: 'work' }));
    await ports.bus.publish({ exchange: `${admin.prefix}.task`, routingKey: 'task.work.p2', body });
    await admin.until('task.completed', { task: 'a' });

    const kernel = Object.values(queueFields).map(({ stored }) => stored);
    const fields = await admin.redis.hkeys(keysFor(admin.keyPrefix).task('a'));
    expect(fields).toContain(queueFields.fingerprint.stored);
    expect(fields.filter((field) => !kernel.includes(field))).toEqual([]);
  } finally {
    await world.close();
  }
});
