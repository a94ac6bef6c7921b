// Invariant: once start() has resolved, RabbitMQ accepts a task that is addressed to the agent. An agent that may not
// declare its queues sees its inbox before a manager has bound it.

import { capability } from '../../../../src/index.js';
import { AmqpProxy } from '../../../support/amqp-proxy.js';
import { world } from '../../../support/world.js';

it('runs a task that is published to a new agent while the manager is still binding its inbox', async () => {
  const w = await world();
  const proxy = await AmqpProxy.start(w.amqpUrl);
  try {
    await w.manager({ AMQP_URL: proxy.url });
    const inbox = `${w.prefix}.inbox.ann`;
    // The proxy judges a unit before it forwards it, so this holds the first binding and everything after it.
    const isHeld = Promise.withResolvers<void>();
    proxy.judge(({ method, bytes }) => {
      if (method !== 'queue.bind' || !bytes.includes(inbox)) return 'pass';
      proxy.judge(undefined);
      proxy.hold('to-server');
      isHeld.resolve();
      return 'pass';
    });
    const print = capability('print').handle(() => 'printed');
    await Promise.all([w.join('ann', print, {}, { MUSTER_TOPOLOGY: 'check' }), isHeld.promise]);

    const body = Buffer.from(JSON.stringify({ capability: 'print' }));
    await w.client.instance.ports.bus.publish({ exchange: `${w.prefix}.agent`, routingKey: 'ann', messageId: 'a', body });
    const submitted = await w.client.submit('print', {}, { assignedTo: 'ann' });
    proxy.heal();
    await Promise.all(['a', submitted.id].map((task) => w.until('task.completed', { task })));
    expect(await w.client.task('a')).toMatchObject({ assigned_to: 'ann', attempt: 1, result: 'printed' });
  } finally {
    proxy.heal();
    await w.close();
    await proxy.stop();
  }
});
