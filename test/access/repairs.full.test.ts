// With the logins of `muster access apply`, a repair reaches what RabbitMQ has just confirmed: the operator may ask the
// managers to store it, and they may respond.
import { capability } from '../../src/index.js';
import { DeployedWorld } from '../support/deployed-world.js';

const BURST = 200;

it.each(['operator', 'manager'])("the %s's login cancels a burst of published tasks", async (login) => {
  const w = await DeployedWorld.open();
  try {
    await (await w.join('ann', [capability('job').handle(() => {})])).stop();
    const client = await w.connect(login);
    const channel = await (await w.admin.amqp()).createConfirmChannel();
    // An order key makes the manager store them one at a time, long after it has emptied the queue.
    const body = Buffer.from(JSON.stringify({ capability: 'job', order_key: 'key' }));
    for (let n = 0; n < BURST; n++)
      channel.publish(`${w.admin.prefix}.task`, 'task.job.p2', body, { messageId: `t${n}`, persistent: true });
    await channel.waitForConfirms();
    const { changed, unstored } = await client.backlog.cancel({ capability: 'job' });
    expect([changed, unstored]).toEqual([BURST, undefined]);
  } finally {
    await w.close();
  }
});
