// Invariant: once start() has resolved, RabbitMQ accepts a task that is addressed to the agent. An agent that may not
// declare its queues sees its inbox before a manager has bound it.

import { capability } from '../../../../src/index.js';
import { AmqpProxy } from '../../../support/amqp-proxy.js';
import { DeployedWorld } from '../../../support/deployed-world.js';

it('runs a task that is published to a new agent while the manager is still binding its inbox', async () => {
  const world = await DeployedWorld.open();
  const { admin, logins } = world;
  const proxy = await AmqpProxy.start(logins.as('manager').AMQP_URL!);
  try {
    await admin.stopManagers();
    await admin.manager({ ...logins.as('manager'), AMQP_URL: proxy.url });
    // The proxy judges a unit before it forwards it, so this holds the first binding and everything after it.
    const held = Promise.withResolvers<void>();
    proxy.judge(({ method, bytes }) => {
      if (method !== 'queue.bind' || !bytes.includes(`${admin.prefix}.inbox.ann`)) return 'pass';
      proxy.judge(undefined);
      proxy.hold('to-server');
      held.resolve();
      return 'pass';
    });
    const app = await world.connect();
    await Promise.all([world.join('ann', [capability('print').handle(() => 'printed')]), held.promise]);

    const body = Buffer.from(JSON.stringify({ id: 'a', capability: 'print' }));
    await app.instance.ports.bus.publish({ exchange: `${admin.prefix}.agent`, routingKey: 'ann', body });
    const submitted = await app.submit('print', {}, { assignedTo: 'ann' });
    proxy.heal();
    await Promise.all(['a', submitted.id].map((task) => admin.until('task.completed', { task })));
    expect(await app.task('a')).toMatchObject({ assigned_to: 'ann', attempt: 1, result: 'printed' });
  } finally {
    proxy.heal();
    await world.close().finally(() => proxy.stop());
  }
});
