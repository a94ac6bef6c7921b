// Invariant: once an agent has started for the first time, the managers get a copy of each task that is published for it.
import { CLASSES, tapName } from '../../../src/base/bus/names.js';
import { capability } from '../../../src/index.js';
import { DeployedWorld } from '../../support/deployed-world.js';

it('completes the first start of an agent only after a manager has declared the taps of its queues', async () => {
  const w = await DeployedWorld.open();
  try {
    const channel = await (await w.admin.amqp()).createChannel();
    // The failed check reports the error.
    channel.on('error', () => {});
    const names = Array.from({ length: 9 }, (_, n) => `job-${n}`);
    const offers = names.map((name) => capability(name).handle(() => name));
    await w.join('ann', offers);
    const taps = names.flatMap((name) => CLASSES.map((priority) => tapName(w.admin.prefix, name, priority)));
    for (const tap of taps.reverse()) await expect(channel.checkExchange(tap)).resolves.toBeDefined();
  } finally {
    await w.close();
  }
}, 120_000);
